/** `patina status`. */
import type { AddCommand } from "../common/patina-command.ts";

export const add: AddCommand = (program) => {
  program
    .command("status")
    .description("Shows a node's status: members, lag, gaps, queues and database.")
    .nodeOptions()
    .outputOptions("print one JSON object, as returned by /v1/status")
    .examples("patina status", "patina status --json")
    .loads(async () => (await import("./status.ts")).statusCommand);
};
