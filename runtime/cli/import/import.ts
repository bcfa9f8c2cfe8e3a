/** `patina import`: opens a file, creates the tables that are missing, loads the rows through a node's API, and reports. */
import { stat } from "node:fs/promises";
import { setFlagsFromString } from "node:v8";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { rowText } from "../../client/wire/value-text.ts";
import { isWebAddress, shownAddress } from "../../engine/backup/download.ts";
import { isAddress } from "../../engine/config/backup-place.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatCount, formatDuration, plural } from "../common/format.ts";
import { cliErrorOf, exitCodeOf, withNode } from "../common/find-node.ts";
import { type Omissions, refuseOmissions } from "../common/omissions.ts";
import { tableCell } from "../common/row-format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { schemaPlanCommand } from "../schema/schema.ts";
import { createObjects, missingObjects } from "./create-objects.ts";
import { Input } from "./input.ts";
import { Journal } from "./journal.ts";
import { Loader, type Tally } from "./loader.ts";
import { formatOf, openSource } from "./open-source.ts";
import { schemaFileOf, writeSchemaFile } from "./postgres/schema-file.ts";
import { RepeatedKeys } from "./repeated-keys.ts";
import type { Format, Group, ImportFlags, Item, Row, SchemaObject, Source } from "./source.ts";
import { tableOf } from "./statements.ts";
import { describeTable } from "./table-shape.ts";
import { raiseSequences } from "./raise-sequences.ts";

interface Run {
  readonly input: Input;
  readonly source: Source;
  readonly flags: ImportFlags;
  readonly terminal: Terminal;
  readonly signal: AbortSignal | undefined;
}

const shownRows = 5;
const schemaNote =
  "This changes the cluster's schema, which overrides the nodes' schema files: " +
  "`patina schema show` prints it, and `patina schema apply` makes further changes.";

/** @throws CliError */
export async function importCommand(
  path: string,
  flags: ImportFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  // Left alone, V8 lets the garbage of a long import pile up to several times the live data.
  setFlagsFromString("--semi-space-growth-factor=1");
  setFlagsFromString("--heap-growing-percent=50");
  // The first signal lets the batch under way finish; a second one ends the process.
  const stop = new AbortController();
  const abort = (): void => stop.abort();
  process.once("SIGINT", abort).once("SIGTERM", abort);
  try {
    const retries = flags.dryRun === true ? 0 : undefined;
    await withNode(flags, (node) => importFile(node, path, flags, terminal, stop.signal), retries);
    return exitCodes.ok;
  } finally {
    process.off("SIGINT", abort).off("SIGTERM", abort);
  }
}

/** Imports one file and prints what was done. @throws CliError, PatinaError */
export async function importFile(
  node: PatinaClient,
  path: string,
  flags: ImportFlags,
  terminal: Terminal,
  signal?: AbortSignal,
): Promise<void> {
  const input = await openInput(node, path, flags, terminal, signal);
  // --quiet must not hide that rows or constraints are missing.
  input.onNote = (note) =>
    note.startsWith("left out ") ? terminal.complain(note) : terminal.talk(note);
  let source: Source | undefined;
  let journal: Journal | null = null;
  const reading = setInterval(() => {
    if (source === undefined) terminal.progress(`reading ${input.name}${percent(input.progress)}`);
  }, 250);
  try {
    const format = formatOf(input, flags.format);
    const client = await node.status().then(
      () => node,
      (error: unknown) => {
        if (flags.dryRun !== true || exitCodeOf(error as PatinaError) !== exitCodes.unreachable)
          throw error;
        terminal.talk(`no node answers at ${node.url}; the file is not compared with any table`);
        return null;
      },
    );
    source = await openSource(format, { input, flags, client });
    for (const note of source.notes) terminal.talk(note);
    const omissions = omissionsOf(source);
    if (flags.dryRun !== true) refuseOmissions(omissions, flags);
    const { dump } = source;
    if (dump !== undefined) {
      const isPlan = !dump.hasData && flags.create !== true && flags.dryRun !== true;
      const file = flags.schemaFile ?? (isPlan ? schemaFileOf(path) : undefined);
      if (file !== undefined) {
        writeSchemaFile(file, dump);
        terminal.talk(`wrote the schema to ${file}`);
        if (isPlan) return void (await schemaPlanCommand([file], flags, terminal, true));
      }
    }
    // This may wait for another run, which may create what is missing.
    if (flags.dryRun !== true && !source.isRepeatable)
      journal = await Journal.open(node, input, flags, source.table, signal);
    const missing = await missingOf(client, source, flags);
    const run = { input, source, flags, terminal, signal };
    if (flags.dryRun !== true) return await load(run, node, journal, missing);
    // The report helps to decide what to accept, so it comes before the refusal.
    await dryRun(run, format, missing);
    refuseOmissions(omissions, flags);
  } finally {
    clearInterval(reading);
    terminal.clearProgress();
    journal?.close();
    source?.close?.();
    await input.close();
  }
}

