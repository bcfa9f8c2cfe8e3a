/** Turns what late writes changed in a former table (`former-table.ts`) into copies for the table that took its place. */
import { encodeKeyText } from "../../../core/crdt/key.ts";
import { type ColumnSchema, idOf } from "../../../core/crdt/schema.ts";
import { valuesEqual } from "../../../core/crdt/value.ts";
import type { RowChange } from "../../../core/wire/changes.ts";
import type { Engine } from "../engine/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { changeOf, keyOf, readRows, storedIn, type Values, valuesOf } from "./copy-writer.ts";

/** Where the rows of a former table are by now. */
export interface Target {
  readonly plan: TablePlan;
  /** Ids of its columns by those of the former ones. Of a table that stayed: only those that began anew, and the key. */
  readonly columns: ReadonlyMap<string, string>;
  /** Those of its columns that were the key. */
  readonly formerKey: readonly string[];
  /** How often the table itself has begun anew since. */
  readonly times: number;
  /** Another node has made the same change at the same time, and has copied its own rows there. */
  readonly isShared: boolean;
}

/** A row of the former table before and after late writes, by the target's columns; null: it is not alive. */
export interface LateChange {
  readonly before: Values | null;
  readonly after: Values | null;
  /** It was deleted and inserted again. */
  readonly isReborn: boolean;
}

/** A key of the target. */
interface Slot {
  causalLength: number;
  /** Null: no living row has it. */
  values: Values | null;
  /** What is to be written; null: nothing. */
  written: Values | null;
}

export class LateWriter {
  readonly #engine: Engine;
  readonly #target: Target;
  readonly #slots = new Map<string, Slot>();

  constructor(engine: Engine, target: Target) {
    this.#engine = engine;
    this.#target = target;
  }

  /** @returns those that have no place: another row has their key, or they have none */
  writeAll<T extends LateChange>(changes: readonly T[]): readonly T[] {
    const left = changes.filter((change) => !this.#write(change));
    // One of the others may have made room.
    return left.length === changes.length ? left : this.writeAll(left);
  }

  get changes(): RowChange[] {
    return [...this.#slots.values()].flatMap(({ written, causalLength }) => {
      return written === null
        ? []
        : (changeOf(this.#target.plan.schema, written, causalLength) ?? []);
    });
  }

  #write({ before, after, isReborn }: LateChange): boolean {
    const { times, isShared } = this.#target;
    const to = after === null ? null : this.#slotOf(after);
    if (times === 0) {
      // The row itself comes and goes by the versions of its table.
      if (after !== null && to?.values != null) this.#set(to, after);
      return true;
    }
    const had = before === null ? null : this.#slotOf(before);
    const from = before !== null && had !== null && this.#holds(had, before) ? had : null;
    if (after === null) {
      if (from !== null) this.#delete(from);
      return true;
    }
    // Deleted since. But whoever has made the table once more may not have had the row at all.
    if (had !== null && from === null && !isReborn && had.causalLength > 0) return true;
    if (to === null || (to.values !== null && !this.#holds(to, after))) return false;
    const values = new Map(after);
    if (from !== null && (from !== to || (isReborn && !isShared))) {
      // What was written since moves with the row.
      for (const [id, value] of isReborn ? [] : (from.values ?? [])) {
        if (valuesEqual(before?.get(id) ?? null, after.get(id) ?? null)) values.set(id, value);
      }
      this.#delete(from);
    }
    const isDeletedSince =
      isShared && to.values === null && to.causalLength > 0 && to.written === null;
    if (!isDeletedSince) this.#set(to, values);
    return true;
  }

  /** A copy loses against what clients have written since, so all of its values can be written. */
  #set(slot: Slot, values: Values): void {
    if (slot.values === null) slot.causalLength++;
    slot.values = slot.written = values;
  }

  #delete(slot: Slot): void {
    slot.causalLength++;
    slot.written = slot.values;
    slot.values = null;
  }

  /** Whether the row there is this one, as far as its former key tells. */
  #holds({ values: there }: Slot, values: Values): boolean {
    const { plan, formerKey } = this.#target;
    if (there === null) return false;
    return formerKey.every((id) => {
      const column = plan.schema.columns.find((one) => idOf(one) === id) as ColumnSchema;
      const [a, b] = [there, values].map((row) => storedIn(column, row.get(id) ?? null));
      return valuesEqual(a ?? null, b ?? null);
    });
  }

  #slotOf(values: Values): Slot | null {
    const { plan } = this.#target;
    const key = keyOf(plan.schema, values);
    if (key === null) return null;
    const text = encodeKeyText(key);
    if (!this.#slots.has(text)) {
      for (const row of readRows(this.#engine, plan, [key])) {
        const now = row.alive ? valuesOf(plan.rules, row) : null;
        this.#slots.set(text, { causalLength: row.causalLength, values: now, written: null });
      }
    }
    return this.#slots.get(text) ?? null;
  }
}
