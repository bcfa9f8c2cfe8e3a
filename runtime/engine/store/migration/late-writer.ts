/** Turns writes that arrived for a table after it was recreated (`former-table.ts`) into copies for its successor. */
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import { type ColumnSchema, idOf } from "../../../../core/crdt/schema.ts";
import { valuesEqual } from "../../../../core/crdt/value.ts";
import { endOf } from "../../../../core/crdt/generation.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { generationsOf } from "../../../../core/crdt/slots.ts";
import type { Generation, RowChange } from "../../../../core/wire/changes.ts";
import type { Engine } from "../database/engine.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import {
  changeOf,
  intoGenerations,
  keyOf,
  newGeneration,
  readRows,
  storedIn,
  type Values,
  valuesOf,
} from "./copy-writer.ts";

/** The table that now holds the rows of a former table. */
export interface Target {
  readonly plan: TablePlan;
  /** Maps former column ids to current ones. If only columns were rebuilt, it has just those and the key. */
  readonly columns: ReadonlyMap<string, string>;
  /** The current ids of the former key columns. */
  readonly formerKey: readonly string[];
  /** The ids of the tables that have taken its place since, in order. */
  readonly successors: readonly string[];
  /** Whether another node made the same change concurrently and copied its own rows there. */
  readonly isShared: boolean;
}

/** A former table's row before and after the late writes, keyed by the target's column ids. Null means that the row is absent. */
export interface LateChange {
  readonly before: Values | null;
  readonly after: Values | null;
  /** Whether the row was deleted and inserted again. */
  readonly isReborn: boolean;
  /** Whether `before` has been copied, so that the target lacks it only if it was deleted. */
  readonly wasCopied: boolean;
}

/** The state of one key in the target table. */
interface TargetKey {
  /** The generations that take the values. If there are none, the values begin a new one. */
  generations: readonly Row[];
  /** The tombstones to write. */
  readonly ended: Generation[];
  /** Whether the key had a generation or a tombstone. */
  readonly isUsed: boolean;
  /** The row's values, including the changes applied so far; null if no live row has this key. */
  values: Values | null;
  /** The values to write under this key; null if there are none. */
  written: Values | null;
}

export class LateWriter {
  readonly #engine: Engine;
  readonly #target: Target;
  readonly #keys = new Map<string, TargetKey>();

  constructor(engine: Engine, target: Target) {
    this.#engine = engine;
    this.#target = target;
  }

  /** Applies the changes in memory; `changes` has the result. @returns those whose new key is taken by another row or is missing */
  writeAll<T extends LateChange>(changes: readonly T[]): readonly T[] {
    const left = changes.filter((change) => !this.#write(change));
    // Retries, because another change may have freed a key.
    return left.length === changes.length ? left : this.writeAll(left);
  }

  get changes(): RowChange[] {
    const { schema } = this.#target.plan;
    return [...this.#keys.values()].flatMap(({ written, values, ended, generations }) => {
      if (written === null) return [];
      const ends = ended.flatMap((generation) => changeOf(schema, written, generation) ?? []);
      const copy = values === null ? null : changeOf(schema, written, newGeneration);
      return ends.concat(
        generations.length > 0 ? intoGenerations(copy, generations) : (copy ?? []),
      );
    });
  }

  /** Applies one late change: a delete, an update, or a move to another key. @returns false if the new key is taken or missing */
  #write({ before, after, isReborn, wasCopied }: LateChange): boolean {
    const { successors, isShared } = this.#target;
    const to = after === null ? null : this.#keyOf(after);
    if (successors.length === 0) {
      // Only columns were rebuilt: inserts and deletes of the row replicate as usual.
      if (after !== null && to?.values != null) this.#set(to, after);
      return true;
    }
    const had = before === null ? null : this.#keyOf(before);
    const from = before !== null && had !== null && this.#holds(had, before) ? had : null;
    if (after === null) {
      if (from !== null) this.#delete(from);
      return true;
    }
    // The row was deleted since. Its tombstone may have been purged, so nothing depends on that.
    if (had !== null && wasCopied && from === null && !isReborn) return true;
    if (to === null || (to.values !== null && !this.#holds(to, after))) return false;
    const values = new Map(after);
    if (from !== null && (from !== to || (isReborn && !isShared))) {
      // Values written since then move with the row.
      for (const [id, value] of isReborn ? [] : (from.values ?? [])) {
        if (valuesEqual(before?.get(id) ?? null, after.get(id) ?? null)) values.set(id, value);
      }
      this.#delete(from);
    }
    const isDeletedSince = isShared && to.values === null && to.isUsed && to.written === null;
    if (!isDeletedSince) this.#set(to, values);
    return true;
  }

  /** Sets the values to write. A copy loses to any later client write, so it is safe to write all of them. */
  #set(key: TargetKey, values: Values): void {
    key.values = key.written = values;
  }

  #delete(key: TargetKey): void {
    key.ended.push(...key.generations.map((generation) => endOf(generation)));
    key.generations = [];
    key.written = key.values;
    key.values = null;
  }

  /** Whether the key holds this row, judging by the former key. */
  #holds({ values: there }: TargetKey, values: Values): boolean {
    const { plan, formerKey } = this.#target;
    if (there === null) return false;
    return formerKey.every((id) => {
      const column = plan.schema.columns.find((one) => idOf(one) === id) as ColumnSchema;
      const [a, b] = [there, values].map((row) => storedIn(column, row.get(id) ?? null));
      return valuesEqual(a ?? null, b ?? null);
    });
  }

  #keyOf(values: Values): TargetKey | null {
    const { plan } = this.#target;
    const key = keyOf(plan.schema, values);
    if (key === null) return null;
    const text = encodeKeyText(key);
    if (!this.#keys.has(text)) {
      for (const row of readRows(this.#engine, plan, [key])) {
        const now = row.alive ? valuesOf(plan.rules, row) : null;
        this.#keys.set(text, {
          generations: generationsOf(row),
          ended: [],
          isUsed: row.causalLength > 0,
          values: now,
          written: null,
        });
      }
    }
    return this.#keys.get(text) ?? null;
  }
}
