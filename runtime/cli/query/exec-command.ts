/** `patina exec`. */
import { InvalidArgumentError } from "commander";
import type { AddCommand } from "../common/patina-command.ts";
import { rowFormat, seconds } from "../common/options.ts";

export const add: AddCommand = (program) => {
  program
    .command("exec")
    .description("Runs one SQL statement that writes, through a node's API.")
    .argument("<sql>", "one SQL statement")
    .argument(
      "[param...]",
      "values for ?: kept as text for TEXT columns, text functions and MATCH; otherwise " +
        "null, true, false and numbers are read as JSON, and x'00ff' as a BLOB; put -- before " +
        "values that begin with -",
    )
    .option("--columns", "print column names above the rows of RETURNING")
    .addOption(rowFormat())
    .option("--text", "treat every parameter as text")
    .option(
      "--timeout <SECONDS>",
      "time limit of the statement; 0 for none (default: 300)",
      seconds("--timeout"),
    )
    .option(
      "--wait <N|all|decided>",
      "wait until N peers or all peers have applied the write, or until it is decided",
      peers,
    )
    .option("--must-change", "roll back if no row changes")
    .option(
      "--wait-timeout <SECONDS>",
      "time limit of --wait (default: 5)",
      seconds("--wait-timeout"),
    )
    .nodeOptions()
    .outputOptions("print the answer as one JSON object")
    .examples(
      "patina exec 'INSERT INTO services (name, port) VALUES (?, ?)' web 8080",
      "patina exec 'INSERT INTO orders (what) VALUES (?) RETURNING id' tea",
      "patina exec 'UPDATE services SET version = ? WHERE name = ?' 1.10 web",
      "patina exec --wait all 'DELETE FROM services WHERE name = ?' web",
    )
    .loads(async () => (await import("./query.ts")).execCommand);
};

function peers(text: string): number | "all" | "decided" {
  if (text === "all" || text === "decided") return text;
  if (/^\d{1,6}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('--wait must be a number of peers, "all" or "decided".');
}