async function openInput(
  node: PatinaClient,
  path: string,
  flags: ImportFlags,
  terminal: Terminal,
  signal: AbortSignal | undefined,
): Promise<Input> {
  const isFolder = (await stat(path).catch(() => null))?.isDirectory() === true;
  if (!isFolder && !isAddress(path) && (flags.at ?? flags.name) === undefined)
    return await Input.open(path, flags.encoding, signal);
  const { fetchForImport } = await import("./backup-input.ts");
  // An address may contain a password or a signature.
  const name = isWebAddress(path) ? shownAddress(path) : path;
  return await Input.fetch(name, (to) => fetchForImport(node, path, to, flags, terminal), signal);
}

function omissionsOf({ leftOutData = [], leftOutRules = [] }: Source): Omissions {
  return { data: leftOutData.map((name) => `the data of ${name}`), schema: leftOutRules };
}

/** The objects to create. @throws CliError if tables are missing without `--create`. */
async function missingOf(
  client: PatinaClient | null,
  { schema }: Source,
  flags: ImportFlags,
): Promise<readonly SchemaObject[]> {
  if (client === null) return schema;
  if (flags.create === true) return await missingObjects(client, schema);
  const missing: SchemaObject[] = [];
  for (const table of schema.filter(({ sql }) => /^\s*CREATE\s+TABLE/i.test(sql)))
    if ((await describeTable(client, table.name)) === null) missing.push(table);
  if (missing.length === 0 || flags.dryRun === true) return missing;
  const names = missing.map(({ name }) => name).join(", ");
  throw new CliError(exitCodes.notFound, `no such table: ${names} (--create creates tables)`);
}

async function load(
  run: Run,
  client: PatinaClient,
  journal: Journal | null,
  missing: readonly SchemaObject[],
) {
  const { input, source, flags, terminal, signal } = run;
  const began = performance.now();
  const create = async (objects: readonly SchemaObject[]): Promise<void> => {
    if (objects.length === 0) return;
    for (const line of await createObjects(client, objects)) terminal.talk(line);
    for (const note of objects.flatMap(({ notes = [] }) => notes)) terminal.talk(note);
  };
  await create(missing.filter(({ isLate }) => isLate !== true));
  const columns = new Map(source.facts).get("columns");
  if (missing.length > 0 && columns !== undefined) terminal.talk(`columns: ${columns}`);
  if (missing.length > 0) terminal.talk(schemaNote);
  const tally: Tally = { tables: new Map(), existing: 0, earlier: 0, last: null };
  const written = (): number => tally.tables.values().reduce((sum, n) => sum + n, 0);
  const placeOf = (item: Item): string =>
    source.placeOf?.(item) ?? `${input.name}, line ${item.at}`;
  const repeated = new RepeatedKeys(flags.key);
  const onBatch = (groups: readonly Group[]): void => {
    if (flags.onConflict === "update") for (const item of groups.flat()) repeated.add(item);
    const rows = plural(written() + tally.existing + tally.earlier, "row");
    terminal.progress(`importing: ${rows}${percent(source.progress?.() ?? input.progress)}`);
  };
  const { onConflict = "fail" } = flags;
  const note = (text: string): void => input.note(text);
  try {
    // First, so that rows which others insert meanwhile get none of the imported keys.
    const keys = await raiseSequences(client, source, flags.table, note);
    const loading = { client, journal, onConflict, tally, placeOf, onBatch, note, signal };
    await new Loader({ ...loading, key: flags.key, onRead: keys.see }).load(source);
    await keys.raise();
  } catch (error) {
    const before = tally.existing + tally.earlier;
    const upTo = (last: Item): string =>
      source.isReordered === true
        ? "Written so far"
        : `Everything up to ${placeOf(last)} is written`;
    const state =
      tally.last === null
        ? "No rows were written"
        : `${upTo(tally.last)}: ${plural(written(), "row")}` +
          `${before === 0 ? "" : ` now, ${formatCount(before)} before`}. The same command continues from there`;
    throw withState(error, state);
  }
  await create(missing.filter(({ isLate }) => isLate === true));
  const { existing, earlier } = tally;
  const ms = performance.now() - began;
  if (flags.json === true) {
    const tables = Object.fromEntries(tally.tables);
    const created = missing.map(({ name }) => name);
    const notes = source.dump?.notes;
    const seconds = Math.round(ms) / 1000;
    terminal.print(
      JSON.stringify({ rows: written(), existing, earlier, tables, created, seconds, notes }),
    );
    return;
  }
  const tables = [...tally.tables];
  if (tables.length > 1) {
    const lines = tables.map(([name, rows]) => [name, formatCount(rows)]);
    for (const line of formatTable(lines, ["left", "right"])) terminal.print(line);
  }
  const into = tables.length > 1 ? plural(tables.length, "table") : tables[0]?.[0];
  const summary = [
    `imported ${plural(written(), "row")}${into === undefined ? "" : ` into ${into}`} in ${formatDuration(ms)}`,
    ...repeated.summary,
    ...(existing === 0 ? [] : [`${formatCount(existing)} already there`]),
    ...(earlier === 0 ? [] : [`${formatCount(earlier)} imported by an earlier run`]),
  ];
  const again = earlier > 0 && written() === 0 ? " (--again adds them once more)" : "";
  terminal.print(summary.join("; ") + again);
}

