/** The dot commands of the `patina sql` shell, such as `.tables`, and the loop that runs a script. */
import { createReadStream } from "node:fs";
import { resolve } from "node:path";
import { type Command, CommanderError } from "commander";
import { nearest } from "../../../core/base/nearest.ts";
import { ownValue } from "../../../core/base/own-value.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { catalogNames, withoutCatalog } from "../../engine/catalog/schema.ts";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { objectText } from "../../client/wire/row-writer.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import { ownPrefix, type SchemaObject, targetOf } from "../../../core/schema/schema-source.ts";
import { type PartialFlags, refuseOmissions } from "../common/omissions.ts";
import { PatinaCommand } from "../common/patina-command.ts";
import { add as addImport } from "../import/command.ts";
import { modes } from "./command.ts";
import { CliError, exitCodes, usageError } from "../common/exit-codes.ts";
import { planOfSchema } from "../export/export-plan.ts";
import { readWithMissing } from "../export/missing-rows.ts";
import { addPositions } from "../export/sequence-positions.ts";
import { exportWriter } from "../export/text-formats.ts";
import type { ImportFlags } from "../import/source.ts";
import { objectsOf } from "../schema/schema-model.ts";
import { followQuery } from "../query/subscribe.ts";
import { formatTable } from "../common/table.ts";
import { processTerminal } from "../common/terminal.ts";
import { linesOf } from "./input-lines.ts";
import type { Session } from "./session.ts";
import { type Statement, StatementReader } from "./statements.ts";

interface DotCommand {
  /** The arguments. Those in brackets are optional; QUERY takes the rest of the line. */
  readonly usage: string;
  readonly about: string;
  readonly run: (session: Session, words: readonly string[]) => void | Promise<void>;
}

