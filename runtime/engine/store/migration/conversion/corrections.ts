/**
 * Corrects a node's late rows, which it wrote while a migration ran without it (`late-row.ts`). Decides what the node must write
 * so that they become what the migration meant, and which writes it must list as left out.
 */
import {
  type ColumnSchema,
  declaredPolicy,
  idOf,
  type TableSchema,
} from "../../../../../core/crdt/schema.ts";
import type { RowChange } from "../../../../../core/wire/changes.ts";
import { compareHlc, type Hlc } from "../../../../../core/clock/hlc.ts";
import {
  birthOf,
  endOf,
  isSameGeneration,
  nameOfGeneration,
} from "../../../../../core/crdt/generation.ts";
import { slotOf } from "../../../../../core/crdt/slots.ts";
import { VersionSet } from "../../../../../core/sync/version-set.ts";
import type { TablePlan } from "../../tables/table-plan.ts";
import type { Row } from "../../../../../core/crdt/row.ts";
import {
  type LeftOut,
  type NamedValues,
  schemaChanged,
} from "../../../../../core/node/left-out.ts";
import type { Engine } from "../../database/engine.ts";
import { LateRow, type PreparedStep } from "./late-row.ts";
import type { Conversion } from "./conversions.ts";
import { readWrites, type UnseenWrite, writesByRow } from "./unseen-writes.ts";
import type { ActorId } from "../../../../../core/base/ids.ts";
import { rowNameOf } from "../../../../../core/rejoin/unseen-rows.ts";
import { isCopyTimestamp, yieldingTimestamp } from "../../../../../core/crdt/copy-timestamp.ts";
import { copiedCell, readRows, storedIn } from "../copy-writer.ts";
import type { Origin } from "../../../../../core/crdt/origin.ts";
import { type Value, valuesEqual } from "../../../../../core/crdt/value.ts";
import { assert } from "../../../../../core/base/assert.ts";
import { columnById } from "./redefinitions.ts";
import { droppedWrites } from "./dropped-writes.ts";
import { cellName } from "./recent-cells.ts";

export interface Correction {
  readonly table: TableSchema;
  readonly change: RowChange;
  /** The timestamp of the value that it replaces; null if there is none. */
  readonly replaces: Hlc | null;
}

/** A row as it is now, with the migrations merged into it. */
interface Present {
  readonly plan: TablePlan;
  readonly row: Row;
}

export class Corrections {
  readonly writes: Correction[] = [];
  leftOut: LeftOut[] = [];
  /** Rows of recreated tables that must not be sent on unconverted (`late-rows.ts`). */
  readonly withheld: RowChange[] = [];
  converted = 0;
  readonly #engine: Engine;
  readonly #wallMs: number;
  readonly #steps: readonly PreparedStep[];
  readonly #conversions: readonly Conversion[];
  readonly #results: readonly NonNullable<Conversion["wrote"]>[];
  /** What the migrations wrote to the late rows, by `rowNameOf`. */
  readonly #migrated: ReadonlyMap<string, readonly UnseenWrite[]>;

