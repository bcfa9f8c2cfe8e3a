/** `patina status`. */
import type { StatusFlags } from "./status.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const status = program
    .command("status")
    .description("Shows a node's status: members, lag, gaps, queues and database.")
    .action(async (options: StatusFlags & CommonFlags) => {
      const { statusCommand } = await import("./status.ts");
      done(await statusCommand(options, await terminal(options)));
    });
  withExamples(nodeOptions(status), ["patina status", "patina status --json"]);
  common(status, "print one JSON object, as returned by /v1/status");
};
