/** Repairs divergence by merging whole rows, with their timestamps, that a peer has sent for a range of keys. */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { formatHlc } from "../../../../core/clock/hlc.ts";
import { decodeKey, encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import { mergeRowState } from "../../../../core/crdt/row-exchange.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowState } from "../../../../core/node/store.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import type { Generation } from "../../../../core/wire/changes.ts";
import { decodeSlots, type Timestamp, timestampsOf } from "../../../../core/wire/row-state.ts";
import { WireError } from "../../../../core/wire/wire-error.ts";
import type { Engine } from "../database/engine.ts";
import { livePieces, type LogOrigin } from "../log/log-origin.ts";
import type { StrippedVersion } from "../log/timestamp-log.ts";
import { RowBatch } from "./row-batch.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** @returns how many rows changed. Invalid states are skipped. */
export function mergeRowStates(
  engine: Engine,
  wallMs: number,
  states: readonly RowState[],
): number {
  return engine.inFlushedTransaction(() => {
    const timestamps = new Timestamps(engine, wallMs, states);
    const sets = loadRows(engine, states);
    let changed = 0;
    for (const state of states) {
      const plan = engine.byId.get(state.table);
      const rows = sets.get(state.table);
      if (plan === undefined || rows === undefined) continue;
      const { purges } = engine;
      const find = (keyText: string, key: readonly Value[]) => rows.row(key, keyText);
      const admits = (row: Row, slot: Generation): boolean => {
        if (!purges.purged.repairs(plan.rules, row, slot, purges.covers(plan.schema))) return false;
        rows.makeWay(row, slot);
        return true;
      };
      const originOf = (timestamp: Timestamp) => timestamps.origin(timestamp);
      if (!tryMerge(() => mergeRowState(plan.rules, state, find, originOf, plan.sum, admits)))
        continue;
      const key = decodeKey(state.key, plan.keyAffinities) as Value[];
      rows.changed(key, encodeKeyText(key));
      changed++;
    }
    for (const rows of sets.values()) {
      rows.flush();
    }
    const { live } = engine.settle();
    timestamps.keep(livePieces(live));
    return changed;
  });
}

/** Runs `merge`. Returns false if the row state is invalid, which is detected before anything changes. */
function tryMerge(merge: () => boolean): boolean {
  try {
    return merge();
  } catch (error) {
    if (error instanceof WireError) return false;
    throw error;
  }
}

function loadRows(engine: Engine, states: readonly RowState[]): Map<string, RowBatch> {
  const keys = new Map<TablePlan, Value[][]>();
  for (const { table, key: bytes } of states) {
    const plan = engine.byId.get(table);
    const key = plan === undefined ? null : decodeKey(bytes, plan.keyAffinities);
    // An invalid key is refused later, when its state is merged.
    if (plan === undefined || key === null) continue;
    getOrAdd(keys, plan, () => []).push(key);
  }
  const sets = new Map<string, RowBatch>();
  for (const [plan, list] of keys) {
    const rows = new RowBatch(engine, plan);
    rows.load(
      list,
      list.map((key) => encodeKeyText(key)),
    );
    sets.set(plan.id, rows);
  }
  return sets;
}

/** Finds versions in the log by their timestamps. */
class Timestamps {
  readonly #engine: Engine;
  readonly #wallMs: number;
  readonly #ids = new Map<string, number>();
  readonly #found = new Map<string, LogOrigin>();
  readonly #made: LogOrigin[] = [];

  /** Looks up all timestamps in a single pass over the log. */
  constructor(engine: Engine, wallMs: number, states: readonly RowState[]) {
    this.#engine = engine;
    this.#wallMs = wallMs;
    const wanted = new Set<string>();
    for (const state of states) {
      tryMerge(() => {
        for (const timestamp of decodeSlots(state).flatMap(timestampsOf))
          wanted.add(nameOf(timestamp));
        return true;
      });
    }
    const rows = engine.db.prepare<[], Omit<StrippedVersion, "version">>(
      "SELECT id, actor, ms, counter FROM patina_log WHERE live IS NOT NULL",
    );
    for (const versions of [rows.all(), engine.packs.all(), engine.timestamps.all()]) {
      for (const { id, actor, ms, counter } of versions) {
        const name = nameOf({ actor: engine.actors.idOf(actor), hlc: { ms, counter } });
        if (wanted.has(name)) this.#ids.set(name, id);
      }
    }
  }

  /** The local version with this timestamp, or a new timestamp-only origin if its content is gone. */
  origin(timestamp: Timestamp): Origin {
    const name = nameOf(timestamp);
    const known = this.#found.get(name);
    if (known !== undefined) return known;
    const engine = this.#engine;
    engine.observe(this.#wallMs, timestamp.hlc);
    const id = this.#ids.get(name);
    const origin =
      id === undefined
        ? engine.origins.add(engine.nextId(), timestamp.actor, timestamp.hlc, 0)
        : engine.origins.get(id);
    if (id === undefined) this.#made.push(origin);
    this.#found.set(name, origin);
    return origin;
  }

  /** Logs the timestamp-only origins that some row state refers to. */
  keep(live: ReadonlyMap<number, number>): void {
    for (const origin of this.#made) {
      const pieces = live.get(origin.id) ?? 0;
      if (pieces === 0) continue;
      this.#engine.log.appendTimestamp(origin, this.#engine.actors.findOrAdd(origin.actor), pieces);
    }
  }
}

function nameOf({ actor, hlc }: Timestamp): string {
  return actor + formatHlc(hlc);
}
