/** Every version committed in a run, with its full content: the reference that nodes are checked against. */
import { getOrAdd } from "../../core/base/get-or-add.ts";
import { assert } from "../../core/base/assert.ts";
import type { ActorId } from "../../core/base/ids.ts";
import type { Hlc } from "../../core/clock/hlc.ts";
import { UnnamedCensus } from "../../core/crdt/unnamed-census.ts";
import type { Value } from "../../core/crdt/value.ts";
import type { Chunk } from "../../core/node/store.ts";
import { tagValue } from "../../core/trace/tagged-value.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import { decodeCensus, isCensus } from "../../core/wire/census.ts";
import { decodeChanges, type RowChange } from "../../core/wire/changes.ts";

export interface VersionRecord {
  readonly actor: ActorId;
  readonly version: number;
  readonly hlc: Hlc;
  readonly chunks: readonly Chunk[];
  readonly rows: readonly RowChange[];
  /** The write history of each entry in `rows`. */
  readonly written: readonly WrittenRow[];
  readonly node: number;
  readonly atUs: number;
}

/** What one version wrote of a row. */
export interface Write {
  readonly version: VersionRecord;
  readonly row: RowChange;
  /** Whether no earlier write of the slot has a larger causal length or a later timestamp. */
  readonly onTop: boolean;
  /** The largest causal length among this write and all earlier ones of the slot. */
  readonly longest: number;
  /** Set if the write is a census's delete (see `#endedBy`): the insert's version, or the other census. It has no effect where that is missing. */
  readonly insert: VersionRecord | undefined;
}

/** A row that was ever written. */
export interface WrittenRow {
  /** The row's table and key, as returned by `rowName`. */
  readonly name: string;
  readonly table: string;
  readonly key: readonly Value[];
  /** The row's slots by inserter; a slot holds the generations that one actor inserted. Unnamed ones are under `undefined`. */
  readonly slots: Map<ActorId | undefined, Slot>;
}

export interface Slot {
  /** In commit order. */
  readonly writes: Write[];
  /** The version with the latest timestamp among them. */
  latest: VersionRecord | null;
}

export class History {
  /** The number of the last purge round that started an era (the period from one purge to the next). */
  era = 0;
  /** All versions, in commit order. */
  readonly all: VersionRecord[] = [];
  /** Each actor's versions, indexed by version number, which begins at 1. */
  readonly #byActor = new Map<ActorId, (VersionRecord | undefined)[]>();
  readonly #rows = new Map<string, WrittenRow>();
  readonly #censuses: VersionRecord[] = [];

  /** Records a version. If its number was used before, records nothing and returns the earlier version. */
  record(node: number, atUs: number, chunks: readonly Chunk[]): VersionRecord | null {
    const first = chunks[0];
    assert(first !== undefined, "a version has a chunk");
    const { actor, version, hlc } = first;
    const versions = getOrAdd(this.#byActor, actor, () => []);
    const earlier = versions[version];
    if (earlier !== undefined) return earlier;
    const endsGenerations = isCensus(first.payload);
    const ended = endsGenerations ? this.#endedBy(chunks) : [];
    const rows = endsGenerations ? ended.map(([row]) => row) : changesOf(chunks);
    const written = rows.map((row) => this.#rowOf(row));
    const record = { actor, version, hlc, chunks, rows, written, node, atUs };
    versions[version] = record;
    this.all.push(record);
    if (endsGenerations) this.#censuses.push(record);
    for (let i = 0; i < rows.length; i++)
      addWrite(written[i] as WrittenRow, record, rows[i] as RowChange, ended[i]?.[1]);
    return null;
  }

  get(actor: ActorId, version: number): VersionRecord | undefined {
    return this.#byActor.get(actor)?.[version];
  }

  /** Every row that was ever written, in the order of the first write. */
  get rows(): Iterable<WrittenRow> {
    return this.#rows.values();
  }

  /**
   * A census is a returning node's list of the generations that still live. It counts as a delete of each that it ends (CT25, CT49).
   * @returns each delete, with the version without which it has no effect
   */
  #endedBy(chunks: readonly Chunk[]): (readonly [RowChange, VersionRecord])[] {
    const parts = chunks.map(({ payload }) => decodeCensus(payload));
    const generationText = ({ table, key, inserter, causalLength }: RowChange): string =>
      `${inserter} ${causalLength} ${rowName(table, key)}`;
    const survivors = new Set(parts.flatMap((part) => part.survivors.map(generationText)));
    const versions = VersionSet.of(parts.flatMap((part) => part.versions));
    const named = this.all
      .filter(({ actor, version }) => versions.has(actor, version))
      .flatMap((insert) => insert.rows.map((row) => [row, insert] as const))
      .filter(([row]) => row.isInsert === true && !survivors.has(generationText(row)));
    const ours = unnamedIn(chunks);
    const tables = [...new Set(parts.flatMap((part) => part.unnamed?.node.tables ?? []))];
    const unnamed = this.#censuses.flatMap((other) => {
      const theirs = unnamedIn(other.chunks);
      const rows = tables.flatMap((id) => [
        ...ours.endedBy(theirs, id),
        ...theirs.endedBy(ours, id),
      ]);
      return rows.map((row) => [row, other] as const);
    });
    return [...named, ...unnamed].map(([{ table, key, inserter, causalLength }, needed]) => [
      { table, key, inserter, causalLength: causalLength + 1, cells: [] },
      needed,
    ]);
  }

  /** The rows that these chunks write, which may differ from the version that was recorded under their number. */
  rowsOf(chunks: readonly Chunk[]): WrittenRow[] {
    return changesOf(chunks).map((change) => this.#rowOf(change));
  }

  #rowOf({ table, key }: RowChange): WrittenRow {
    const name = rowName(table, key);
    return getOrAdd(this.#rows, name, () => ({ name, table, key, slots: new Map() }));
  }
}

