/** What the members have recorded about one row, and which of those writes count once a revert is done (UN01). */
import type { ActorId } from "../base/ids.ts";
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import type { Value } from "../crdt/value.ts";
import { VersionSet } from "../sync/version-set.ts";

/** The transactions that a revert takes back, and those that it brings back because it reverts their revert. */
export interface Reversal {
  readonly undone: VersionSet;
  readonly redone: VersionSet;
}

/** An update's reset of a counter. The rest of its change is an increment. */
export interface Reset {
  readonly value: Value;
  /** The counter's base that it has found (CR30). */
  readonly formerBase: Value;
}

/** One transaction's change to one row. */
export interface RowWrite {
  readonly actor: ActorId;
  readonly version: number;
  readonly timestamp: Hlc;
  readonly kind: "insert" | "update" | "delete" | "replace";
  /** By data column; undefined where the transaction found no value, or left the column alone. */
  readonly before: readonly (Value | undefined)[];
  readonly after: readonly (Value | undefined)[];
  /** By data column. */
  readonly resets?: readonly (Reset | undefined)[] | undefined;
  /** For a delete: by actor, the last version that the row had a value of. Absent if that is not known. */
  readonly counted?: ReadonlyMap<ActorId, number> | undefined;
  /** Set if a revert made the write. */
  readonly revert?: EarlierRevert | undefined;
}

export interface EarlierRevert extends Reversal {
  /** When it ran. The timestamps of its writes are backdated, and do not show that. */
  readonly atMs: number;
  /** Whether it changed counters by increments. Otherwise it changed their bases. */
  readonly adds: boolean;
}

type Timestamped = Pick<RowWrite, "actor" | "timestamp">;

export class RowWrites {
  /** In the order in which the merge ranks them. */
  readonly all: readonly RowWrite[];
  /** The writes that this revert is asked to take back, or to bring back. */
  readonly asked: readonly RowWrite[];
  /** The named writes that another revert has taken back in this row, and that stay so. This revert does not record them (UN10). */
  readonly settled: readonly RowWrite[];
  readonly #asked: Reversal;
  readonly #void = new Set<RowWrite>();
  readonly #takenBack = new Set<RowWrite>();
  readonly #ownTimestamps = new Set<string>();

  /** @param reverted the versions of the earlier reverts that this one reverts */
  constructor(recorded: readonly RowWrite[], wanted: Reversal, reverted: VersionSet) {
    const writes = withoutLoneReverts(recorded);
    this.all = writes.toSorted(compareWrites);
    const earlier = writes.flatMap(({ revert }) => revert ?? []).sort((a, b) => a.atMs - b.atMs);
    const opposed = writes.flatMap(({ actor, version, revert }) =>
      revert !== undefined && reverted.has(actor, version) ? revert : [],
    );
    this.settled = this.all.filter(
      (write) =>
        names(wanted, write) &&
        earlier.findLast((one) => names(one, write))?.undone.has(write.actor, write.version) &&
        (wanted.undone.has(write.actor, write.version) ||
          !opposed.some((one) => names(one, write))),
    );
    const asked = withoutRedoing(wanted, this.settled);
    this.#asked = asked;
    this.asked = this.all.filter((write) => names(asked, write));
    const reversals = [...earlier, asked];
    const arePast = writes.every((write) => !write.revert || precedes(write, this.asked));
    for (const write of writes) {
      const last = reversals.findLast((one) => names(one, write));
      const isTakenBack = last?.undone.has(write.actor, write.version) === true;
      const isVoid = arePast ? isTakenBack && last === asked : isTakenBack || !!write.revert;
      if (isTakenBack) this.#takenBack.add(write);
      if (isVoid) this.#void.add(write);
      if (isVoid || last === asked) this.#ownTimestamps.add(timestampText(write));
    }
  }

  /**
   * Whether the row is to be as if the write had not happened. A revert only stands for other writes, so it does not count.
   * But if all reverts ran before the asked writes, the row that they left holds, since the history may lack their reasons.
   */
  isVoid(write: RowWrite): boolean {
    return this.#void.has(write);
  }

  /** Whether this revert or an earlier one takes the write back. */
  isTakenBack(write: RowWrite): boolean {
    return this.#takenBack.has(write);
  }

  /** Whether this revert takes the write back, or brings it back. */
  isAsked(write: RowWrite): boolean {
    return names(this.#asked, write);
  }

  /** Whether a piece of the stored row is from a write after `timestamp` that the revert has to respect. */
  isLater(origin: { actor: ActorId; hlc: Hlc } | null | undefined, timestamp: Hlc): boolean {
    if (!origin || compareHlc(origin.hlc, timestamp) <= 0) return false;
    return !this.#ownTimestamps.has(timestampText({ actor: origin.actor, timestamp: origin.hlc }));
  }
}

function withoutRedoing(reversal: Reversal, writes: readonly RowWrite[]): Reversal {
  if (writes.length === 0) return reversal;
  return { ...reversal, redone: reversal.redone.without(versionsOf(writes)) };
}

export function versionsOf(writes: readonly Pick<RowWrite, "actor" | "version">[]): VersionSet {
  return VersionSet.of(writes.map(({ actor, version }) => ({ actor, from: version, to: version })));
}

/** The history may begin between a write and its revert. That revert then stands for nothing known, and counts like any write. */
function withoutLoneReverts(writes: readonly RowWrite[]): RowWrite[] {
  return writes.map((write) => {
    const { revert } = write;
    const isLone = revert !== undefined && !writes.some((other) => names(revert, other));
    return isLone ? { ...write, revert: undefined } : write;
  });
}

/** Whether a revert made the write before any of the others was made. */
function precedes(write: RowWrite, others: readonly RowWrite[]): boolean {
  const revert = write.revert as EarlierRevert;
  return others.every(
    (other) =>
      revert.atMs <= other.timestamp.ms && compareWrites(write, other) < 0 && !names(revert, other),
  );
}

export function names({ undone, redone }: Reversal, { actor, version }: RowWrite): boolean {
  return undone.has(actor, version) || redone.has(actor, version);
}

/** A cell that came by repair has no version number, so origins are recognized by their timestamps. */
function timestampText({ actor, timestamp }: Timestamped): string {
  return `${actor} ${timestamp.ms} ${timestamp.counter}`;
}

function compareWrites(a: RowWrite, b: RowWrite): number {
  const byActor = Number(a.actor > b.actor) - Number(a.actor < b.actor);
  return compareHlc(a.timestamp, b.timestamp) || byActor || a.version - b.version;
}

/** The first timestamp after all of these. A value with it replaces theirs, and loses to whatever was written later (UN02). */
export function timestampAfter(timestamps: readonly (Hlc | undefined)[]): Hlc {
  let last: Hlc = { ms: 0, counter: 0 };
  for (const timestamp of timestamps)
    if (timestamp && compareHlc(timestamp, last) > 0) last = timestamp;
  const { ms, counter } = last;
  return counter < 0xffff ? { ms, counter: counter + 1 } : { ms: ms + 1, counter: 0 };
}