export const dotCommands: Readonly<Record<string, DotCommand>> = {
  ".tables": {
    usage: "[--all] [PATTERN]",
    about: "list tables and views; --all includes Patina's own",
    async run(session, words) {
      const found = await listed(session, words, ({ name }) => [name], readableTables);
      const names = found.filter(({ kind }) => !/index|trigger/.test(kind)).map(({ name }) => name);
      for (const name of names.sort()) session.terminal.print(shownLine(name));
    },
  },
  ".indexes": {
    usage: "[TABLE]",
    about: "list indexes; TABLE is a pattern as for LIKE",
    async run(session, words) {
      const found = await listed(session, words, ({ table }) => [table]);
      const names = found.filter(({ kind }) => kind === "index").map(({ name }) => name);
      for (const name of names.sort()) session.terminal.print(shownLine(name));
    },
  },
  ".schema": {
    usage: "[--all] [PATTERN]",
    about: "show CREATE statements; PATTERN is as for LIKE",
    async run(session, words) {
      const found = await listed(session, words, ({ name, table }) => [name, table]);
      for (const { sql } of found) session.terminal.print(`${sql};`);
    },
  },
  ".mode": {
    usage: "[MODE]",
    about: modes.join(", "),
    run(session, [word]) {
      const mode =
        word === "box" || word === "column" ? "table" : modes.find((one) => one === word);
      if (word === undefined) session.terminal.print(session.mode);
      else if (mode === undefined)
        throw usageError(`no such mode: ${word}; use ${modes.join(", ")}`);
      else [session.mode, session.mayTurn] = [mode, false];
    },
  },
  ".headers": {
    usage: "on|off",
    about: "show column names",
    run: (session, [word]) => void (session.headers = isOn(word)),
  },
  ".nullvalue": {
    usage: "TEXT",
    about: "show NULL as this text, except in CSV and JSON",
    run: (session, [text = ""]) => void (session.nullValue = text),
  },
  ".output": {
    usage: "[FILE]",
    about: "write results to a file, or to the screen again",
    run: (session, [path]) => session.redirect(path === "stdout" ? undefined : path),
  },
  ".dump": {
    usage: "[--allow-partial] [TABLE...]",
    about: "print tables and their rows as SQL, as patina export does",
    async run(session, words) {
      refuseInTransaction(session, ".dump");
      const names = words.filter((word) => word !== "--allow-partial");
      const flags: PartialFlags = names.length < words.length ? { allowPartial: true } : {};
      const { client, terminal } = session;
      const plan = await planOfSchema(client, await client.schema(), names);
      const missing = (data: readonly string[]): void => {
        refuseOmissions({ data, schema: [] }, flags);
        for (const what of data) terminal.complain(`left out ${what}`);
      };
      const rows = readWithMissing(client, plan.tables, missing);
      // Fetch the first rows before making the writer, which prints the schema at once: the fetch may refuse the dump.
      const first = await rows.next();
      const writer = exportWriter("sql", plan, (line) => terminal.printExact(line));
      if (first.done !== true) for (const row of first.value) writer.row(row);
      for await (const some of rows) for (const row of some) writer.row(row);
      await addPositions(client, plan, missing);
      writer.end();
    },
  },
  ".timer": {
    usage: "on|off",
    about: "show how long each statement takes",
    run: (session, [word]) => void (session.timer = isOn(word)),
  },
  ".import": {
    usage: "FILE [TABLE] [OPTION...]",
    about: "load a file as patina import does; --create makes its tables",
    async run(session, words) {
      refuseInTransaction(session, ".import");
      const [path, flags] = importArguments(words);
      const { importFile } = await import("../import/import.ts");
      await importFile(session.client, path, flags, session.terminal, session.signal);
    },
  },
  ".watch": {
    usage: "QUERY",
    about: "show a query's rows as they change, until Ctrl-C",
    async run(session, [query = ""]) {
      refuseInTransaction(session, ".watch");
      const { client, terminal } = session;
      const isTable = terminal.rows() !== null && !session.mode.endsWith("json");
      // A terminal of its own, which does not paint over the previous query's table.
      const screen = processTerminal({ quiet: false });
      await followQuery(client, query, isTable ? null : objectText, screen);
      // Ctrl-C ended the query by closing the client, so the session needs a new one.
      session.interrupt();
    },
  },
  ".read": {
    usage: "FILE",
    about: "run the statements of a file",
    run: (session, [path = ""]) => runFile(session, path),
  },
  ".help": {
    usage: "",
    about: "show this list",
    run({ terminal }) {
      const rows = Object.entries(dotCommands).map(([name, one]) => [
        `${name} ${one.usage}`,
        one.about,
      ]);
      for (const line of formatTable(rows)) terminal.print(line);
      terminal.print("\nEnd SQL with a semicolon. Tab completes names; Ctrl-C ends a statement.");
    },
  },
  ".quit": {
    usage: "",
    about: "leave the shell; also .exit and Ctrl-D",
    run: (session) => void (session.isDone = true),
  },
};

/** Runs a statement or a dot command. @throws PlacedError */
export function runStatement(session: Session, statement: Statement): Promise<void> {
  const { text } = statement;
  return session.placing(statement, () =>
    text.startsWith(".") ? runDot(session, text) : session.run(statement),
  );
}

async function runDot(session: Session, line: string): Promise<void> {
  const [, typed = "", rest = ""] = /^([^\s;]+)\s*(.*?);?$/s.exec(line) ?? [];
  const names = Object.keys(dotCommands);
  const begun = names.filter((one) => one.startsWith(typed));
  const name = typed === ".exit" ? ".quit" : begun.length === 1 ? (begun[0] as string) : typed;
  const command = ownValue(dotCommands, name);
  if (command === undefined) {
    const near = begun[0] ?? nearest(typed, names);
    throw usageError(
      `no such command: ${typed}; ${near === null ? "see .help" : `did you mean ${near}?`}`,
    );
  }
  const quoted = [...rest.matchAll(/"([^"]*)"|'([^']*)'|\S+/g)].map(([all, a, b]) => a ?? b ?? all);
  const words = command.usage === "QUERY" && rest !== "" ? [rest] : quoted;
  const wanted = command.usage.match(/\S+/g) ?? [];
  if (
    (words.length > wanted.length && !command.usage.includes("...")) ||
    words.length < wanted.filter((one) => !one.startsWith("[")).length
  )
    throw usageError(`usage: ${name} ${command.usage}`);
  await command.run(session, words);
}

