/** `patina setup`. */
import { repeated } from "../common/options.ts";
import type { AddCommand } from "../common/patina-command.ts";
import { withFirstStartOptions } from "../agent/command.ts";

export const add: AddCommand = (program) => {
  withFirstStartOptions(program.command("setup"), "members to join through, as HOST or HOST:PORT")
    .description(
      "Founds or joins a cluster, and runs the node of /var/lib/patina as a systemd service.",
    )
    .option(
      "--set <KEY=VALUE>",
      "a setting for a new node's patina.toml; may be repeated",
      repeated,
    )
    .option(
      "--resolver",
      "let all programs of this host look up services, through systemd-resolved",
    )
    .outputOptions()
    .examples(
      "patina setup --init",
      "patina setup --join 10.0.0.1 --token-file join.token",
      "patina setup",
      "patina setup --resolver",
    )
    .loads(async () => (await import("./setup.ts")).setupCommand);
};
