/**
 * Completes a store that is built by replaying another store's log. A purge has *stripped* the content of some versions from that
 * log, so their cells and tombstones are copied from the other store's rows instead. Timestamps that came by repair count as such.
 * Only values are taken over, through the checks of any merge, so the other file need not be trusted for anything else.
 */
import { assert } from "../../../../core/base/assert.ts";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { encodeKeyText, keyBytes } from "../../../../core/crdt/key.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { mergeSlots, slotsWrittenBy } from "../../../../core/crdt/row-exchange.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { schemaTable } from "../../../../core/schema/schema-rows.ts";
import type { SlotState, Timestamp } from "../../../../core/wire/row-state.ts";
import { fromSqlExact } from "../../../base/sqlite/sql-value.ts";
import type { Engine } from "../database/engine.ts";
import { livePieces, LogOrigin } from "../log/log-origin.ts";
import { rowidName } from "../tables/rowid-clocks.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { allRows } from "./key-range.ts";
import { RowBatch } from "./row-batch.ts";

/** The cluster's schema, the other tables that all nodes have, or the regional ones. */
export type TableGroup = "schema" | "shared" | "regional";

function groupOf({ schema }: TablePlan): TableGroup {
  if (schema.name === schemaTable) return "schema";
  return schema.regional === true ? "regional" : "shared";
}

/** Whether the log lacks the origin's content. This goes by log id, since a forged timestamp may reuse a signed version's number. */
export function isStripped({ timestamps, statements }: Engine, origin: Origin): boolean {
  assert(origin instanceof LogOrigin, "the origins of a file's rows have log ids");
  const isTimestamp = statements.pluck("SELECT version = 0 FROM patina_log WHERE id = ?");
  return timestamps.find(origin.id) !== null || isTimestamp.get(origin.id) === 1;
}

/**
 * Call with all clocks of `from` flushed.
 * @param takes whether the pieces of this actor are copied
 * @returns what the schema of `into` lacks for some of them, which were skipped
 * @throws WireError
 */
export function copyStripped(
  from: Engine,
  into: Engine,
  wallMs: number,
  group: TableGroup,
  takes: (origin: Origin) => boolean,
): string[] {
  const verdicts = new WeakMap<Origin, boolean>();
  const isCopied = (origin: Origin): boolean =>
    getOrAdd(verdicts, origin, () => isStripped(from, origin) && takes(origin));
  const lacking = new Set<string>();
  const timestamps = new CopiedTimestamps(into, wallMs);
  for (const source of from.plans.values()) {
    if (groupOf(source) !== group || into.gone.has(source.id)) continue;
    const plan = into.byId.get(source.id);
    for (const rows of inStoredOrder(from, source)) {
      const states = rows
        .map((row) => ({
          row,
          slots: slotsWrittenBy(source.rules, row, isCopied, from.purges.purged),
        }))
        .filter(({ slots }) => slots.length > 0);
      if (states.length === 0) continue;
      if (plan === undefined || groupOf(plan) !== group) lacking.add(`no table ${source.id} here`);
      else timestamps.transact(() => mergeInto(into, plan, states, timestamps, lacking));
    }
  }
  for (const { id, census } of group === "schema" ? [] : from.censuses.all) {
    const origin = from.origins.get(id);
    if (from.region.has(origin.actor) !== (group === "regional") || !isCopied(origin)) continue;
    if (census.isSpent(origin, from.purges.purged.stable)) continue;
    timestamps.transact(() =>
      into.censuses.add(timestamps.origin(origin), from.censuses.partsOf(id)),
    );
  }
  timestamps.close();
  return [...lacking];
}

function mergeInto(
  engine: Engine,
  plan: TablePlan,
  states: readonly { readonly row: Row; readonly slots: readonly SlotState[] }[],
  timestamps: CopiedTimestamps,
  lacking: Set<string>,
): void {
  const batch = new RowBatch(engine, plan);
  engine.capture?.silence(plan);
  batch.load(
    states.map(({ row }) => row.key),
    states.map(({ row }) => row.keyText),
  );
  // The timestamps of `slotsWrittenBy` are the origins themselves.
  const originOf = (timestamp: Timestamp): Origin => timestamps.origin(timestamp as LogOrigin);
  const find = (text: string, key: readonly Value[]): Row => batch.row(key, text);
  for (const { row, slots } of states) {
    if (slots.some(({ inserter }) => inserter !== undefined)) engine.beginNames();
    const changed = mergeSlots(plan.rules, keyBytes(row.keyText), slots, find, originOf, plan.sum);
    if (changed === true) batch.changed(row.key, row.keyText);
    else if (changed === null) lacking.add(whyUnfit(plan, slots));
  }
  batch.flush(engine.retries);
}