function unnamedIn(census: readonly Chunk[]): UnnamedCensus {
  return new UnnamedCensus(census.flatMap(({ payload }) => decodeCensus(payload).unnamed ?? []));
}

/** Whether `a` has the larger (timestamp, actor). */
export function laterThan(a: VersionRecord, b: VersionRecord): boolean {
  if (a.hlc.ms !== b.hlc.ms) return a.hlc.ms > b.hlc.ms;
  if (a.hlc.counter !== b.hlc.counter) return a.hlc.counter > b.hlc.counter;
  return a.actor > b.actor;
}

/** The version whose insert began the named generation that a change of this causal length writes or ends (CR36). */
export function birthOf(causalLength: number): number {
  return Math.ceil(causalLength / 2);
}

/** The writes of all slots of a row. */
export function writesOf({ slots }: WrittenRow): readonly Write[] {
  const all: Write[] = [];
  for (const { writes } of slots.values()) for (const write of writes) all.push(write);
  return all;
}

function addWrite(
  { slots }: WrittenRow,
  version: VersionRecord,
  row: RowChange,
  insert?: VersionRecord,
): void {
  const slot = slots.get(row.inserter) ?? { writes: [], latest: null };
  slots.set(row.inserter, slot);
  const { writes, latest } = slot;
  const later = latest === null || laterThan(version, latest);
  const longest = Math.max(row.causalLength, writes.at(-1)?.longest ?? 0);
  writes.push({ insert, version, row, onTop: later && row.causalLength === longest, longest });
  if (later) slot.latest = version;
}

function changesOf(chunks: readonly Chunk[]): RowChange[] {
  const [first] = chunks;
  if (chunks.length === 1 && first !== undefined) return decodeChanges(first.payload, first);
  return chunks.flatMap((chunk) => decodeChanges(chunk.payload, chunk));
}

/** A row's name: equal for equal table and key, and for nothing else. */
export function rowName(table: string, key: readonly Value[]): string {
  const [first] = key;
  if (key.length === 1 && typeof first === "string") return textKeyName(table, first);
  return JSON.stringify([table, ...key.map(tagValue)]);
}

/** Memoizes row names by table and key, since the same few rows come up all the time. */
const names = new Map<string, Map<string, string>>();
const maxNames = 16_384;
let namesKept = 0;

function textKeyName(table: string, key: string): string {
  let ofTable = names.get(table);
  const known = ofTable?.get(key);
  if (known !== undefined) return known;
  if (namesKept >= maxNames) {
    names.clear();
    namesKept = 0;
    ofTable = undefined;
  }
  if (ofTable === undefined) {
    ofTable = new Map();
    names.set(table, ofTable);
  }
  const name = JSON.stringify([table, key]);
  ofTable.set(key, name);
  namesKept++;
  return name;
}
