/** What the voters agree on: keys, sessions, lock delays and the group itself, as rows. */
import { countBefore } from "../base/bisect.ts";
import type { Address } from "../base/ids.ts";
import { utf8Length } from "../base/utf8.ts";
import { compareText } from "../crdt/value-order.ts";
import { limits } from "./config.ts";

export interface VoterName {
  /** Drawn when the voter's file is created, so a node that lost its file is another voter (AG07). */
  readonly id: string;
  readonly address: Address;
}

export interface Group {
  /** The group's first Raft index. A recovery founds a group with the same origin and a higher id, which supersedes this one. */
  readonly id: number;
  /** The id of the group that `init` started, from which this one descends. Absent if the group was stored by a release that kept none. */
  readonly origin?: number;
  /** The index of its last change. */
  readonly version: number;
  readonly voters: readonly VoterName[];
  /** What `voters` is to become, one change at a time. The entries that are not in `voters` yet are Raft's learners. */
  readonly wanted: readonly VoterName[];
  readonly prefixes: readonly string[];
  /** The longest TTL that any session has had: a recovery must outwait it. */
  readonly longestTtlMs: number;
}

export interface Entry {
  readonly key: string;
  readonly value: Uint8Array;
  /** An unsigned integer of 64 bits, in decimal. */
  readonly flags: string;
  readonly createIndex: number;
  readonly modifyIndex: number;
  /** How often the key was acquired. */
  readonly lockIndex: number;
  /** The holder, or "". */
  readonly session: string;
  /** The fencing token: the index at which the key was last acquired, or 0. */
  readonly token: number;
}

export interface Session {
  readonly id: string;
  readonly node: string;
  /** The session ends at twice this time after its last renewal; never if 0. */
  readonly ttlMs: number;
  readonly lockDelayMs: number;
  /** Whether its keys are deleted when it ends, rather than released. */
  readonly deletesKeys: boolean;
  /** Whatever else the front end keeps with it. */
  readonly details: string;
  readonly createIndex: number;
}

/** A row's new value; null deletes it. A `delay` is the time for which a key may not be acquired. */
export type Change =
  | { readonly table: "key"; readonly name: string; readonly value: Entry | null }
  | { readonly table: "session"; readonly name: string; readonly value: Session | null }
  | { readonly table: "delay"; readonly name: string; readonly value: number | null }
  | { readonly table: "group"; readonly name: string; readonly value: Group | null };

/** The name of a delay that applies to all keys. */
export const allKeys = "";

/** Raft's last term and index. It identifies a state within a group: one leader wrote it, once. */
export interface Position {
  readonly term: number;
  readonly index: number;
}

export const noPosition: Position = { term: 0, index: 0 };

export const comparePositions = (a: Position, b: Position): number =>
  a.term - b.term || a.index - b.index;

/** Identifies a state across recoveries. */
export interface GroupPosition extends Position {
  readonly group: number;
}

export const compareGroupPositions = (a: GroupPosition, b: GroupPosition): number =>
  a.group - b.group || comparePositions(a, b);

export const hasVoter = (voters: readonly VoterName[], id: string): boolean =>
  voters.some((voter) => voter.id === id);

export const isMajority = (voters: readonly VoterName[], has: (id: string) => boolean): boolean =>
  2 * voters.filter(({ id }) => has(id)).length > voters.length;

/** How many more voters may fail. */
export const spareVoters = ({ voters }: Group, healthy: readonly string[]): number =>
  Math.max(0, voters.filter(({ id }) => healthy.includes(id)).length - (voters.length >> 1) - 1);

export const isAgreed = ({ prefixes }: Group, key: string): boolean =>
  prefixes.some((prefix) => key.startsWith(prefix));

/** False if the two are known to come from different runs of `init` (AG25). A group with id 0 is a placeholder, related to all. */
export function isRelated(a: Group, b: Group): boolean {
  const [older, { origin }] = a.id < b.id ? [a, b] : [b, a];
  if (origin === undefined || older.id === 0) return true;
  return older.origin === undefined ? origin <= older.id : origin === older.origin;
}

