/** `patina join-token`. */
import { wholeNumber } from "../common/options.ts";
import type { AddCommand } from "../common/patina-command.ts";

/** Enough for a small cluster. A join token that has leaked, or was forgotten on a host, can spend only its remaining uses. */
export const defaultUses = 5;
export const maxUses = 1_000_000;

export const add: AddCommand = (program) => {
  const token = program
    .command("join-token")
    .description(
      "Creates, lists and withdraws the tokens that hosts join with. Run it on an issuer.",
    )
    .enablePositionalOptions()
    .examples("patina join-token create --expires 1h --uses 3");

  token
    .command("create")
    .description("Prints a new token, and on standard error the command that uses it.")
    .option("--expires <TIME>", "how long it is valid, such as 90s, 15m, 12h or 365d", "1d")
    .option(
      "--uses <N>",
      `how many hosts it admits (default: ${defaultUses}; 1 with --name or --issuer)`,
      wholeNumber("--uses", 1, maxUses),
    )
    .option("--name <NAME>", "admit only this name, even if a host that is down has had it")
    .option("--issuer", "the host receives the authority's key, and becomes an issuer too")
    .configOptions()
    .outputOptions()
    .examples("patina join-token create --issuer")
    .loads(async () => (await import("./join-token.ts")).createCommand);

  token
    .command("list")
    .description("Lists this issuer's tokens that have not expired, without their secrets.")
    .configOptions()
    .outputOptions()
    .examples("patina join-token list")
    .loads(async () => (await import("./join-token.ts")).listCommand);

  token
    .command("withdraw")
    .description("Makes a token invalid at once. Hosts that have joined with it stay.")
    .argument("<id>", "the id in the list, or the token itself")
    .configOptions()
    .outputOptions()
    .examples("patina join-token withdraw 3f9c0a7be215")
    .loads(async () => (await import("./join-token.ts")).withdrawCommand);
};
