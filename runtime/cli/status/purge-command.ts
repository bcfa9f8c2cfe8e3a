/** `patina purge`. */
import { wholeNumber } from "../common/options.ts";
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("purge")
    .description("Erases deleted and overwritten values on all members now, and waits for that.")
    .option(
      "--timeout <SECONDS>",
      "how long to wait; the purge goes on afterwards (default: 60)",
      wholeNumber("--timeout", 1, 86_400),
    )
    .nodeOptions()
    .outputOptions()
    .examples("patina purge", "patina purge --timeout 600 --json")
    .loads(async () => (await import("./purge.ts")).purgeCommand);
};
