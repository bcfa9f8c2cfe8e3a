/**
 * Records each client's transaction in the terms of `meaning.ts`: what it did to each row, and which earlier writes of that row
 * its node had applied. From a version's payload it takes the values, the kind of change and the generation that an update goes
 * to, but never the generations that a delete ends.
 */
import { normalise } from "../../core/crdt/affinity.ts";
import { idOf, type TableSchema } from "../../core/crdt/schema.ts";
import type { Value } from "../../core/crdt/value.ts";
import type { Op, Store } from "../../core/node/store.ts";
import type { Generation, RowChange } from "../../core/wire/changes.ts";
import { birthOf, rowName, type VersionRecord, type WrittenRow } from "../host/history.ts";
import type { Cell, ClientWrite } from "./meaning.ts";

export interface RecordedWrite extends ClientWrite {
  readonly version: VersionRecord;
  /** False for a delete that a returning node has passed on in place of a client's (CT24, CT25). */
  readonly isClients: boolean;
  /** Set only for an insert by an earlier release, whose generations do not record their inserter: the insert's causal length. */
  readonly unnamed?: number | undefined;
}

export type IsApplied = (version: VersionRecord) => boolean;

export class ClientWrites {
  readonly #rows = new Map<WrittenRow, RecordedWrite[]>();

  of(row: WrittenRow): readonly RecordedWrite[] {
    return this.#rows.get(row) ?? [];
  }

  /**
   * @param store the writer's store, after the commit
   * @param ops the transaction, unless it was given in SQL
   */
  record(version: VersionRecord, store: Store, isApplied: IsApplied, ops?: readonly Op[]): void {
    const all = version.rows.map((change, i) => ({
      change,
      row: version.written[i] as WrittenRow,
    }));
    const tables = new Map(store.tables.map((table) => [idOf(table), table]));
    const opsByRow = ops && Map.groupBy(ops, (op) => rowOfOp(op, store.tables));
    for (const [row, parts] of Map.groupBy(all, (one) => one.row)) {
      const table = tables.get(row.table);
      if (table === undefined) continue;
      const changes = parts.map(({ change }) => change);
      const own = opsByRow?.get(row.name);
      // A payload does not mark the insert of an unnamed generation. A change is that insert if its node had applied no such
      // insert.
      const last = changes.at(-1) as RowChange;
      const isUnnamed = last.inserter === undefined && last.causalLength % 2 === 1;
      const insert = isUnnamed ? this.#insertOf(row, last, isApplied) : undefined;
      const unnamed = isUnnamed && insert === undefined ? last.causalLength : undefined;
      const action = unnamed === undefined ? actionOf(changes, own) : "replace";
      const resets = (column: string): Value => {
        const at = table.columns.findIndex((one) => idOf(one) === column);
        return countAfter(store, table, row, at, own);
      };
      const cells = cellsOf(table, changes, action === "update" ? resets : null);
      const unseen = new Set<ClientWrite>(this.of(row).filter((one) => !isApplied(one.version)));
      const hasSeen = unseen.size === 0 ? always : (one: ClientWrite) => !unseen.has(one);
      const { actor, hlc } = version;
      const inserter = last.inserter ?? insert?.actor;
      const write = { actor, hlc, action, cells, inserter, hasSeen };
      this.#add(row, { ...write, version, isClients: true, unnamed });
    }
  }

  /** Records a delete that no client wrote. It ends only the generation that it names. */
  recordEnd(version: VersionRecord, row: WrittenRow, end: Generation): void {
    const insert = this.#insertOf(row, end, always);
    const { actor, hlc } = version;
    const hasSeen = (one: ClientWrite): boolean => one === insert;
    this.#add(row, { actor, hlc, action: "delete", cells: [], hasSeen, version, isClients: false });
  }

  /** The insert of the generation that a change writes or ends. */
  #insertOf(
    row: WrittenRow,
    generation: Generation,
    isApplied: IsApplied,
  ): RecordedWrite | undefined {
    const { inserter, causalLength } = generation;
    return this.of(row).findLast((one) =>
      inserter === undefined
        ? one.unnamed === 2 * birthOf(causalLength) - 1 && isApplied(one.version)
        : one.actor === inserter && one.version.version <= birthOf(causalLength) && isInsert(one),
    );
  }

  #add(row: WrittenRow, write: RecordedWrite): void {
    if (this.#rows.get(row)?.push(write) === undefined) this.#rows.set(row, [write]);
  }
}

const always = (): boolean => true;

function isInsert({ action }: ClientWrite): boolean {
  return action === "insert" || action === "replace";
}

/**
 * Classifies a transaction's changes to one row. An insert counts as `replace` only if the client has deleted the row; otherwise a
 * store that had lost the row could hide that behind its next upsert. In SQL, which has many ways to delete, every insert does.
 */
function actionOf(changes: readonly RowChange[], ops?: readonly Op[]): ClientWrite["action"] {
  if (changes.some((change) => change.isInsert === true))
    return ops?.every(([kind]) => kind === "insert" || kind === "upsert") ? "insert" : "replace";
  return changes.every(({ causalLength }) => causalLength % 2 === 0) ? "delete" : "update";
}

/** @param countAfterReset gives the value that an update has left in a counter; null for an insert */
function cellsOf(
  { columns }: TableSchema,
  changes: readonly RowChange[],
  countAfterReset: ((column: string) => Value) | null,
): Cell[] {
  const cells = changes
    .flatMap((change) => change.cells)
    .map(
      (cell): Cell =>
        "add" in cell
          ? { column: cell.column, how: "add", value: cell.add }
          : { column: cell.column, how: "set", value: cell.value },
    );
  if (countAfterReset === null) return cells;
  const counters = columns.filter(({ policy }) => policy === "counter").map(idOf);
  const bases = cells.filter(({ column, how }) => how === "set" && counters.includes(column));
  // The store encodes a counter's reset as base values that it computes. Record instead the value that the client set.
  const resets = [...new Set(bases.map(({ column }) => column))].map((column): Cell => {
    const added = cells.find((cell) => cell.column === column && cell.how === "add")?.value ?? 0;
    const value = BigInt(countAfterReset(column) as number) - BigInt(added as number);
    return { column, how: "reset", value };
  });
  return [...resets, ...cells.filter((cell) => !bases.includes(cell))];
}

/** The value that the client has given to a column, or else the one that it would read back. */
function countAfter(
  store: Store,
  table: TableSchema,
  row: WrittenRow,
  at: number,
  ops: readonly Op[] = [],
): Value {
  const name = table.columns[at]?.name ?? "";
  const values = ops.map((op) => (op.at(-1) as Op[2])[name]);
  const given = values.findLast((value) => value !== undefined);
  if (given !== undefined) return normalise(given, "integer");
  for (const stored of store.rows(table.name)) {
    const key = table.keyColumns.map((i) => stored[i] as Value);
    if (rowName(row.table, key) === row.name) return stored[at] as Value;
  }
  return 0;
}

function rowOfOp([, name, given]: Op, tables: readonly TableSchema[]): string {
  const table = tables.find((one) => one.name === name);
  const key = table?.keyColumns.map((i) => {
    const column = table.columns[i] as TableSchema["columns"][number];
    return normalise(given[column.name] ?? null, column.affinity);
  });
  return table === undefined ? "" : rowName(idOf(table), key ?? []);
}
