/** Reads and writes what a store needs to resume after a restart: its ids, clock, log position and table digests. */
import type { ActorId, NodeId } from "../../../../core/base/ids.ts";
import type { ClockState } from "../../../../core/clock/hybrid-clock.ts";
import type { Db, StatementCache } from "../../../base/sqlite/db.ts";

export interface StoredState {
  readonly actor: ActorId;
  readonly node: NodeId;
  readonly epoch: number;
  readonly clock: ClockState;
  readonly farSeen: boolean;
  /** The log is flushed up to this id. */
  readonly flushed: number;
  /** Log rows up to this id are already packed, or will never be. */
  readonly packed: number;
  readonly nextId: number;
  /** Whether all values are in the form in which this release stores them (`legacy-values.ts`). */
  readonly normalised: boolean;
  /** Whether the last shutdown was clean. */
  readonly clean: boolean;
  readonly opened: StoredOpening;
}

/** How the file was last opened. */
export interface StoredOpening {
  /** Whether the file is a copy made by `backup.ts` that has not been opened since. */
  readonly backup: boolean;
  /** The operating system's boot id; "" if unknown. */
  readonly bootId: string;
  /** The file's identity, from `file-identity.ts`; "" if not recorded. */
  readonly place: string;
  /** The address at which peers reached the node; "" if unknown. */
  readonly address: string;
  /** Whether each commit was synced before it was acknowledged, so that a power loss loses none. */
  readonly durable: boolean;
}

export function readState(statements: StatementCache): StoredState {
  const row = statements.get("SELECT * FROM patina_state").get() as Record<string, unknown>;
  // The three values share one column. A release that knows only the boot id sees it as a different boot.
  const [bootId = "", place = "", address = ""] = (row["boot"] as string).split(" ");
  return {
    actor: row["actor"] as ActorId,
    node: row["node"] as NodeId,
    epoch: row["epoch"] as number,
    clock: {
      ms: row["clock_ms"] as number,
      counter: row["clock_counter"] as number,
      farMs: row["far_ms"] as number,
      farCounter: row["far_counter"] as number,
    },
    farSeen: row["far_seen"] === 1,
    flushed: row["folded"] as number,
    packed: row["packed"] as number,
    nextId: row["next_id"] as number,
    // If an older release wrote in the meantime, it advanced `next_id` but not `normalised`.
    normalised: row["normalised"] === row["next_id"],
    clean: row["clean"] === 1,
    opened: {
      backup: row["backup"] === 1,
      bootId,
      place,
      address,
      durable: row["durable"] === 1,
    },
  };
}

export function writeState(statements: StatementCache, state: Omit<StoredState, "opened">): void {
  const { actor, node, epoch, clock, farSeen, flushed, packed, nextId, normalised, clean } = state;
  statements
    .get(
      "UPDATE patina_state SET actor = ?, node = ?, epoch = ?, clock_ms = ?, clock_counter = ?, far_ms = ?, " +
        "far_counter = ?, far_seen = ?, folded = ?, packed = ?, next_id = ?, normalised = ?, clean = ?",
    )
    .run(
      actor,
      node,
      epoch,
      clock.ms,
      clock.counter,
      clock.farMs,
      clock.farCounter,
      Number(farSeen),
      flushed,
      packed,
      nextId,
      normalised ? nextId : 0,
      Number(clean),
    );
}

/** Records how the file was opened. Also clears `clean`: a shutdown counts as unclean unless it sets the flag again. */
export function writeOpening(
  statements: StatementCache,
  { bootId, place, address, durable }: StoredOpening,
): void {
  statements
    .get("UPDATE patina_state SET clean = 0, backup = 0, boot = ?, durable = ?")
    .run(`${bootId} ${place} ${address}`, Number(durable));
}

/** Records that the contents belong in the file with this identity (`file-identity.ts`). */
export function writePlace(db: Db, place: string): void {
  const stored = db.prepare("SELECT boot FROM patina_state").pluck().get() as string;
  const [bootId = "", , address = ""] = stored.split(" ");
  db.prepare("UPDATE patina_state SET boot = ?").run(`${bootId} ${place} ${address}`);
}

/** A log row whose redo record has not been flushed into the metadata tables yet. */
export interface UnflushedRow {
  readonly id: number;
  readonly actor: number;
  readonly version: number;
  /** The version's initial reference count; null while it is quarantined. */
  readonly live: number | null;
  readonly effects: Uint8Array | null;
}

export function readUnflushed(
  statements: StatementCache,
  flushed: number,
): readonly UnflushedRow[] {
  return statements
    .get(
      "SELECT l.id, actor, version, live, coalesce(l.effects, e.effects) AS effects " +
        "FROM patina_log AS l LEFT JOIN patina_effects AS e ON e.id = l.id WHERE l.id > ? ORDER BY l.id",
    )
    .all(flushed) as UnflushedRow[];
}

/**
 * A table's digest: its number, the two hash halves, live rows, tombstones, and whether any live row's clock is stored
 * by key.
 */
export type StoredDigest = readonly [
  n: number,
  a: number,
  b: number,
  rows: number,
  dead: number,
  keyed: number,
];

export function readDigests(statements: StatementCache): Map<number, StoredDigest> {
  const rows = statements
    .get("SELECT n, hash_a, hash_b, rows, dead, keyed FROM patina_object")
    .raw()
    .all() as StoredDigest[];
  return new Map(rows.map((row) => [row[0], row]));
}
