/**
 * Checks that a node applies each actor's transactions in order (OR01 to OR03). It compares the rows that a client can read with
 * the transactions that clients have committed, and never asks which versions a node holds:
 * - A value that only one actor wrote proves that the node shows that transaction.
 * - A row that a transaction would have changed proves that the node lacks it.
 *
 * No actor may have a transaction of the second kind before one of the first, nor both kinds in one migration.
 */
import { getOrAdd } from "../../core/base/get-or-add.ts";
import type { ActorId } from "../../core/base/ids.ts";
import { normalise } from "../../core/crdt/affinity.ts";
import {
  type ColumnSchema,
  declaredPolicy,
  idOf,
  type TableSchema,
} from "../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../core/crdt/value.ts";
import type { StoreRequest } from "../../core/node/event.ts";
import { isOfRegion, markOf } from "../../core/node/region.ts";
import type { Chunk } from "../../core/node/store.ts";
import { isBracket } from "../../core/order/brackets.ts";
import type { Check, CheckContext } from "../host/check.ts";
import {
  laterThan,
  type VersionRecord,
  type Write,
  writesOf,
  type WrittenRow,
} from "../host/history.ts";
import type { SimNode } from "../host/node.ts";
import type { SimStore } from "../store/store-factory.ts";
import { rowText, storedRows } from "./model.ts";

import { waitingProblem } from "./waiting.ts";

/** Checking a node costs about one step for each write so far. Every merge earns this many steps, so long runs check less often. */
const stepsPerMerge = 24;
const initialSteps = 20_000;

/** What one node's rows prove about one actor: the latest version that the node shows, and the earliest that it lacks. */
interface Evidence {
  shown?: { readonly version: VersionRecord; readonly row: string };
  lacking?: { readonly version: VersionRecord; readonly row: string };
}

/** What one state of a row proves. It holds on every node that shows this state, until the row is written again. */
interface Finding {
  readonly table: TableSchema;
  /** The mark (the part of an actor id that identifies a region) of the node's region, if the table is regional. */
  readonly mark: string | null;
  /** Undefined if the node lacks the row. */
  readonly values: Values | undefined;
  readonly evidence: Map<ActorId, Evidence>;
  /** A column whose value nobody wrote. */
  unwritten?: string;
}

type Values = readonly Value[];

/** How many findings are cached for each row. Nodes that differ in more ways than this rarely share a state. */
const maxFindings = 8;

export class WriteOrder implements Check {
  readonly #context: CheckContext;
  /** The first version (opening bracket) of each actor's unfinished migration, and of the migration that a version belongs to. */
  readonly #open = new Map<ActorId, number>();
  readonly #beginnings = new Map<VersionRecord, number>();
  /** By table, the columns that it has had on all nodes at all times. A change that leaves one out is no insert. */
  readonly #constant = new Map<string, readonly string[]>();
  readonly #seen = new WeakSet<TableSchema>();
  readonly #findings = new Map<WrittenRow, Finding[]>();
  #writes = 0;
  #steps = initialSteps;

  constructor(context: CheckContext) {
    this.#context = context;
  }

