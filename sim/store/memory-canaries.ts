/** Decides which versions a memory store holds back for canary tables (`core/schema/canary.ts`). */
import type { Hlc } from "../../core/clock/hlc.ts";
import {
  type Canary,
  canaryKind,
  canaryOf,
  heldBy,
  type HeldTables,
  isHeld,
  orderFor,
  whyHeld,
} from "../../core/schema/canary.ts";
import type { PreparedChange } from "../../core/crdt/merge.ts";
import { schemaTable } from "../../core/schema/schema-rows.ts";
import { isReal } from "../../core/crdt/value.ts";
import type { Op } from "../../core/node/store.ts";
import type { MemoryState } from "./memory-state.ts";

/** Returns why a version with these changes is held back, or null if it is not. */
export type WhyHeld = (changes: readonly PreparedChange[]) => string | null;

export class MemoryCanaries {
  name = "";
  /** The wall clock time last passed to the store. */
  nowMs = 0;
  #held: HeldTables = new Map();

  follow(state: MemoryState, name = this.name): void {
    this.name = name;
    this.#held = heldBy(name, canariesIn(state));
  }

  /** The hold-back test for another actor's version with this timestamp; null if no table is held back. */
  whyHeld(hlc: Hlc): WhyHeld | null {
    const held = this.#held;
    if (held.size === 0) return null;
    return (changes) => {
      const found = changes.find(({ rules }) => isHeld(held, rules.id, hlc, this.nowMs));
      return found === undefined ? null : whyHeld(found.rules.id);
    };
  }

  /** The writes that set a canary's delay (`SimStore.orderCanary`). @param last the latest timestamp that the store knows */
  order(state: MemoryState, first: string, seconds: number, last: Hlc): readonly Op[] {
    const table = [...state.tables.keys()].findLast((name) => name !== schemaTable);
    const id = table === undefined ? undefined : state.tables.get(table)?.rules.id;
    const order = seconds === 0 ? null : { first: [first], after: seconds };
    return id === undefined ? [] : [orderFor(id, order, canariesIn(state), last)];
  }
}

function canariesIn(state: MemoryState): Canary[] {
  const rows = state.tables.has(schemaTable) ? [...state.rows(schemaTable)] : [];
  return rows.flatMap(([kind, , id, name, sql, place = null, gone]) => {
    const isWhole = typeof id === "string" && typeof name === "string" && typeof sql === "string";
    if (kind !== canaryKind || !isWhole || gone !== 0) return [];
    return [canaryOf({ id, name, sql, place: isReal(place) ? place.real : Number(place) })];
  });
}
