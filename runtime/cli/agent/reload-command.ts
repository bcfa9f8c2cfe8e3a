/** `patina reload`. */
import { nodeOptions } from "../common/node-options.ts";
import { common, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";
import type { ReloadFlags } from "./reload.ts";

export const add: AddCommand = (program, done) => {
  const command = nodeOptions(
    program
      .command("reload")
      .description("Reloads a running node's schema files, tokens, certificates and log level."),
  ).action(async (options: ReloadFlags & CommonFlags) => {
    const { reloadCommand } = await import("./reload.ts");
    done(await reloadCommand(options, await terminal(options)));
  });
  common(withExamples(command, ["patina reload -c node.toml"]), "print one JSON object");
};
