/** `patina config`. */
import type { ConfigCheckFlags, ConfigShowFlags } from "./config.ts";
import { common, configOptions, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const config = withExamples(
    program.command("config").description("Checks and shows the configuration of a node."),
    ["patina config check -c node.toml", "patina config show --origin"],
  );
  const check = configOptions(
    config
      .command("check")
      .description("Validates the configuration, its schema files and its certificates."),
  ).action(async (options: ConfigCheckFlags & CommonFlags) => {
    const { configCheck } = await import("./config.ts");
    done(configCheck(options, await terminal(options)));
  });
  common(withExamples(check, ["patina config check -c node.toml"]), "print one JSON object");
  const show = configOptions(
    config
      .command("show")
      .description("Prints the effective value of every setting.")
      .option("--origin", "also show where each value comes from"),
  ).action(async (options: ConfigShowFlags & CommonFlags) => {
    const { configShow } = await import("./config.ts");
    done(configShow(options, await terminal(options)));
  });
  common(withExamples(show, ["patina config show --origin -c node.toml"]), "print one JSON object");
};
