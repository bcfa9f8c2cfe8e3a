/**
 * The leader copies committed keys into a replicated table, and rewrites whatever differs there. One reserved key
 * tells the fleet of the group.
 */
import type { AgreementEffect } from "./messages.ts";
import { type Entry, entryBytes, type Group, isAgreed, isNewerGroup } from "./state.ts";

/** Consul's API drops a leading slash, so no client's key has this name. */
export const groupKey = "/patina/agreement";

const batchBytes = 256 * 1024;

export type MirrorEvent = Extract<AgreementEffect, { type: "committed" | "deposed" }>;
export type MirrorRow = Pick<Entry, "value" | "flags">;

/** The table at the leader's node. */
export interface MirrorTable {
  readonly group: Group | null;
  keys(): Iterable<string>;
  get(key: string): MirrorRow | undefined;
}

export interface MirrorBatch {
  /** Null if the reserved key is right. */
  readonly group: Group | null;
  /** Undefined deletes the row. */
  readonly rows: ReadonlyMap<string, MirrorRow | undefined>;
  /** The keys among them that somebody else has written. */
  readonly repaired: readonly string[];
}

/** Reads the reserved key's JSON. Nodes of older releases let clients write anything there, which gives null. */
export function parseGroup(text: string): Group | null {
  try {
    const group = JSON.parse(text) as Group;
    const { id, version, longestTtlMs, voters, wanted, prefixes } = group;
    const names = [...voters, ...wanted].flatMap((voter) => [voter.id, voter.address]);
    const isValid =
      [voters, wanted, prefixes].every(Array.isArray) &&
      [id, version, longestTtlMs].every((n) => Number.isSafeInteger(n) && n >= 0) &&
      [...names, ...prefixes].every((name) => typeof name === "string" && name !== "");
    return isValid ? group : null;
  } catch {
    return null;
  }
}

export class Mirror {
  readonly #table: MirrorTable;
  /** Null unless this node leads. */
  #group: Group | null = null;
  readonly #entries = new Map<string, MirrorRow>();
  /** Keys that may differ, oldest first, and on which side they changed. */
  readonly #stale = new Map<string, "state" | "table">();

  constructor(table: MirrorTable) {
    this.#table = table;
  }

  get backlog(): number {
    return this.#stale.size;
  }

  handle(event: MirrorEvent): void {
    if (event.type === "deposed" || event.isWhole) {
      this.#group = null;
      this.#entries.clear();
      this.#stale.clear();
    }
    if (event.type === "deposed") return;
    for (const { table, name, value } of event.changes) {
      if (table === "group") {
        this.#group = value;
        for (const key of this.#table.keys()) if (this.#owns(key)) this.#stale.set(key, "state");
      } else if (table === "key") {
        if (value === null) this.#entries.delete(name);
        else this.#entries.set(name, value);
        // Keys that come and go must not pile up while the table cannot be written.
        if (value === null && this.#table.get(name) === undefined) this.#stale.delete(name);
        else this.#stale.set(name, "state");
      }
    }
  }

  /** Call for every changed row of the table. */
  changed(keys: Iterable<string>): void {
    for (const key of keys)
      if (this.#owns(key) && !this.#stale.has(key)) this.#stale.set(key, "table");
  }

  /** Call when the write of a batch has failed, or shows in the table. Its keys are compared again after all others. */
  ended({ rows }: MirrorBatch): void {
    for (const key of rows.keys())
      if (this.#owns(key) && this.#differs(key)) this.#stale.set(key, "state");
  }

  /** What to write next; null if nothing differs. One batch may be outstanding. */
  next(): MirrorBatch | null {
    const [own, shown] = [this.#group, this.#table.group];
    if (own === null || (shown !== null && isNewerGroup(shown, own))) return null;
    const rows = new Map<string, MirrorRow | undefined>();
    const repaired: string[] = [];
    let bytes = 0;
    for (const [key, side] of this.#stale) {
      if (bytes >= batchBytes) break;
      this.#stale.delete(key);
      if (!this.#owns(key) || !this.#differs(key)) continue;
      rows.set(key, this.#entries.get(key));
      bytes += entryBytes({ ...rows.get(key), key });
      if (side === "table") repaired.push(key);
    }
    const group = isNewerGroup(own, shown) ? own : null;
    return group === null && rows.size === 0 ? null : { group, rows, repaired };
  }

  #owns(key: string): boolean {
    return this.#group !== null && isAgreed(this.#group, key);
  }

  #differs(key: string): boolean {
    const [a, b] = [this.#entries.get(key), this.#table.get(key)];
    if (a === undefined || b === undefined) return a !== b;
    if (a.flags !== b.flags || a.value.length !== b.value.length) return true;
    for (let i = 0; i < a.value.length; i++) if (a.value[i] !== b.value[i]) return true;
    return false;
  }
}