export const isNewerGroup = (group: Group, than: Group | null): boolean =>
  than === null ||
  (isRelated(group, than) && (group.id - than.id || group.version - than.version) > 0);

export const entryBytes = ({ key, value }: { key: string; value?: Uint8Array }): number =>
  limits.rowBytes + utf8Length(key) + (value?.length ?? 0);

export function changeBytes({ table, name, value }: Change): number {
  // A held key reserves the room for its lock delay, because the end of a session cannot be refused.
  if (table === "key" && value !== null)
    return entryBytes(value) + (value.session === "" ? 0 : entryBytes({ key: name }));
  const text = table === "session" && value !== null ? name + value.node + value.details : name;
  return limits.rowBytes + utf8Length(text);
}

export const sum = <T>(items: readonly T[], size: (item: T) => number): number =>
  items.reduce((total, item) => total + size(item), 0);

export class State {
  readonly tables = {
    group: new Map<string, Group>(),
    key: new Map<string, Entry>(),
    session: new Map<string, Session>(),
    delay: new Map<string, number>(),
  };
  bytes = 0;
  /** The keys in the order of their bytes when a prefix was last read, and those that have come or gone since. */
  #sorted: string[] = [];
  readonly #moved = new Set<string>();
  /** The keys of each session that holds any. */
  readonly #held = new Map<string, Set<string>>();

  constructor(rows: readonly Change[]) {
    for (const row of rows) this.apply(row);
  }

  get group(): Group | null {
    return this.tables.group.get("") ?? null;
  }

  rows(): Change[] {
    return Object.entries(this.tables).flatMap(([table, rows]) =>
      [...rows].map(([name, value]) => ({ table, name, value }) as Change),
    );
  }

  /** @returns the change that undoes this one */
  apply(change: Change): Change {
    const { table, name, value } = change;
    const rows: Map<string, unknown> = this.tables[table];
    const undo = { table, name, value: rows.get(name) ?? null } as Change;
    if (table === "key") this.#index(name, undo.value as Entry | null, value);
    if (undo.value !== null) this.bytes -= changeBytes(undo);
    if (value === null) rows.delete(name);
    else {
      rows.set(name, value);
      this.bytes += changeBytes(change);
    }
    return undo;
  }

  under(prefix: string): Entry[] {
    if (this.#moved.size > 0) this.#sort();
    const entries: Entry[] = [];
    for (let i = place(this.#sorted, prefix); ; i++) {
      const key = this.#sorted[i];
      if (key === undefined || !key.startsWith(prefix)) return entries;
      entries.push(this.tables.key.get(key) as Entry);
    }
  }

  heldBy(session: string): Entry[] {
    return [...(this.#held.get(session) ?? [])].map((key) => this.tables.key.get(key) as Entry);
  }

  #sort(): void {
    const [sorted, moved, keys] = [this.#sorted, this.#moved, this.tables.key];
    // Each splice shifts the rest of the list.
    if (moved.size > 256)
      this.#sorted = [...sorted, ...moved].filter((key) => keys.has(key)).toSorted(compareText);
    else
      for (const key of moved) {
        if (keys.has(key)) sorted.splice(place(sorted, key), 0, key);
        else sorted.splice(place(sorted, key), 1);
      }
    moved.clear();
  }

  #index(key: string, before: Entry | null, after: Entry | null): void {
    if ((before === null) !== (after === null) && !this.#moved.delete(key)) this.#moved.add(key);
    const [from, to] = [before?.session ?? "", after?.session ?? ""];
    const keys = this.#held.get(from);
    if (keys?.delete(key) && keys.size === 0) this.#held.delete(from);
    if (to !== "") this.#held.set(to, (this.#held.get(to) ?? new Set<string>()).add(key));
  }
}

/** The position of the first key that is not below `key`. */
function place(sorted: readonly string[], key: string): number {
  return countBefore(sorted, (other) => compareText(other, key) < 0);
}

export function isSameSet(a: readonly VoterName[], b: readonly VoterName[]): boolean {
  return a.length === b.length && a.every(({ id }) => hasVoter(b, id));
}
