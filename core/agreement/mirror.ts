/**
 * Maintains the *mirror*: the voters' leader copies committed keys into a replicated table, and rewrites whatever differs there.
 * One reserved key tells all nodes who the voters are, and others say which state the rows represent (`checkpoint.ts`).
 */
import {
  checkpointKey,
  checkpointRow,
  ephemeralKey,
  hashRow,
  type MirrorRow,
  parseCheckpoint,
  reservedPrefix,
} from "./checkpoint.ts";
import type { AgreementEffect } from "./messages.ts";
import { type Group, isAgreed, isNewerGroup, isRelated } from "./state.ts";

const emptyRow: MirrorRow = { value: new Uint8Array(0), flags: "0" };

export const isMirrored = (group: Group, key: string): boolean =>
  isAgreed(group, key) || key.startsWith(reservedPrefix);

export type MirrorEvent = Extract<AgreementEffect, { type: "committed" | "deposed" }>;

/** The table at one node. */
export interface MirrorTable {
  readonly group: Group | null;
  keys(): Iterable<string>;
  get(key: string): MirrorRow | undefined;
}

export interface MirrorBatch {
  /** The group to publish in the reserved key; null if that key is up to date. */
  readonly group: Group | null;
  /** Undefined deletes the row. */
  readonly rows: ReadonlyMap<string, MirrorRow | undefined>;
  /** The keys in `rows` that are rewritten because somebody else has changed them in the table. */
  readonly repaired: readonly string[];
}

/** The reserved key's JSON. `claimed` lists prefixes that are being added but are not agreed yet. They are in `prefixes` too. */
type Published = Group & { readonly claimed?: readonly string[] };

export const claimsOf = (text: string): readonly string[] =>
  (parseGroup(text) && (JSON.parse(text) as Published).claimed) ?? [];

export function withClaim(text: string, prefix: string): string {
  const { prefixes, claimed = [], ...rest } = JSON.parse(text) as Published;
  if (prefixes.includes(prefix)) return text;
  return JSON.stringify({
    ...rest,
    prefixes: [...prefixes, prefix],
    claimed: [...claimed, prefix],
  });
}

/** Null if it is malformed: the key may be stored from a release that did not reserve it. */
export function parseGroup(text: string): Group | null {
  try {
    const { claimed = [], ...group } = JSON.parse(text) as Published;
    const { id, origin = 0, version, longestTtlMs, voters, wanted, prefixes } = group;
    const names = [...voters, ...wanted].flatMap((voter) => [voter.id, voter.address]);
    const isValid =
      [voters, wanted, prefixes, claimed].every(Array.isArray) &&
      [id, origin, version, longestTtlMs].every((n) => Number.isSafeInteger(n) && n >= 0) &&
      [...names, ...prefixes].every((name) => typeof name === "string" && name !== "");
    return isValid
      ? { ...group, prefixes: prefixes.filter((one) => !claimed.includes(one)) }
      : null;
  } catch {
    return null;
  }
}

export class Mirror {
  readonly #table: MirrorTable;
  /** Null unless this node leads. */
  #group: Group | null = null;
  #term = 0;
  readonly #entries = new Map<string, MirrorRow & { readonly hash: bigint }>();
  #digest = 0n;
  /** The sessions whose keys end with them. */
  readonly #deleters = new Set<string>();
  /** Keys that may differ, oldest first, and on which side they changed. */
  readonly #stale = new Map<string, "state" | "table">();

  constructor(table: MirrorTable) {
    this.#table = table;
  }

  get backlog(): number {
    return this.#stale.size;
  }

