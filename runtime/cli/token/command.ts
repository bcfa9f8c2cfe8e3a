/** `patina token`. */
import type { TokenCreateFlags, TokenFlags } from "./token.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const token = program
    .command("token")
    .description("Creates, lists and revokes API tokens.")
    .enablePositionalOptions();
  withExamples(token, ["patina token create deployer --read '*' --write services,checks"]);

  const create = token
    .command("create")
    .description(
      "Creates a token and prints it once; prints its configuration lines on standard error.",
    )
    .argument("<name>", "a name that says what the token is for")
    .option("--read <TABLES>", "comma-separated tables that it may read; * for all")
    .option("--write <TABLES>", "comma-separated tables that it may write; * for all")
    .option("--admin", "allow everything")
    .action(async (name: string, options: TokenCreateFlags & CommonFlags) => {
      const { tokenCreateCommand } = await import("./token.ts");
      done(tokenCreateCommand(name, options, await terminal(options)));
    });
  withExamples(create, [
    "patina token create deployer --read '*' --write services,checks 2>> patina.toml",
  ]);
  common(create, "print one JSON object with token and hash");

  const list = token
    .command("list")
    .description("Lists the tokens of a configuration and their rights.")
    .option("-c, --config <FILE>", "the node's configuration")
    .action(async (options: TokenFlags & CommonFlags) => {
      const { tokenListCommand } = await import("./token.ts");
      done(tokenListCommand(options, await terminal(options)));
    });
  common(withExamples(list, ["patina token list -c patina.toml"]), "print one JSON object");

  const revoke = token
    .command("revoke")
    .description("Removes a token from a configuration file.")
    .argument("<name>", "the token's name")
    .option("-c, --config <FILE>", "the node's configuration")
    .action(async (name: string, options: TokenFlags & CommonFlags) => {
      const { tokenRevokeCommand } = await import("./token.ts");
      done(tokenRevokeCommand(name, options, await terminal(options)));
    });
  common(
    withExamples(revoke, ["patina token revoke deployer -c patina.toml && patina reload"]),
    "print one JSON object",
  );
};
