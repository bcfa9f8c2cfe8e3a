/** `patina revert`. */
import { wholeNumber } from "../common/options.ts";
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("revert")
    .description(
      "Undoes transactions, or all that a token or a node wrote in a period. Later writes stay.",
    )
    .argument("[transactions...]", "NODE:VERSION, as patina history shows it, or NODE:FIRST-LAST")
    .option("--by <NAME>", "revert what the token of this name wrote; needs --since")
    .option("--node <NAME>", "revert what clients wrote at this node; needs --since")
    .option("--since <TIME>", 'the start of the period, such as 10m or "2026-12-24 03:00" (UTC)')
    .option("--until <TIME>", "the end of the period (default: now)")
    .option("--yes", "apply the plan without asking")
    .option("--dry-run", "only show the plan")
    .option(
      "--allow-incomplete",
      "revert what is known, even if a member is absent or lacks history",
    )
    .option(
      "--limit <ROWS>",
      "how many changed rows, and how many that stay, to list (default: 10; with --json 100)",
      wholeNumber("--limit", 0, 10_000),
    )
    .nodeOptions()
    .outputOptions()
    .examples(
      "patina revert fra-1:5812",
      "patina revert --by deploy --since 10m --dry-run",
      'patina revert --node fra-1 --since "2026-12-24 03:00" --until "2026-12-24 03:10" --yes',
    )
    .loads(async () => (await import("./revert.ts")).revertCommand);
};