  /** Takes the leader's committed changes, and marks their keys for writing. A deposed leader discards everything. */
  handle(event: MirrorEvent): void {
    if (event.type === "deposed" || event.isWhole) {
      this.#group = null;
      this.#entries.clear();
      this.#stale.clear();
      this.#deleters.clear();
      this.#digest = 0n;
    }
    if (event.type === "deposed") return;
    const { changes, stamp } = event;
    this.#term = stamp.term;
    // A whole state lists keys before their sessions.
    for (const { table, name, value } of changes)
      if (table === "session" && value?.deletesKeys === true) this.#deleters.add(name);
    for (const { table, name, value } of changes) {
      if (table === "group") {
        this.#group = value;
        for (const key of this.#table.keys()) if (this.#owns(key)) this.#stale.set(key, "state");
      } else if (table === "key") {
        this.#set(name, value);
        this.#set(ephemeralKey(name), this.#deleters.has(value?.session ?? "") ? emptyRow : null);
      } else if (table === "session" && value === null) this.#deleters.delete(name);
    }
    if (this.#group !== null && changes.some(({ table }) => table === "key" || table === "group"))
      this.#set(
        checkpointKey,
        checkpointRow({ group: this.#group.id, ...stamp, digest: String(this.#digest) }),
      );
  }

  #set(key: string, row: MirrorRow | null): void {
    const hash = row === null || key === checkpointKey ? 0n : hashRow(key, row);
    this.#digest ^= hash ^ (this.#entries.get(key)?.hash ?? 0n);
    if (row === null) this.#entries.delete(key);
    else this.#entries.set(key, { value: row.value, flags: row.flags, hash });
    // Keys that come and go must not pile up while the table cannot be written.
    if (row === null && this.#table.get(key) === undefined) this.#stale.delete(key);
    else this.#stale.set(key, "state");
  }

  /** The keys to pass to `changed` when any row may have changed, or been deleted. */
  *allKeys(): Generator<string> {
    yield* this.#table.keys();
    yield* this.#entries.keys();
  }

  /** Call for every changed row of the table. */
  changed(keys: Iterable<string>): void {
    for (const key of keys)
      if (this.#owns(key) && !this.#stale.has(key)) this.#stale.set(key, "table");
  }

  /** Call when the write of a batch has failed, or shows in the table. Its keys are compared again. */
  ended({ rows }: MirrorBatch): void {
    for (const key of rows.keys())
      if (this.#owns(key) && this.#differs(key)) this.#stale.set(key, "state");
  }

  /** All that differs, to be written in one transaction; null if nothing does. One batch may be outstanding. */
  next(): MirrorBatch | null {
    const [own, shown] = [this.#group, this.#table.group];
    if (own === null || this.#mustYield(own)) return null;
    const rows = new Map<string, MirrorRow | undefined>();
    const repaired: string[] = [];
    for (const [key, side] of this.#stale) {
      this.#stale.delete(key);
      if (!this.#owns(key) || !this.#differs(key)) continue;
      rows.set(key, this.#entries.get(key));
      if (side === "table" && isAgreed(own, key)) repaired.push(key);
    }
    const group = isNewerGroup(own, shown) || !isRelated(own, shown ?? own) ? own : null;
    return group === null && rows.size === 0 ? null : { group, rows, repaired };
  }

  /** Two leaders must not undo each other's writes for ever. Of unrelated groups, the one that began first writes. */
  #mustYield(own: Group): boolean {
    const shown = this.#table.group ?? own;
    if (!isRelated(own, shown)) return (shown.origin ?? shown.id) < (own.origin ?? own.id);
    const checkpoint = parseCheckpoint(this.#table.get(checkpointKey));
    return (
      isNewerGroup(shown, own) || (checkpoint?.group === own.id && checkpoint.term > this.#term)
    );
  }

  #owns(key: string): boolean {
    return this.#group !== null && isMirrored(this.#group, key);
  }

  #differs(key: string): boolean {
    const [a, b] = [this.#entries.get(key), this.#table.get(key)];
    if (a === undefined || b === undefined) return a !== b;
    if (a.flags !== b.flags || a.value.length !== b.value.length) return true;
    for (let i = 0; i < a.value.length; i++) if (a.value[i] !== b.value[i]) return true;
    return false;
  }
}
