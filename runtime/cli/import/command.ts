/** `patina import`. */
import { Option } from "commander";
import type { AddCommand, PatinaCommand } from "../common/patina-command.ts";
import { listText, repeated, wholeNumber } from "../common/options.ts";

export const add: AddCommand = (program) => {
  const choice = (flags: string, help: string, ...choices: string[]): Option =>
    new Option(flags, help).choices(choices);
  const formats = ["csv", "tsv", "json", "ndjson", "sql", "sqlite", "pg_dump"];
  program
    .command("import")
    .description(
      "Loads a CSV, TSV, JSON, SQL or pg_dump file, a SQLite database or a backup through a node's API.",
    )
    .argument(
      "[file]",
      "the file, which may be gzipped, or a backup as for patina restore; - is standard input",
      "-",
    )
    .option(
      "--table <NAME>",
      "the table to fill (default: the file's name); of a database, the tables to import, separated by commas",
      listText,
    )
    .on("option:table", function (this: PatinaCommand, name: string) {
      this.setOptionValue("lastTable", name);
    })
    .option(
      "--at <TIME>",
      "use the newest backup made by this time (UTC unless a zone is given), or this long " +
        "ago, such as 10m",
    )
    .option("--name <NAME>", "use the backup with this name, as shown by patina backup list")
    .option("--create", "create missing tables by a change of the cluster's schema")
    .option("--schema-file <FILE>", "write the translated schema of a pg_dump file here")
    .option("--key <COLUMNS>", "the primary key of a new table, separated by commas", listText)
    .option(
      "--type <COLUMN=TYPE>",
      "the type of a column, such as zip=TEXT; may be repeated (default: detected)",
      repeated,
    )
    .option("--all-text", "store cells as they are written: columns without a --type are TEXT")
    .option("--dry-run", "read the whole file and show what was understood; write nothing")
    .addOption(
      choice(
        "--on-conflict <ACTION>",
        "what to do if a row's key exists with other values (default: fail)",
        "fail",
        "skip",
        "update",
      ),
    )
    .option("--allow-partial", "go on even if some of the source's rows are left out")
    .option(
      "--allow-partial-schema",
      "go on even if constraints, defaults, triggers, rules or policies are left out",
    )
    .option("--again", "add rows without a key even if an earlier run has imported them")
    .option(
      "--fire-triggers",
      "let the cluster's triggers fire for the rows of a database or SQL text",
    )
    .addOption(choice("--format <FORMAT>", "the file's format (default: detected)", ...formats))
    .option("--encoding <NAME>", "such as windows-1250 (default: UTF-8, UTF-16 or Windows-1252)")
    .option("--delimiter <CHARACTER>", "the character between cells, or tab (default: detected)")
    .option("--no-quotes", "read double quotes as ordinary characters")
    .option(
      "--header-line <N>",
      "the line with the column names; 0 if there is none (default: detected)",
      wholeNumber("--header-line", 0, 1000),
    )
    .option(
      "--rows <PATH>",
      "the JSON array that holds the rows, such as data.items (default: detected)",
    )
    .option("--ignore <COLUMNS>", "columns of the file to leave out, separated by commas", listText)
    .option("--null <TEXT>", "a cell that means NULL, such as NA, besides the empty one")
    .addOption(choice("--decimal <MARK>", "the decimal mark (default: detected)", "point", "comma"))
    .addOption(
      choice(
        "--dates <ORDER>",
        "whether day or month comes first; text keeps dates as written (default: detected)",
        "dmy",
        "mdy",
        "text",
      ),
    )
    .option("--keep-text", "store a cell that does not fit its column's type as text")
    .nodeOptions()
    .outputOptions("print the result as one JSON object")
    .examples(
      "patina import people.csv --create",
      "patina import people.csv --dry-run",
      "patina import hosts.csv --create --all-text --type port=INTEGER",
      "patina import shop.db --create",
      "patina import dump.sql --create --schema-file schema.sql",
      "patina import orders.ndjson.gz --table orders --on-conflict update",
      "patina import /var/backups/patina --at 2h --table apps --on-conflict skip",
    )
    .loads(async () => (await import("./import.ts")).importCommand);
};
