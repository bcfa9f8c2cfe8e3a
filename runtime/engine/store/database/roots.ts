/**
 * Looks up which versions a store's rows originate from, for a store that is being rebuilt from those versions. The
 * versions also mention deleted rows whose tombstones all members have purged, and those rows must not come back.
 */
import type { Origin } from "../../../../core/crdt/origin.ts";
import { originsOf, Row } from "../../../../core/crdt/row.ts";
import { slotOf } from "../../../../core/crdt/slots.ts";
import type { Generation } from "../../../../core/wire/changes.ts";
import { logIdOf } from "../clocks/clock-text.ts";
import type { TableRules } from "../../../../core/crdt/table-rules.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { type ClockCell, unpackCell } from "../clocks/clock-cell.ts";
import { readClocks, readRowids } from "./clock-table.ts";
import type { Engine } from "./engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";

/** Parallel arrays: each key as values and as text. */
export interface RowKeys {
  readonly keys: (readonly Value[])[];
  readonly texts: string[];
}

export class Roots {
  readonly #engine: Engine;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** Reads the rows' clocks (merge metadata), and returns a test for whether a row still has something that a version wrote. */
  read({ id }: TableRules, { keys, texts }: RowKeys): RowRoots {
    const { byId, statements } = this.#engine;
    const plan = byId.get(id);
    // Changes to a table that the source store does not know are all kept: they wait for that table.
    if (plan === undefined) return () => true;
    const rowKeys = keys.map((key, i) => plan.rowKey(key, texts[i] as string));
    const rowids = plan.rowids === null ? null : readRowids(statements, plan, keys);
    const clocks = readClocks(statements, plan, rowKeys, keys, rowids);
    return (i, generation, version) => {
      const clock = clocks[i] ?? null;
      return (
        clock !== null &&
        this.#originsOf(plan, clock, generation).some((origin) => isSame(origin, version))
      );
    };
  }

  #originsOf(plan: TablePlan, clock: ClockCell, generation: Generation): readonly Origin[] {
    const { origins } = this.#engine;
    // Most rows were written whole by one version.
    if (typeof clock === "number") {
      const origin = origins.get(logIdOf(clock));
      return origins.names.generationOf(clock, origin).inserter === generation.inserter
        ? [origin]
        : [];
    }
    const row = new Row(plan.rules, "", []);
    unpackCell(plan, clock, row, origins);
    const slot = slotOf(row, generation.inserter);
    return slot === undefined ? [] : originsOf(slot);
  }
}

function isSame(a: Origin, b: Origin): boolean {
  return a.version === b.version && a.actor === b.actor;
}

/** Whether any part of row `i`, in the slot of this generation, originates from this version. */
export type RowRoots = (i: number, generation: Generation, version: Origin) => boolean;
