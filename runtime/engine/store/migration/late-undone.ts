/**
 * Restores writes that were concurrent with a drop, once the drop is undone. One node may drop a table or column before it has
 * received another node's writes to it. The writing node saves those writes with its undo data. If the node that undoes the change
 * lacks them too, the writing node copies them back.
 */
import { originsOf, type Row, siblingsOf } from "../../../../core/crdt/row.ts";
import { isCopyTimestamp } from "../../../../core/crdt/copy-timestamp.ts";
import {
  birthOf,
  endOf,
  isSameGeneration,
  nameOfGeneration,
} from "../../../../core/crdt/generation.ts";
import { generationsOf, slotsOf } from "../../../../core/crdt/slots.ts";
import { idOf } from "../../../../core/crdt/schema.ts";
import type { SchemaStep } from "../../../../core/schema/schema-history.ts";
import {
  includesInsert,
  isRestored,
  type Restored,
  type Versions,
} from "../../../../core/schema/schema-undo.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { decodeChanges, encodeChunks, type RowChange } from "../../../../core/wire/changes.ts";
import { targetChunkBytes } from "../../../../core/wire/limits.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import type { Engine } from "../database/engine.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { changeOf, insertInto, intoGenerations, newGeneration, readRows } from "./copy-writer.ts";
import { hasHad, lateActors } from "./late-generations.ts";

/** A special value of `LateRow.life`: the row's generation has no name, and the node that made the change had it. */
const hadUnnamed = -1;

export interface LateRow {
  readonly author: string;
  /** The late version of `author` that inserted or deleted the row; 0 if it only updated cells; or `hadUnnamed`. */
  readonly life: number;
  /** A JSON array with, for each saved cell, the late version of `author` that wrote it, or 0 if there is none. */
  readonly cells: string;
  /** The whole row as an encoded `RowChange`. */
  readonly row: Uint8Array;
}

/**
 * Saves late rows for a possible undo. Call in the transaction that drops them.
 * @param into the table that keeps them
 */
export function keepLateRows(engine: Engine, into: string, late: readonly LateRow[]): void {
  if (late.length === 0) return;
  if (!isTable(engine.db, into))
    engine.db.exec(`CREATE TABLE ${into} (n INTEGER PRIMARY KEY, author, life, cells, row)`);
  const insert = engine.statements.get(`INSERT INTO ${into} VALUES (NULL, ?, ?, ?, ?)`);
  for (const { author: actor, life: generation, cells, row } of late)
    insert.run(actor, generation, cells, row);
}

/** The rows that `keepLateRows` has saved, in batches. */
export function* savedLateRows(engine: Engine, from: string): Generator<LateRow[]> {
  const select = `SELECT * FROM ${from} WHERE n > ? ORDER BY n LIMIT ${engine.thresholds.lateRows}`;
  for (let after = 0; ; ) {
    const rows = engine.db.prepare<[number], LateRow & { readonly n: number }>(select).all(after);
    const last = rows.at(-1);
    if (last === undefined) return;
    after = last.n;
    yield rows;
  }
}

/**
 * Selects the rows that this node wrote, and that the node which made the change lacked.
 * @param columns the ids of the dropped columns; null if the table is dropped
 * @param held the versions that the node which made the change had
 */
export function lateRowsIn(
  engine: Engine,
  plan: TablePlan,
  rows: readonly Row[],
  columns: readonly string[] | null,
  held: Versions,
): LateRow[] {
  return lateActors(engine, held).flatMap((actor) =>
    rowsBy(engine, actor, plan, rows, columns, held),
  );
}