function withState(error: unknown, state: string): unknown {
  if (error instanceof CliError) return new CliError(error.exitCode, `${error.message}\n${state}.`);
  if (!(error instanceof PatinaError)) return error;
  const { exitCode, message } = cliErrorOf(error);
  const doubt = error.mayHaveRun ? " The batch that was under way may be written too." : "";
  return new CliError(exitCode, `${message}\n${state}.${doubt}`);
}

/** Reads all of the source, so that it finds every wrong cell that the import would. */
async function dryRun(run: Run, format: Format, missing: readonly SchemaObject[]): Promise<void> {
  const { input, source, flags, terminal } = run;
  const tables = new Map<string, { count: number; readonly first: Row[] }>();
  for await (const groups of source.read()) {
    if (run.signal?.aborted === true) throw new CliError(exitCodes.interrupted, "interrupted");
    for (const item of groups.flat()) {
      const table = tables.get(tableOf(item)) ?? { count: 0, first: [] };
      tables.set(tableOf(item), table);
      if ("target" in item) table.count++;
      const isAlike = "target" in item && item.target === (table.first[0] ?? item).target;
      if (isAlike && table.first.length < shownRows) table.first.push(item);
    }
    terminal.progress(`checking ${input.name}${percent(source.progress?.() ?? input.progress)}`);
  }
  const facts = [
    ["format", input.isZipped ? `${format}, gzip` : format],
    ...(format === "sqlite" ? [] : [["encoding", input.encoding]]),
    ...source.facts,
  ];
  if (flags.json === true) {
    const parts = [...tables].map(([name, { count, first }]) => {
      const about = JSON.stringify({ name, rows: count, columns: first[0]?.target.columns ?? [] });
      return `${about.slice(0, -1)},"first":[${first.map((row) => rowText(row.values)).join(",")}]}`;
    });
    const about = JSON.stringify({ ...Object.fromEntries(facts), create: missing });
    terminal.print(`${about.slice(0, -1)},"tables":[${parts.join(",")}]}`);
    return;
  }
  for (const line of formatTable(facts)) terminal.print(line);
  for (const { sql, notes = [] } of missing)
    terminal.print(`\n${notes.map((note) => `-- ${note}\n`).join("")}${sql};`);
  for (const [name, { count, first }] of tables) {
    terminal.print(`\n${name}: ${plural(count, "row")}`);
    const columns = first[0]?.target.columns;
    if (columns === undefined) continue;
    const rows = first.map(({ values }) => values.map((value) => tableCell(value).slice(0, 60)));
    const aligns = columns.map(() => "left" as const);
    for (const line of formatTable([columns, ...rows], aligns)) terminal.print(line);
  }
  const needsCreate = missing.length > 0 && flags.create !== true;
  terminal.talk(
    `dry run: nothing ${flags.schemaFile === undefined ? "" : "else "}was written${needsCreate ? "; new tables need --create" : ""}`,
  );
}

function percent(part: number | null): string {
  return part === null ? "" : ` (${Math.floor(100 * part)}%)`;
}