  committed(node: SimNode, chunks: readonly Chunk[]): void {
    const first = chunks[0] as Chunk;
    const version = this.#context.history.get(first.actor, first.version) as VersionRecord;
    this.#writes += version.rows.length;
    for (const row of version.written) this.#findings.delete(row);
    this.#noteColumns(node);
    if (isBracket(first) && !this.#open.delete(first.actor))
      this.#open.set(first.actor, first.version);
    const beginning = this.#open.get(first.actor);
    if (beginning !== undefined) this.#beginnings.set(version, beginning);
  }

  booted(node: SimNode): void {
    this.#noteColumns(node);
  }

  stored(node: SimNode, request: StoreRequest): void {
    if (request.type !== "receive") return;
    this.#noteColumns(node);
    this.#steps += stepsPerMerge;
    if (this.#steps < this.#writes) return;
    this.#steps -= this.#writes;
    this.#look(node);
  }

  atEnd(): void {
    for (const node of this.#context.nodes) this.#look(node);
    const problem = this.#context.sides ? null : waitingProblem(this.#context.nodes);
    if (problem !== null) this.#context.report("write-order", null, problem);
  }

  #noteColumns({ store }: SimNode): void {
    for (const table of store?.tables ?? []) {
      if (this.#seen.has(table)) continue;
      this.#seen.add(table);
      const columns = table.dataColumns.map((i) => table.columns[i] as ColumnSchema);
      const ids = columns.filter((column) => declaredPolicy(column) === "lww").map(idOf);
      const before = this.#constant.get(idOf(table)) ?? ids;
      const constant = before.filter((id) => ids.includes(id));
      if (constant.length !== this.#constant.get(idOf(table))?.length) this.#findings.clear();
      this.#constant.set(idOf(table), constant);
    }
  }

  #look({ store, n }: SimNode): void {
    const { history, rotted } = this.#context;
    if (store === null || rotted) return;
    const tables = this.#orderedTables(store);
    const rows = storedRows([...tables.values()], (table) => store.rows(table));
    const mark = markOf(store.region);
    const evidence = new Map<ActorId, Evidence>();
    for (const row of history.rows) {
      const { name } = row;
      const table = tables.get(row.table);
      if (table === undefined) continue;
      const finding = this.#findingOf(row, table, table.regional ? mark : null, rows.get(name));
      if (finding.unwritten !== undefined) {
        const detail = `shows ${rowText(finding.values ?? [])} in row ${name}, but nobody wrote that ${finding.unwritten}`;
        this.#context.report("write-order", n, detail);
      }
      for (const { shown, lacking } of finding.evidence.values()) {
        if (shown !== undefined) noteShown(evidence, name, shown);
        if (lacking !== undefined) noteLacking(evidence, name, lacking);
      }
    }
    for (const { shown, lacking } of evidence.values()) {
      if (shown === undefined || lacking === undefined) continue;
      const { actor, version } = lacking.version;
      if ((this.#beginnings.get(lacking.version) ?? version) > shown.version.version) continue;
      const detail = `shows version ${shown.version.version} of ${actor.slice(0, 8)} in row ${shown.row}, but row ${lacking.row} lacks version ${version}`;
      this.#context.report("write-order", n, detail);
    }
  }

  #findingOf(
    row: WrittenRow,
    table: TableSchema,
    mark: string | null,
    values: Values | undefined,
  ): Finding {
    const known = getOrAdd(this.#findings, row, () => []);
    for (const one of known)
      if (one.table === table && one.mark === mark && isSameState(one.values, values)) return one;
    const finding: Finding = { table, mark, values, evidence: new Map() };
    this.#examine(row, finding);
    if (known.unshift(finding) > maxFindings) known.pop();
    return finding;
  }

  #examine(row: WrittenRow, finding: Finding): void {
    const { table, mark, values, evidence } = finding;
    const { name } = row;
    const all = writesOf(row);
    const writes =
      mark === null ? all : all.filter(({ version }) => isOfRegion(version.actor, mark));
    if (values === undefined) {
      for (const write of writesAfter(writes, deletedBy)) noteLacking(evidence, name, write);
      return;
    }
    const lasting = new Set(row.slots.size > 1 ? writesAfter(writes, endedBy) : []);
    for (const i of table.dataColumns) {
      const column = table.columns[i] as ColumnSchema;
      if (declaredPolicy(column) !== "lww") continue;
      const sources = writes.filter((write) => this.#gives(write, column, values[i] as Value));
      if (sources.length > 0) noteCell(evidence, name, idOf(column), writes, lasting, sources);
      else finding.unwritten ??= column.name;
    }
  }

  /** Whether the write leaves this value in the cell: it sets it, or writes the whole row of a schema without the column. */
  #gives(write: Write, column: ColumnSchema, value: Value): boolean {
    const cell = cellOf(write, idOf(column));
    if (cell !== undefined)
      return "value" in cell && valuesEqual(normalise(cell.value, column.affinity), value);
    if (write.row.causalLength % 2 === 0) return false;
    const isDefault =
      column.defaultExpression !== undefined || valuesEqual(column.defaultValue, value);
    const constant = this.#constant.get(write.row.table) ?? [];
    return isDefault && constant.every((id) => cellOf(write, id) !== undefined);
  }

  /** The tables that no quarantined version writes (OR05), by id. */
  #orderedTables(store: SimStore): Map<string, TableSchema> {
    const tables = new Map(store.tables.map((table) => [idOf(table), table]));
    for (const { actor, from } of store.waitingVersions())
      for (const { table } of this.#context.history.get(actor, from)?.rows ?? [])
        tables.delete(table);
    return tables;
  }
}

function isSameState(a: Values | undefined, b: Values | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.every((value, i) => valuesEqual(value, b[i] as Value));
}

/**
 * The causal length up to which a change deletes its slot (the generations of a row that one actor has inserted), or ends those
 * generations by a delete or a new insert.
 */
const deletedBy = (length: number): number => (length % 2 === 0 ? length : 0);
const endedBy = (length: number): number => length - (length % 2);

/** The writes whose causal length is above the limit that any write sets for their slot. */
function writesAfter(writes: readonly Write[], limitOf: (length: number) => number): Write[] {
  const limits = new Map<ActorId | undefined, number>();
  for (const { row } of writes)
    limits.set(row.inserter, Math.max(limitOf(row.causalLength), limits.get(row.inserter) ?? 0));
  return writes.filter(({ row }) => row.causalLength > (limits.get(row.inserter) ?? 0));
}

/** Records which versions a cell's value proves to be shown or lacking. `sources` are the writes that the value may come from. */
function noteCell(
  all: Map<ActorId, Evidence>,
  row: string,
  column: string,
  writes: readonly Write[],
  lasting: ReadonlySet<Write>,
  sources: readonly Write[],
): void {
  const first = sources.reduce((a, b) => (b.version.version < a.version.version ? b : a));
  if (sources.every(({ version }) => version.actor === first.version.actor))
    noteShown(all, row, first);
  const bests = sources.length === 1 ? sources : hardestToHide(sources, column);
  // A write in another slot hides the value only for as long as its own generation lasts.
  const hides = (write: Write, best: Write): boolean =>
    write.row.inserter === best.row.inserter
      ? overrides(write, best, column)
      : lasting.has(write) && winsCell(write, best, column);
  for (const write of writes)
    if (bests.every((best) => hides(write, best))) noteLacking(all, row, write);
}

/** The latest source of each generation. A census may end one generation of a slot and leave an earlier one. */
function hardestToHide(sources: readonly Write[], column: string): Write[] {
  const byGeneration = Map.groupBy(sources, ({ row }) => `${row.inserter} ${row.causalLength}`);
  return Array.from(byGeneration.values(), (writes) =>
    writes.reduce((a, b) => (winsCell(b, a, column) ? b : a)),
  );
}

type Versioned = Pick<Write, "version">;

function noteShown(all: Map<ActorId, Evidence>, row: string, { version }: Versioned): void {
  const evidence = evidenceOf(all, version);
  if (version.version > (evidence.shown?.version.version ?? 0)) evidence.shown = { version, row };
}

function noteLacking(all: Map<ActorId, Evidence>, row: string, { version }: Versioned): void {
  const evidence = evidenceOf(all, version);
  if (version.version < (evidence.lacking?.version.version ?? Infinity))
    evidence.lacking = { version, row };
}

function evidenceOf(all: Map<ActorId, Evidence>, { actor }: VersionRecord): Evidence {
  return getOrAdd(all, actor, () => ({}));
}

/** Whether a node that has merged both writes of a slot no longer shows the value that `other` left in the column. */
function overrides(write: Write, other: Write, column: string): boolean {
  // A census (a returning node's list of the generations that still live) ends only the generation in question.
  if (write.insert !== undefined) return write.row.causalLength === other.row.causalLength + 1;
  if (write.row.causalLength !== other.row.causalLength)
    return write.row.causalLength > other.row.causalLength;
  return winsCell(write, other, column);
}

function winsCell(write: Write, other: Write, column: string): boolean {
  if (cellOf(write, column) === undefined) return false;
  return cellOf(other, column) === undefined || laterThan(write.version, other.version);
}

function cellOf({ row }: Write, column: string) {
  for (const cell of row.cells) if (cell.column === column) return cell;
  return undefined;
}