function rowsBy(
  engine: Engine,
  actor: string,
  plan: TablePlan,
  rows: readonly Row[],
  columns: readonly string[] | null,
  held: Versions,
): LateRow[] {
  const since = held[actor] ?? 0;
  const lateIn = (origin: Origin | null | undefined): number =>
    origin?.actor === actor && origin.version > since ? origin.version : 0;
  const saved = [...plan.rules.dataColumns.map(idOf).entries()].filter(
    ([, id]) => columns?.includes(id) ?? true,
  );
  // Of a large table, few rows are late.
  const isCandidate = ({ sentinel, slots, counters, origins }: Row): boolean =>
    (sentinel ?? slots ?? counters) !== null || saved.some(([at]) => lateIn(origins[at]) > 0);
  return rows.filter(isCandidate).flatMap((row) => {
    const { key, alive, origins, values } = row;
    const sentinels = alive ? [row.sentinel] : slotsOf(row).map(({ sentinel }) => sentinel);
    const generation = columns === null ? Math.max(...sentinels.map(lateIn)) : 0;
    const lateAt = (at: number): number =>
      plan.rules.joined.includes(at)
        ? Math.max(0, ...siblingsOf(row, at).map(({ origin }) => lateIn(origin)))
        : lateIn(origins[at]);
    const versions = alive ? saved.map(([at]) => lateAt(at)) : [];
    if (generation === 0 && versions.every((version) => version === 0)) return [];
    const cells = alive
      ? saved.map(([at, column]) => ({ column, value: values[at] as Value }))
      : [];
    // A generation that the others have not seen keeps the row, whatever they have deleted.
    const generations = generationsOf(row);
    const unseen =
      columns === null ? generations.find((one) => !hasHad(engine, held, one)) : undefined;
    const written = generations.findLast((one) =>
      saved.some(([at]) => lateIn(one.origins[at]) > 0),
    );
    const name = nameOfGeneration(unseen ?? written ?? row);
    const [bytes] = encodeChunks([{ table: plan.id, key, ...name, cells }], targetChunkBytes);
    const isKnown = alive && unseen === undefined && name.inserter === undefined;
    return {
      author: actor,
      life: isKnown ? hadUnnamed : generation,
      cells: JSON.stringify(versions),
      row: bytes as Uint8Array,
    };
  });
}

/** Where an undo has put what was dropped. `step` is the undo for this node's rows. */
export interface UndoTarget extends Restored {
  readonly plan: TablePlan;
  /** Whether the table was dropped, not only columns of it. */
  readonly isWhole: boolean;
  readonly steps: readonly SchemaStep[];
  readonly wallMs: number;
}

/** Returns the changes that write saved late rows into the restored table. Writes that the undo already included are skipped. */
export function copiesOf(
  engine: Engine,
  rows: readonly LateRow[],
  target: UndoTarget,
): RowChange[] {
  const { plan, columnOf, isWhole, step } = target;
  const copyOf = (late: LateRow): RowChange[] => {
    const [saved] = decodeChanges(late.row) as [RowChange];
    const { key, causalLength, cells } = saved;
    const isNews = (version = 0): boolean => version > (step.upTo[late.author] ?? 0);
    const versions = JSON.parse(late.cells) as number[];
    if (!isNews(late.life) && !versions.some(isNews)) return [];
    const [there] = readRows(engine, plan, [key]) as [Row];
    const generations = generationsOf(there).filter((generation) =>
      isWhole ? isCopy(generation, target) : isSameGeneration(generation, saved),
    );
    if (causalLength % 2 === 0)
      return generations.map((generation) => ({
        table: plan.id,
        key,
        ...endOf(generation),
        cells: [],
      }));
    const values = new Map(plan.rules.keyColumns.map((one, i) => [idOf(one), key[i] as Value]));
    for (const [i, cell] of cells.entries()) {
      if ("value" in cell && (generations.length === 0 || isNews(late.life) || isNews(versions[i])))
        values.set(columnOf(cell.column), cell.value);
    }
    const copy = changeOf(plan.schema, values, newGeneration);
    if (copy === null || generations.length > 0 || !isWhole)
      return intoGenerations(copy, generations);
    // The undoing node had the generation, so the row was deleted: before the drop, or since.
    if (late.life === hadUnnamed || includesInsert(step.upTo, saved)) return [];
    const isOwn = saved.inserter === late.author;
    return !isOwn && wasCopiedByInserter(engine, saved, there, step) ? [] : insertInto(there, copy);
  };
  engine.flushNow();
  return rows.flatMap(copyOf);
}

/** Whether the undo began the generation, or a node that has copied its late rows back. Otherwise a client did. */
function isCopy(generation: Row, { steps, wallMs }: UndoTarget): boolean {
  if (generation.inserter === undefined || isRestored(steps, generation)) return true;
  return originsOf(generation).some(({ hlc }) => isCopyTimestamp(hlc, wallMs));
}

/**
 * Whether the node that inserted the row has already copied it back. The row is then missing because a client has deleted it. A
 * tombstone proves this. So does a purge that covers the insert and the undo, since that node copies before it agrees to one.
 */
function wasCopiedByInserter(
  engine: Engine,
  saved: RowChange,
  there: Row,
  undo: SchemaStep,
): boolean {
  const birth = birthOf(saved);
  if (slotsOf(there).some(({ alive }) => !alive)) return true;
  const [actor, version] = undo.id.split("/");
  const { stable } = engine.purges.purged;
  return (
    birth !== null &&
    stable.has(birth.actor, birth.version) &&
    stable.has(actor as ActorId, Number(version))
  );
}