function whyUnfit({ id, rules }: TablePlan, slots: readonly SlotState[]): string {
  const unknown = slots
    .flatMap(({ cells }) => cells)
    .find(({ column }) => rules.position(column) === undefined && !rules.gone.has(column));
  return unknown === undefined
    ? `a column of table ${id} has another type or merge policy here`
    : `no column ${unknown.column} in table ${id} here`;
}

/** Batches of a table's rows. Where clocks are stored by rowid, only that order lets the copy have the same spans. */
function* inStoredOrder(engine: Engine, plan: TablePlan): Generator<readonly Row[]> {
  if (plan.rowids === null) return yield* allRows(engine, plan, true);
  const select = engine.db
    .prepare<[bigint], [bigint, ...unknown[]]>(
      `SELECT ${rowidName}, ${plan.keyNames.join(", ")} FROM ${plan.table} WHERE ${rowidName} >= ? ORDER BY 1 LIMIT ${engine.thresholds.scanRows + 1}`,
    )
    .raw()
    .safeIntegers();
  for (let next: bigint | undefined = -(2n ** 63n); next !== undefined; ) {
    const found = select.all(next);
    next = found.splice(engine.thresholds.scanRows)[0]?.[0];
    const keys = found.map(([, ...key]) => key.map(fromSqlExact));
    const texts = keys.map((key) => encodeKeyText(key));
    const batch = new RowBatch(engine, plan);
    batch.load(keys, texts);
    yield keys.map((key, i) => batch.row(key, texts[i] as string));
    engine.origins.trim();
  }
  if (plan.dead === 0) return;
  for (const rows of allRows(engine, plan, false)) yield rows.filter(({ alive }) => !alive);
}

/** Gives each stripped version one log row in the copy. There may be millions, so their log ids are kept in a table. */
class CopiedTimestamps {
  readonly #engine: Engine;
  readonly #wallMs: number;
  /** The origins of the current transaction, by the log ids of the source. */
  readonly #used = new Map<number, LogOrigin>();

  constructor(engine: Engine, wallMs: number) {
    this.#engine = engine;
    this.#wallMs = wallMs;
    this.close();
    engine.db.exec("CREATE TEMP TABLE patina_copied (theirs INTEGER PRIMARY KEY, ours INTEGER)");
  }

  /** Call within `transact`. */
  origin({ id: theirs, actor, hlc, version }: LogOrigin): LogOrigin {
    const used = this.#used.get(theirs);
    if (used !== undefined) return used;
    const { origins, statements } = this.#engine;
    const id = statements.pluck("SELECT ours FROM patina_copied WHERE theirs = ?").get(theirs);
    const origin =
      typeof id === "number"
        ? origins.get(id)
        : origins.add(this.#engine.nextId(), actor, hlc, version);
    this.#engine.observe(this.#wallMs, hlc);
    this.#used.set(theirs, origin);
    return origin;
  }

  transact(work: () => void): void {
    const engine = this.#engine;
    const { lastId } = engine;
    engine.inTransaction(() => {
      work();
      const live = livePieces(engine.settle().live);
      const note = engine.statements.get("INSERT INTO patina_copied VALUES (?, ?)");
      for (const [theirs, origin] of this.#used) {
        const pieces = live.get(origin.id) ?? 0;
        if (origin.id <= lastId || pieces === 0) continue;
        engine.log.appendTimestamp(origin, engine.actors.findOrAdd(origin.actor), pieces);
        note.run(theirs, origin.id);
      }
      engine.indexes.mend();
      engine.flush();
    });
    this.#used.clear();
  }

  close(): void {
    this.#engine.db.exec("DROP TABLE IF EXISTS temp.patina_copied");
  }
}
