/** `patina template`. */
import type { AddCommand } from "../common/patina-command.ts";
import { repeated, seconds } from "../common/options.ts";

export const add: AddCommand = (program) => {
  program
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
      repeated,
    )
    .option(
      "--mode <[DST:]MODE>",
      "give the file these permissions, such as 0600; may be repeated",
      repeated,
    )
    .option(
      "--command-interval <SECONDS>",
      "the least time between two runs of a command",
      seconds("--command-interval"),
      1,
    )
    .option(
      "--command-timeout <SECONDS>",
      "kill a command or check that runs longer than this; 0 for no limit",
      seconds("--command-timeout"),
      300,
    )
    .option("--allow-empty", "replace files even if the node holds no data")
    .nodeOptions()
    .outputOptions("print a line of JSON for each file")
    .examples(
      "patina template --once web.conf.liquid:web.conf",
      "patina template 'web.conf.liquid:/etc/nginx/conf.d/web.conf:nginx -t && nginx -s reload'",
    )
    .loads(async () => (await import("./template.ts")).templateCommand);
};
