/** What a store in memory holds back for canary tables (`core/crdt/canary.ts`). */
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
} from "../../core/crdt/canary.ts";
import type { PreparedChange } from "../../core/crdt/merge.ts";
import { schemaTable } from "../../core/crdt/schema-rows.ts";
import { isReal } from "../../core/crdt/value.ts";
import type { Op } from "../../core/node/store.ts";
import type { MemoryState } from "./memory-state.ts";

/** Why a version with such changes is held back; null: it is not. */
export type WhyHeld = (changes: readonly PreparedChange[]) => string | null;

export class MemoryCanaries {
  /** What the node is called. */
  name = "";
  /** The wall clock, as the store was last told. */
  nowMs = 0;
  #held: HeldTables = new Map();

  follow(state: MemoryState, name = this.name): void {
    this.name = name;
    this.#held = heldBy(name, canariesIn(state));
  }

  /** Of a version with this stamp, of another author; null: nothing is held back. */
  whyHeld(hlc: Hlc): WhyHeld | null {
    const held = this.#held;
    if (held.size === 0) return null;
    return (changes) => {
      const found = changes.find(({ rules }) => isHeld(held, rules.id, hlc, this.nowMs));
      return found === undefined ? null : whyHeld(found.rules.id);
    };
  }

  /** As `SimStore.orderCanary`. @param last stamp that the store knows. */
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
