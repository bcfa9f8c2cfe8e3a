/** `patina template`. */
import type { TemplateFlags } from "./template.ts";
import { nodeOptions } from "../common/node-options.ts";
import { common, seconds, terminal, withExamples } from "../common/options.ts";
import type { AddCommand, CommonFlags } from "../common/options.ts";

export const add: AddCommand = (program, done) => {
  const template = program
    .command("template")
    .description(
      "Renders files from templates and query results, and again whenever the results change.",
    )
    .argument(
      "<src:dst[:command]...>",
      "a template, its output file, and an optional command to run after each change",
    )
    .option("--once", "write each file once and exit")
    .option(
      "--gather <SECONDS>",
      "how long to collect changes before writing a file",
      seconds("--gather"),
      0.1,
    )
    .option(
      "--check <[DST:]COMMAND>",
      "replace the file only if this command accepts $NEW_FILE; may be repeated",
      (check: string, checks?: readonly string[]) => [...(checks ?? []), check],
    )
    .option(
      "--command-timeout <SECONDS>",
      "kill a command or check that runs longer than this; 0 for no limit",
      seconds("--command-timeout"),
      300,
    )
    .option("--allow-empty", "replace files even if the node holds no data")
    .action(async (specs: string[], options: TemplateFlags & CommonFlags) => {
      const { templateCommand } = await import("./template.ts");
      done(await templateCommand(specs, options, await terminal(options)));
    });
  withExamples(nodeOptions(template), [
    "patina template --once web.conf.liquid:web.conf",
    "patina template 'web.conf.liquid:/etc/nginx/conf.d/web.conf:nginx -t && nginx -s reload'",
  ]);
  common(template, "print a line of JSON for each file");
};
