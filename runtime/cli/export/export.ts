/** `patina export`. A file is written in a scratch folder beside its destination, and renamed when it is complete. */
import {
  chmodSync,
  createReadStream,
  createWriteStream,
  existsSync,
  renameSync,
  statSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { Writable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import Database from "better-sqlite3";
import { closing } from "../../base/closing.ts";
import { ownValue } from "../../../core/base/own-value.ts";
import type { PatinaClient } from "../../client/client.ts";
import { PatinaError } from "../../client/patina-error.ts";
import { escapeForTerminal } from "../../engine/observe/terminal-escape.ts";
import { toSqlExact } from "../../base/sqlite/sql-value.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  systemReason,
  usageError,
} from "../common/exit-codes.ts";
import { plural } from "../common/format.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { type PartialFlags, refuseOmissions } from "../common/omissions.ts";
import { linkTarget } from "../common/replaced-file.ts";
import { withScratchFolder } from "../common/scratch-folder.ts";
import type { Terminal } from "../common/terminal.ts";
import {
  type ExportedTable,
  type ExportPlan,
  planOfQuery,
  planOfSchema,
  planOfTable,
} from "./export-plan.ts";
import { readWithMissing } from "./missing-rows.ts";
import { type TableRow, tablesByQuery } from "./read-tables.ts";
import { addPositions } from "./sequence-positions.ts";
import { type ExportFormat, exportWriter, intoOf } from "./text-formats.ts";
import { ownerOnly } from "../../engine/store/file/private-files.ts";
import { syncFolder } from "../../engine/store/file/sync.ts";

type Format = "sqlite" | "postgres" | ExportFormat;

export interface ExportFlags extends NodeFlags, PartialFlags {
  readonly format?: Format;
  readonly table?: readonly string[];
  readonly query?: string;
  readonly gzip?: true;
  readonly force?: true;
}

const extensions: Readonly<Record<string, Format>> = {
  db: "sqlite",
  sqlite: "sqlite",
  sqlite3: "sqlite",
  sql: "sql",
  csv: "csv",
  tsv: "tsv",
  json: "json",
  ndjson: "ndjson",
  jsonl: "ndjson",
};

/** @throws CliError */
export async function exportCommand(
  file: string,
  flags: ExportFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const [, extension = ""] = /\.(\w+?)(?:\.gz)?$/.exec(file.toLowerCase()) ?? [];
  const format = flags.format ?? (file === "-" ? "sql" : ownValue(extensions, extension));
  if (format === undefined) {
    throw usageError(`cannot tell the format from the name ${file}; give --format`);
  }
  const gzip = flags.gzip === true || /\.gz$/i.test(file);
  if (file === "-" && flags.json === true) {
    throw usageError(
      "--json prints a summary and needs a file; for rows as JSON use --format json",
    );
  }
  if (file === "-" && process.stdout.isTTY && (gzip || format === "sqlite")) {
    throw usageError("will not write binary data to a terminal; give a file name");
  }
  if (format === "postgres" && (flags.table ?? flags.query) !== undefined)
    throw usageError(
      "the format postgres holds the whole database; use csv with --table or --query",
    );
  const counts = new Map<string, number>();
  const leftOut = { data: [] as string[], schema: [] as string[] };
  const leaveOutData = (what: readonly string[]): void => {
    leftOut.data.push(...what);
    refuseOmissions(leftOut, flags);
  };
  let total = 0;
  const warn = (text: string): void => terminal.complain(text);
  await withOutput(file, flags.force === true, ({ folder, open, isDraft }) =>
    withNode(flags, async (client) => {
      async function* read(tables: readonly ExportedTable[]): AsyncGenerator<readonly TableRow[]> {
        if (tablesByQuery(tables).length > 1)
          terminal.talk("too many columns for one query: the tables are read at different moments");
        for (const { name, isInternal } of tables) if (!isInternal) counts.set(name, 0);
        for await (const some of readWithMissing(client, tables, leaveOutData)) {
          yield some;
          for (const [{ name, isInternal }] of some) {
            if (isInternal) continue;
            counts.set(name, (counts.get(name) ?? 0) + 1);
            if (++total % 10_000 === 0) terminal.progress(`${name}: ${plural(total, "row")}`);
          }
        }
      }
      const write = (source: AsyncIterable<string | Buffer>): Promise<void> => {
        // Otherwise an error of the source is raised on standard output too, where it ends the process.
        const options = { end: file !== "-" };
        if (file === "-" && process.stdout.isTTY) return pipeline(source, escaped, open(), options);
        if (gzip) return pipeline(source, createGzip(), open(), options);
        return pipeline(source, open(), options);
      };
      if (format === "postgres") {
        const { postgresDump } = await import("./postgres/dump.ts");
        const leaveOut = (what: string): void => void leftOut.schema.push(what);
        const script = postgresDump({ client, read, warn, leaveOut, leaveOutData });
        if (isDraft) return await write(script);
        // Write to a scratch file first: even the last row may fail the export, and output to a pipe cannot be taken back.
        await pipeline(script, createWriteStream(join(folder, "script")));
        return await write(createReadStream(join(folder, "script"), "utf8"));
      }
      const plan = await planOf(client, format, flags);
      async function* rows(): AsyncGenerator<readonly TableRow[]> {
        yield* read(plan.tables);
        if (format === "sql" || format === "sqlite") await addPositions(client, plan, leaveOutData);
      }
      if (format !== "sqlite") return await write(textOf(format, plan, rows()));
      await writeDatabase(join(folder, "database"), plan, rows());
      await write(createReadStream(join(folder, "database")));
    }),
  ).finally(() => terminal.clearProgress());
  const tables = [...counts].map(([name, rows]) => ({ name, rows }));
  if (flags.json === true) terminal.print(JSON.stringify({ file, format, rows: total, tables }));
  else if (file !== "-") {
    terminal.talk(`wrote ${plural(total, "row")} of ${plural(tables.length, "table")} to ${file}`);
  }
  for (const what of new Set([...leftOut.schema, ...leftOut.data])) warn(`left out ${what}`);
  return exitCodes.ok;
}

async function planOf(
  client: PatinaClient,
  format: Format,
  { query, table: names = [] }: ExportFlags,
): Promise<ExportPlan> {
  const holdsMany = format === "sqlite" || format === "sql";
  const [name] = names;
  if (names.length > 1 && (query !== undefined || !holdsMany)) {
    throw usageError(
      `give --table only once with ${holdsMany ? "--query" : `the format ${format}`}`,
    );
  }
  if (query !== undefined) return await planOfQuery(client, query, name ?? "result");
  let statements: readonly string[];
  try {
    statements = await client.schema();
  } catch (error) {
    // A token may read a table without the right to read the schema.
    const isDenied = error instanceof PatinaError && error.code === "forbidden";
    if (!isDenied || name === undefined || holdsMany) throw error;
    return await planOfTable(client, name);
  }
  const plan = await planOfSchema(client, statements, names);
  if (holdsMany || plan.tables.length === 1) return plan;
  const list = plan.tables.map((table) => table.name).join(", ") || "the node has none";
  throw usageError(`a ${format} file holds one table; give --query, or --table (${list})`);
}

interface Output {
  /** For scratch files. */
  readonly folder: string;
  readonly open: () => Writable;
  /** Whether what is written appears only if the work succeeds. */
  readonly isDraft: boolean;
}

/** @throws CliError */
async function withOutput(
  file: string,
  force: boolean,
  work: (output: Output) => Promise<void>,
): Promise<void> {
  try {
    const old = file === "-" ? undefined : statSync(file, { throwIfNoEntry: false });
    // A pipe or a device cannot be replaced by renaming.
    if (file === "-" || old?.isFile() === false) {
      const open = (): Writable => (file === "-" ? process.stdout : createWriteStream(file));
      await withScratchFolder(tmpdir(), (folder) => work({ folder, open, isDraft: false }));
      return;
    }
    if (old !== undefined && !force) throw usageError(`${file} exists; --force replaces it`);
    const path = linkTarget(file);
    const log = ["-wal", "-journal"].find((ending) => existsSync(path + ending));
    if (log !== undefined) {
      throw usageError(`${path}${log} exists, so the database may be in use; give another name`);
    }
    await withScratchFolder(dirname(path), async (folder) => {
      const draft = join(folder, "draft");
      await work({ folder, open: () => createWriteStream(draft, { flush: true }), isDraft: true });
      // A file that was closed to others keeps its mode, which somebody has chosen.
      chmodSync(draft, old !== undefined && (old.mode & 0o007) === 0 ? old.mode : ownerOnly);
      renameSync(draft, path);
    });
    syncFolder(dirname(path));
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    // The reader has had enough, as `head` does.
    if (code === "EPIPE") return;
    if (syscall === undefined && !(error instanceof Database.SqliteError)) throw error;
    const exitCode = syscall === undefined ? exitCodes.failure : exitCodes.usage;
    throw new CliError(exitCode, `cannot write ${file}: ${systemReason(error)}`);
  }
}

async function* escaped(source: AsyncIterable<string | Buffer>): AsyncGenerator<string> {
  for await (const text of source) yield escapeForTerminal(String(text));
}

async function* textOf(
  format: ExportFormat,
  plan: ExportPlan,
  rows: AsyncIterable<readonly TableRow[]>,
): AsyncGenerator<string> {
  let text = "";
  const writer = exportWriter(format, plan, (line) => (text += `${line}\n`));
  for await (const some of rows) {
    for (const row of some) writer.row(row);
    if (text.length < 1 << 16) continue;
    yield text;
    text = "";
  }
  writer.end();
  yield text;
}

async function writeDatabase(
  path: string,
  { before, tables, after }: ExportPlan,
  rows: AsyncIterable<readonly TableRow[]>,
): Promise<void> {
  using db = closing(new Database(path));
  // Merged rows may break constraints (docs/develop/merging.md), and are exported as they are.
  db.exec("PRAGMA foreign_keys = OFF; PRAGMA ignore_check_constraints = ON");
  db.exec("PRAGMA synchronous = OFF; BEGIN");
  for (const sql of before) db.exec(sql);
  const inserts = new Map(
    tables.map((table) => {
      const marks = table.columns.map(() => "?").join();
      return [table, db.prepare(`${intoOf(table)} VALUES (${marks})`)];
    }),
  );
  for await (const some of rows)
    for (const [table, values] of some) inserts.get(table)?.run(values.map(toSqlExact));
  for (const sql of [...after, "COMMIT"]) db.exec(sql);
}