  /** @param rows the names of the late rows */
  constructor(
    engine: Engine,
    wallMs: number,
    steps: readonly PreparedStep[],
    rows: Pick<ReadonlySet<string>, "has">,
  ) {
    this.#engine = engine;
    this.#wallMs = wallMs;
    this.#steps = steps;
    this.#conversions = [...new Set(steps.map(({ conversion }) => conversion))];
    this.#results = this.#conversions.flatMap(({ wrote }) => wrote ?? []);
    const versions = this.#results.map(({ actor, version }) => {
      return { actor: actor as ActorId, from: version, to: version };
    });
    const tables = new Set(steps.flatMap(({ table, next }) => [table, next ?? table]).map(idOf));
    const isLate = (change: RowChange): boolean => rows.has(rowNameOf(change));
    this.#migrated = writesByRow(readWrites(engine, versions, tables, [], isLate));
  }

  /** Replays the migrations on one row, and records what to write or list. `all` are its writes in the `unseen` versions. */
  add(all: readonly UnseenWrite[], unseen: VersionSet): void {
    const { change } = all.at(-1) as UnseenWrite;
    const { table, causalLength } = change;
    const made = all.filter((one) => isSameGeneration(one.change, change));
    const writes = made.map((one) => this.#withoutLostCells(one));
    const hasLost = writes.some(
      ({ change: { cells } }, i) => cells.length !== made[i]?.change.cells.length,
    );
    const present = this.#read(change);
    const birth = birthOf(change);
    const isInsert =
      causalLength % 2 === 1 &&
      !hasLost &&
      ((birth && unseen.has(birth.actor, birth.version)) ??
        // Only an earlier release inserted rows without a name.
        (unseen.common(VersionSet.of(this.#engine.baseline.ranges)).count > 0 &&
          present?.row.origins.every((origin) => origin === null || isOf(writes, origin)) ===
            true));
    const row = new LateRow(writes, isInsert, (column) => this.#formerValue(present, column));
    for (const step of this.#steps) row.take(step);
    if (row.late.length === 0) return;
    const isChanged = row.isConverted || this.#migrated.has(rowNameOf(change));
    if (row.table !== table && (isChanged || row.loss === "not converted")) {
      this.withheld.push(change);
      row.loss = "not converted";
    }
    const removed = present && !row.isDelete ? this.#correct(row, present, change, isInsert) : null;
    const isByClient = row.late.some(({ logged }) => !isCopyTimestamp(logged.hlc, this.#wallMs));
    if (row.loss === null || !(isByClient || removed)) return;
    if (row.loss === schemaChanged && removed === null && row.written !== null)
      this.leftOut.push(...droppedWrites(row, row.written, isInsert));
    else this.leftOut.push(entryOf(row, removed, isInsert));
  }

  /** Leaves out the cells that another client had written later, before a migration. */
  #withoutLostCells(write: UnseenWrite): UnseenWrite {
    const { change, logged } = write;
    const isLater = (ms = 0): boolean =>
      ms > logged.hlc.ms && !this.#results.some(({ hlc }) => hlc.ms === ms);
    const cells = change.cells.filter((cell) => {
      const name = cellName(change, cell.column);
      return !("value" in cell && this.#conversions.some(({ recent }) => isLater(recent[name])));
    });
    return { ...write, change: { ...change, cells } };
  }

  #read({ table, key }: RowChange): Present | null {
    const plan = this.#engine.byId.get(table);
    if (plan?.rules.keyColumns.length !== key.length) return null;
    return { plan, row: readRows(this.#engine, plan, [key])[0] as Row };
  }

  #isMigrated(origin: Origin | null): boolean {
    return this.#results.some(
      ({ actor, hlc }) => actor === origin?.actor && compareHlc(hlc, origin.hlc) === 0,
    );
  }

  #formerValue(present: Present | null, column: ColumnSchema): Value | undefined {
    const at = present?.plan.rules.position(idOf(column));
    if (present?.row.alive !== true || at === undefined) return undefined;
    const origin = present.row.origins[at] ?? null;
    if (origin === null) return column.defaultValue;
    return this.#isMigrated(origin) ? undefined : present.row.values[at];
  }

  /** Adds the writes that give the row its converted values. If the row cannot stay, deletes it and returns its values. */
  #correct(
    late: LateRow,
    { plan, row }: Present,
    change: RowChange,
    isInsert: boolean,
  ): NamedValues | null {
    const { inserter, causalLength } = change;
    if (slotOf(row, inserter)?.causalLength !== causalLength) {
      if (this.#mayHaveDeleted(change)) late.loss = "not converted";
      return null;
    }
    const { schema: table, rules } = plan;
    const target = { table: change.table, key: change.key };
    const writes: Correction[] = [];
    let isUnfit = late.isDisplaced && isInsert;
    for (const [at, column] of rules.dataColumns.entries()) {
      const id = idOf(column);
      const origin = row.origins[at] ?? null;
      const isContested = this.#isContested(origin, late);
      if (!isContested && !this.#mayReplace(origin, late)) continue;
      // The log may have dropped the migration's version in a purge.
      if (late.unknown.has(id) && this.#isMigrated(origin)) continue;
      const value = late.unknown.has(id) ? this.#migratedValue(change, id) : late.values.get(id);
      if (value === undefined) {
        isUnfit ||= late.unknown.has(id) && (isInsert || late.invalid.has(id));
        continue;
      }
      const isSame =
        origin !== null && valuesEqual(storedIn(column, value), row.values[at] ?? null);
      if (isSame || declaredPolicy(column) !== "lww") continue;
      if (isContested) {
        late.loss = "not converted";
        continue;
      }
      const cells = [copiedCell(column, value)];
      writes.push({
        table,
        change: { ...target, ...nameOfGeneration(change), cells },
        replaces: origin?.hlc ?? null,
      });
    }
    if (!isUnfit) {
      this.writes.push(...writes);
      if (writes.length > 0 && late.loss !== "not converted") this.converted++;
      return null;
    }
    const deletion = { ...target, ...endOf(change), cells: [] };
    this.writes.push({ table, change: deletion, replaces: null });
    return new Map(
      rules.dataColumns.flatMap(({ name }, at) =>
        row.origins[at] ? [[name, row.values[at] ?? null] as const] : [],
      ),
    );
  }

  /** Whether a migration has deleted the generation. Once a purge has dropped its writes, only its steps tell that it may have. */
  #mayHaveDeleted(change: RowChange): boolean {
    const { inserter, causalLength } = change;
    const ends = ({ change: one }: UnseenWrite): boolean =>
      one.inserter === inserter && one.causalLength > causalLength;
    if (this.#migrated.get(rowNameOf(change))?.some(ends) === true) return true;
    const { stable } = this.#engine.purges.purged;
    return this.#steps.some(({ conversion: { wrote }, step, table, columns }) => {
      if (wrote === null || !stable.has(wrote.actor as ActorId, wrote.version)) return false;
      const keys = table.keyColumns.map((at) => idOf(table.columns[at] as ColumnSchema));
      const deletes =
        columns === null
          ? step.kind === "written"
          : columns.isDelete || keys.some((id) => columns.assigned.includes(id));
      return deletes && idOf(table) === change.table;
    });
  }

  /** Whether the value is another absent member's correction, or comes from a step that cannot be repeated. */
  #isContested(origin: Origin | null, { mayBeOverwritten }: LateRow): boolean {
    if (origin === null) return false;
    if (this.#isMigrated(origin)) return mayBeOverwritten;
    return this.#results.some(({ hlc }) => compareHlc(yieldingTimestamp(hlc), origin.hlc) === 0);
  }

  /** Only a default, a copy, the late write or a migration may be corrected. Any other write has rightly beaten the late one. */
  #mayReplace(origin: Origin | null, { late }: LateRow): boolean {
    if (origin === null || isCopyTimestamp(origin.hlc, this.#wallMs)) return true;
    return isOf(late, origin) || this.#isMigrated(origin);
  }

  /** What the cell would hold without the late write; undefined if no migration has written it. */
  #migratedValue(change: RowChange, column: string): Value | undefined {
    const cell = (this.#migrated.get(rowNameOf(change)) ?? [])
      .filter((one) => isSameGeneration(one.change, change))
      .flatMap((one) => one.change.cells)
      .findLast((one) => one.column === column);
    return cell !== undefined && "value" in cell ? cell.value : undefined;
  }
}

function isOf(writes: readonly UnseenWrite[], origin: Origin): boolean {
  return writes.some(
    ({ actor, logged }) => actor === origin.actor && logged.version === origin.version,
  );
}

/** Lists the values as they were written, under the names of that time. */
function entryOf(
  { written, late, loss, isDelete }: LateRow,
  removed: NamedValues | null,
  isInsert: boolean,
): LeftOut {
  assert(written !== null && loss !== null, "only a write that a step has concerned is listed");
  const { change, logged } = late.at(-1) as UnseenWrite;
  const values: NamedValues = new Map();
  for (const cell of late.flatMap((one) => one.change.cells)) {
    const name = columnById(written, cell.column)?.name ?? cell.column;
    values.set(name, "value" in cell ? cell.value : cell.total);
  }
  const names = written.keyColumns.map((at) => (written.columns[at] as ColumnSchema).name);
  return {
    table: written.name,
    key: new Map(names.map((name, i) => [name, change.key[i] ?? null])),
    action: isDelete ? "delete" : "write",
    values,
    row: removed ?? (isInsert ? values : null),
    reason: loss,
    writtenMs: logged.hlc.ms,
  };
}
