/** During a rebuild, reads the versions that the stale store wrote or received and that the snapshot which replaces it lacks. */
import { getOrAdd } from "../base/get-or-add.ts";
import { type ActorId, compareIds } from "../base/ids.ts";
import { compareHlc, formatHlc, type Hlc } from "../clock/hlc.ts";
import { decodeKey, encodeKey } from "../crdt/key.ts";
import { schemaTable } from "../schema/schema-rows.ts";
import { idOf, type TableSchema } from "../crdt/schema.ts";
import { VersionSet } from "../sync/version-set.ts";
import { decodeChanges, type RowChange } from "../wire/changes.ts";
import { decodeSlots, type SlotState, type Timestamp, timestampsOf } from "../wire/row-state.ts";
import { WireError } from "../wire/wire-error.ts";
import { changesIn } from "./slot-changes.ts";
import { allStable } from "../node/purge-state.ts";
import type { Served, Store, VersionRange } from "../node/store.ts";

/** How many versions are read at a time. The next constant limits the bytes of rows. */
const windowVersions = 256;
const windowBytes = 1024 * 1024;
const schemaKey = ["text", "text", "text"] as const;

export interface UnseenVersion extends Timestamp {
  /** The version number; 0 if it is unknown. The snapshot's side may then have had the version after all. */
  readonly version: number;
  readonly rows: RowChange[];
  /** Whether its content is gone, so that `rows` has only what the store's rows still show of it. */
  readonly isAbridged: boolean;
}

export function timestampName({ actor, hlc }: Timestamp): string {
  return actor + formatHlc(hlc);
}

/** The versions that rows still refer to, in timestamp order. */
export function readUnseen(
  from: Store,
  into: Store,
  ranges: readonly VersionRange[],
): UnseenVersion[] {
  const versions = new Map<string, UnseenVersion>();
  const markers = new VersionSet();
  for (const served of servedBy(from, ranges)) {
    for (const range of served.overwritten) markers.add(range);
    for (const { actor, version, hlc, payload } of served.chunks) {
      const { rows } = entryOf(versions, { actor, hlc }, version, false);
      for (const row of decodeChanges(payload, { actor, version })) rows.push(row);
    }
  }
  // A store that has purged drops the content of stable versions, even if rows still refer to them.
  const stripped = markers.common(VersionSet.of(allStable(from.collection)));
  if (stripped.ranges().length > 0) addFromRows(versions, from, into, stripped);
  return [...versions.values()].sort(
    (a, b) => compareHlc(a.hlc, b.hlc) || compareIds(a.actor, b.actor),
  );
}

export function* servedBy(store: Store, ranges: readonly VersionRange[]): Generator<Served> {
  for (const { actor, from, to: last } of ranges) {
    for (let at = from; at <= last; at += windowVersions) {
      const to = Math.min(last, at + windowVersions - 1);
      yield store.serve([{ actor, from: at, to }], Number.MAX_SAFE_INTEGER);
    }
  }
}

/** The numbers of the versions of which only the timestamp is left, by `timestampName`; 0 where that is gone too. */
export function strippedIn(store: Store): Map<string, number> {
  return new Map(Array.from(store.strippedVersions(), (one) => [timestampName(one), one.version]));
}

function entryOf(
  versions: Map<string, UnseenVersion>,
  timestamp: Timestamp,
  version: number,
  isAbridged: boolean,
): UnseenVersion {
  return getOrAdd(versions, timestampName(timestamp), () => ({
    ...timestamp,
    version,
    rows: [],
    isAbridged,
  }));
}

/**
 * Adds the writes of the `stripped` versions from the rows of `from`. Earlier releases dropped a version's number too;
 * such a write is added if it is later than all of its actor's in `into`.
 */
function addFromRows(
  versions: Map<string, UnseenVersion>,
  from: Store,
  into: Store,
  stripped: VersionSet,
): void {
  const numbers = strippedIn(from);
  if (numbers.size === 0) return;
  const actors = new Set(stripped.ranges().map(({ actor }) => actor));
  const latest = new Map<ActorId, Hlc>();
  const isLater = ({ actor, hlc }: Timestamp): boolean => {
    const known = latest.get(actor);
    return actors.has(actor) && (known === undefined || compareHlc(hlc, known) > 0);
  };
  for (const { slots } of allRows(into)) {
    for (const timestamp of slots.flatMap(timestampsOf))
      if (isLater(timestamp)) latest.set(timestamp.actor, timestamp.hlc);
  }
  const served = new Set(versions.keys());
  for (const row of allRows(from)) {
    const schema = tableOf(from, row.table);
    for (const [timestamp, change] of row.slots.flatMap((slot) => changesIn(row, slot, schema))) {
      const version = numbers.get(timestampName(timestamp));
      if (version === undefined) continue;
      const isUnseen = version === 0 ? isLater(timestamp) : stripped.has(timestamp.actor, version);
      if (isUnseen && !served.has(timestampName(timestamp)))
        entryOf(versions, timestamp, version, true).rows.push(change);
    }
  }
}

/** A row with its merge state, without the tombstones that no longer count. */
export interface StoredRow extends Pick<RowChange, "table" | "key"> {
  readonly slots: readonly SlotState[];
}

export function* allRows(store: Store): Generator<StoredRow> {
  const end = new Uint8Array(0);
  for (const table of [schemaTable, ...store.tables.map(idOf)]) {
    const schema = tableOf(store, table);
    const affinities = schema?.keyColumns.map((i) => schema.columns[i]?.affinity ?? "blob");
    for (let at: Uint8Array | null = end; at !== null; ) {
      const { rows, next } = store.readRows(table, at, end, windowBytes);
      for (const row of rows) {
        const key = decodeKey(row.key, affinities ?? schemaKey);
        if (key !== null) yield { table, key, slots: decodeSlots(row) };
      }
      at = next;
    }
  }
}

export function tableOf(store: Store, id: string): TableSchema | undefined {
  return store.tables.find((one) => idOf(one) === id);
}

/** Reads a row's slots with their merge state, without the tombstones that no longer count. */
export function readSlots(store: Store, table: string, key: RowChange["key"]): SlotState[] {
  try {
    const from = encodeKey(key);
    const to = new Uint8Array(from.length + 1);
    to.set(from);
    const [row] = store.readRows(table, from, to, 1).rows;
    return row === undefined ? [] : decodeSlots(row);
  } catch (error) {
    if (error instanceof WireError) return [];
    throw error;
  }
}

/** Like `readSlots`, for the slot of one generation. */
export function readSlot(
  store: Store,
  { table, key, inserter }: Pick<RowChange, "table" | "key" | "inserter">,
): SlotState | null {
  return readSlots(store, table, key).find((slot) => slot.inserter === inserter) ?? null;
}
