/**
 * The tombstones that a memory store has purged. Only the simulator needs this: it builds disk images, and the store
 * left by a power loss, by merging all versions again, and that must not bring deleted rows back.
 */
import type { ActorId } from "../../core/base/ids.ts";
import type { PreparedChange } from "../../core/crdt/merge.ts";
import type { TableSchema } from "../../core/crdt/schema.ts";
import type { VersionSet } from "../../core/sync/version-set.ts";
import type { Generation } from "../../core/wire/changes.ts";

interface Era {
  /**
   * The versions held when the era (the time since a purge) began. A later version's change to a purged row belongs to a
   * re-inserted row.
   */
  readonly before: VersionSet;
  /** By row, the causal length of the purged tombstone in the common slot (which holds generations that name no inserter). */
  readonly rows: Map<string, number>;
}

export class PurgedRows {
  readonly #eras: Era[] = [];
  /** By row and inserter, the causal length up to which its inserts are deleted. No era is needed, as these are never reused. */
  readonly #named = new Map<string, number>();
  #coversShared = false;
  #coversRegion = false;

  /** Call when a purge starts a new era. @param before the versions held now @param coversRegion whether it purges regional rows */
  begin(before: VersionSet, coversRegion: boolean): void {
    this.#coversShared = true;
    this.#coversRegion = coversRegion;
    this.#eras.push({ before, rows: new Map() });
  }

  /** Whether tombstones of this table may have been purged. */
  covers({ regional }: TableSchema): boolean {
    return regional === true ? this.#coversRegion : this.#coversShared;
  }

  /** Call when these tables are emptied. */
  drop(tables: ReadonlySet<string>): void {
    for (const rows of [this.#named, ...this.#eras.map((era) => era.rows)]) {
      for (const row of rows.keys()) if (tables.has(tableOf(row))) rows.delete(row);
    }
  }

  /** Call when these tables were copied from another store. */
  take(other: PurgedRows, tables: ReadonlySet<string>): void {
    const eras = other.#eras.map(({ before, rows }) => {
      return { before, rows: new Map([...rows].filter(([row]) => tables.has(tableOf(row)))) };
    });
    this.#eras.unshift(...eras);
    for (const [slot, length] of other.#named)
      if (tables.has(tableOf(slot))) this.#end(slot, length);
  }

  /** Records that a tombstone, or a generation (a row from its insert to its delete), was dropped. */
  add(table: string, keyText: string, { inserter, causalLength }: Generation): void {
    if (inserter === undefined) this.#eras.at(-1)?.rows.set(rowOf(table, keyText), causalLength);
    else this.#end(rowOf(table, keyText) + inserter, causalLength);
  }

  #end(slot: string, causalLength: number): void {
    this.#named.set(slot, Math.max(causalLength, this.#named.get(slot) ?? 0));
  }

  /** Whether this version changed a row before its tombstone was purged. */
  has(actor: ActorId, version: number, change: PreparedChange): boolean {
    if (this.#eras.length + this.#named.size === 0) return false;
    const row = rowOf(change.rules.id, change.keyText);
    if (change.inserter !== undefined)
      return change.causalLength <= (this.#named.get(row + change.inserter) ?? 0);
    return this.#eras.some(({ before, rows }) => {
      const length = rows.get(row);
      if (length === undefined || change.causalLength > length) return false;
      return before.has(actor, version);
    });
  }

  clone(): PurgedRows {
    const copy = new PurgedRows();
    for (const [slot, length] of this.#named) copy.#named.set(slot, length);
    copy.#coversShared = this.#coversShared;
    copy.#coversRegion = this.#coversRegion;
    for (const { before, rows } of this.#eras) copy.#eras.push({ before, rows: new Map(rows) });
    return copy;
  }
}

function rowOf(table: string, keyText: string): string {
  return `${table}\0${keyText}`;
}

function tableOf(row: string): string {
  return row.slice(0, row.indexOf("\0"));
}
