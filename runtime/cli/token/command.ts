/** `patina token`. */
import type { AddCommand } from "../common/patina-command.ts";
import { listText } from "../common/options.ts";

const dirHelp = "with --cluster: folder with ca.pem and ca.key (default: this issuer's)";

export const add: AddCommand = (program) => {
  const token = program
    .command("token")
    .description("Creates, lists, rotates and revokes API tokens.")
    .enablePositionalOptions()
    .examples("patina token create deployer --read '*' --write services,checks");

  token
    .command("create")
    .description(
      "Creates a token and prints it once; prints its configuration lines on standard error.",
    )
    .argument("<name>", "a name that says what the token is for")
    .option("--read <TABLES>", "comma-separated tables that it may read; * for all", listText)
    .option("--write <TABLES>", "comma-separated tables that it may write; * for all", listText)
    .option(
      "--read-keys <PREFIXES>",
      "comma-separated prefixes of the keys that it may read",
      listText,
    )
    .option(
      "--write-keys <PREFIXES>",
      "comma-separated prefixes of the keys that it may write",
      listText,
    )
    .option(
      "--locks <NAMES>",
      "comma-separated locks that it may take; NAME* for a prefix",
      listText,
    )
    .option("--admin", "allow everything")
    .option("--expires <TIME>", "how long it is valid, such as 12h or 90d (default: never)")
    .option("--force", "accept the names of views, and of tables that seem misspelt")
    .option("--max-write <SIZE>", "the most that one transaction may change, such as 10MB")
    .option(
      "--write-rate <SIZE>",
      "the most that it may change in a second on one node, such as 100kB",
    )
    .option(
      "--cluster",
      "make it valid on all members at once, instead of printing configuration lines",
    )
    .option("--dir <DIR>", dirHelp)
    .nodeOptions()
    .outputOptions("print one JSON object with token and hash")
    .complainsInComments()
    .examples(
      "patina token create app --cluster --read '*' --write kv",
      "patina token create deployer --read '*' --write services,checks 2>> patina.toml",
    )
    .loads(async () => (await import("./token.ts")).tokenCreateCommand);

  token
    .command("list")
    .description("Lists the tokens of a configuration, with their rights, expiry and last use.")
    .option("--cluster", "list the cluster's tokens instead")
    .nodeOptions()
    .outputOptions()
    .examples("patina token list -c patina.toml")
    .loads(async () => (await import("./list.ts")).tokenListCommand);

  token
    .command("rotate")
    .description(
      "Replaces a token of the cluster by a new one with the same name and rights, and prints it once.",
    )
    .argument("<name>", "the token's name")
    .option("--overlap <TIME>", "how long the old token still works; 0s revokes it at once", "1d")
    .option(
      "--expires <TIME>",
      "how long the new token is valid, or never (default: as long as the old one was)",
    )
    .option("--cluster", "required: the token is one of the cluster")
    .option("--dir <DIR>", dirHelp)
    .nodeOptions()
    .outputOptions("print one JSON object with token and hash")
    .examples("patina token rotate app --cluster --overlap 1h")
    .loads(async () => (await import("./rotate.ts")).tokenRotateCommand);

  token
    .command("revoke")
    .description("Removes a token from a configuration file, or from the cluster.")
    .argument("<name>", "the token's name")
    .option("--cluster", "revoke a token of the cluster, on all members")
    .option("--dir <DIR>", dirHelp)
    .nodeOptions()
    .outputOptions()
    .examples("patina token revoke deployer -c patina.toml && patina reload")
    .loads(async () => (await import("./token.ts")).tokenRevokeCommand);
};