/** Stops at the first error. @throws CliError */
export async function runLines(
  session: Session,
  source: string,
  lines: Iterable<string> | AsyncIterable<string>,
): Promise<void> {
  const reader = new StatementReader(source);
  for await (const line of lines) {
    for (const statement of reader.take(line)) await runStatement(session, statement);
    if (session.isDone) return;
  }
  for (const statement of reader.end()) await runStatement(session, statement);
}

const reading = new Set<string>();

/** @throws CliError */
export async function runFile(session: Session, path: string): Promise<void> {
  const absolute = resolve(path);
  if (reading.has(absolute)) throw usageError(`${path} reads itself`);
  reading.add(absolute);
  try {
    await runLines(session, path, linesOf(createReadStream(path), path));
  } finally {
    reading.delete(absolute);
  }
}

type Listed = Pick<SchemaObject, "name" | "table" | "sql"> & { readonly kind: string };

async function schemaObjects(client: PatinaClient): Promise<Listed[]> {
  return objectsOf(await client.schema()).map((object) => ({ ...object, table: targetOf(object) }));
}

/** A token that may not read the schema can still list its own tables. */
function readableTables(client: PatinaClient): Promise<Listed[]> {
  return schemaObjects(client).catch(async (error: unknown) => {
    if (!(error instanceof PatinaError) || error.code !== "forbidden") throw error;
    return (await client.tables()).tables.map(({ name, kind }) => ({
      name,
      kind,
      table: name,
      sql: "",
    }));
  });
}

/** @param namesOf the names of an object that the pattern may match */
async function listed(
  { client }: Session,
  words: readonly string[],
  namesOf: (object: Listed) => readonly string[],
  read = schemaObjects,
): Promise<Listed[]> {
  const [pattern = "%", extra] = words.filter((word) => word !== "--all");
  if (extra !== undefined || pattern.startsWith("--")) throw usageError("the only option is --all");
  const hidesCatalog = words.length === 0 && Boolean((await client.status()).catalog);
  let all = await read(client);
  // A token may see only a part of the catalog.
  if (hidesCatalog) all = withoutCatalog(all).filter(({ name }) => !catalogNames().has(name));
  if (words.includes("--all") || foldCase(pattern).startsWith(ownPrefix)) {
    const own = `SELECT type AS kind, name, tbl_name AS "table", sql FROM sqlite_schema
      WHERE name GLOB 'patina_*' AND type <> 'trigger' AND sql NOTNULL`;
    all.push(...(await client.query(own).objects<Listed>().all()));
  }
  const escaped = foldCase(pattern).replace(
    /[^\w%]/g,
    (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
  const like = new RegExp(`^${escaped.replaceAll("_", ".").replace(/%+/g, ".*")}$`, "s");
  return all.filter((object) => namesOf(object).some((name) => like.test(foldCase(name))));
}

/** Reads the options with the definition of `patina import`. @throws CliError */
function importArguments(words: readonly string[]): [path: string, flags: ImportFlags] {
  const program = new PatinaCommand().exitOverride().configureOutput({ writeErr() {} });
  addImport(program);
  const [command] = program.commands as [Command];
  try {
    const { operands, unknown } = command.parseOptions([...words]);
    const flags = command.opts<ImportFlags>();
    const [path = "-", table, extra = unknown[0]] = operands;
    if (extra !== undefined) throw usageError(`unexpected ${extra}; see patina import --help`);
    if (path === "-") throw usageError(".import needs the name of a file");
    if (Object.keys(flags).some((name) => /^(api|token|config)/.test(name)))
      throw usageError(".import uses the shell's node and token; leave those options out");
    return [path, table === undefined ? flags : { ...flags, table }];
  } catch (error) {
    throw error instanceof CommanderError
      ? usageError(error.message.replace("error: ", ""))
      : error;
  }
}

function isOn(word = ""): boolean {
  if (!/^(on|off)$/i.test(word)) throw usageError(`expected on or off, not ${word}`);
  return word.toLowerCase() === "on";
}

function refuseInTransaction(session: Session, name: string): void {
  if (session.isInTransaction)
    throw new CliError(
      exitCodes.failure,
      `${name} cannot run in a transaction; COMMIT or ROLLBACK first`,
    );
}
