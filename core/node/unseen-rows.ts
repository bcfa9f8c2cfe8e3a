/**
 * Decides, for each row that a store wrote while it was left behind, whether its latest state may be merged into a
 * snapshot. Causal lengths alone cannot decide this: they restart once a tombstone is collected.
 */
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { encodeKeyText } from "../crdt/key.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { RowChange } from "../wire/changes.ts";
import type { LeftOutReason, RowSides } from "./left-out.ts";
import { Reinserts } from "./reinserts.ts";
import { RowBirths } from "./row-births.ts";
import type { Store } from "./store.ts";
import {
  readRow,
  stampName,
  stampsOf,
  type StoredRow,
  tableOf,
  type UnseenVersion,
} from "./unseen-versions.ts";

/**
 * `new`: the snapshot never had the row. `merge`: the snapshot has it. `reinserted`: the same, but another returning
 * node may delete it by mistake. `done`: both sides have deleted it, or this side has purged it.
 */
export type Verdict = "new" | "merge" | "reinserted" | "done" | LeftOutReason;

export interface UnseenRow extends RowSides {
  /** The row's last causal length on the side that was left behind; 0 if nothing of the row remains. */
  readonly causalLength: number;
  readonly verdict: Verdict;
}

interface Write {
  readonly version: UnseenVersion;
  readonly change: RowChange;
}

export function rowNameOf({ table, key }: RowChange): string {
  return `${table}\0${encodeKeyText(key)}`;
}

export interface Sides {
  /** The versions that the left-behind store holds, and those that the snapshot knows. */
  readonly held: VersionSet;
  readonly known: VersionSet;
  /** Whether that store has had a round without the snapshot's side. */
  readonly hasPurgedApart: boolean;
  /** The authors of void versions that it has applied. */
  readonly revoked: ReadonlySet<string>;
}

export class UnseenRows {
  readonly #from: Store;
  readonly #into: Store;
  readonly #births: RowBirths;
  readonly #waiting: VersionSet;
  /** The two sides have no version in common, so the snapshot's side has deleted none of these rows. */
  readonly #isUnrelated: boolean;
  readonly #hasPurgedApart: boolean;
  readonly #reinserts: Reinserts | null;
  readonly #revoked: ReadonlySet<string>;
  /** Whether the snapshot lacks versions of other nodes, which may return with them. */
  readonly #wasInCompany: boolean;
  readonly #knownAuthors: ReadonlySet<string>;
  readonly #stamps: ReadonlySet<string>;
  /** The unseen writes of each row, in stamp order. */
  readonly #writes = new Map<string, Write[]>();
  readonly #judged = new Map<string, UnseenRow>();

  constructor(
    from: Store,
    into: Store,
    unseen: readonly UnseenVersion[],
    { held, known, hasPurgedApart, revoked }: Sides,
  ) {
    this.#from = from;
    this.#into = into;
    this.#births = new RowBirths(from, held, known);
    this.#waiting = VersionSet.of(from.waitingVersions());
    this.#isUnrelated = held.common(known).ranges().length === 0;
    this.#hasPurgedApart = hasPurgedApart;
    this.#reinserts = hasPurgedApart ? new Reinserts(from, into, held, known) : null;
    this.#revoked = revoked;
    this.#wasInCompany = held
      .without(known)
      .ranges()
      .some(({ actor }) => !this.#isOwn(actor));
    this.#knownAuthors = new Set(known.ranges().map(({ actor }) => actor));
    this.#stamps = new Set(unseen.map(stampName));
    for (const version of unseen) {
      for (const change of version.rows) {
        const name = rowNameOf(change);
        const writes = this.#writes.get(name);
        if (writes === undefined) this.#writes.set(name, [{ version, change }]);
        else writes.push({ version, change });
      }
    }
  }

  /** Call before any change of the row is written again. @param name `rowNameOf(change)` */
  get(name: string, { table, key }: RowChange): UnseenRow {
    const judged = this.#judged.get(name);
    if (judged !== undefined) return judged;
    const [now, before] = [tableOf(this.#into, table), tableOf(this.#from, table)];
    const [stored, theirs] = [readRow(this.#from, table, key), readRow(this.#into, table, key)];
    const isTainted =
      stored !== null && stampsOf(stored).some(({ actor }) => this.#revoked.has(actor));
    const ours = isTainted ? null : stored;
    const all = this.#writes.get(name) ?? [];
    // A purged delete is left to `findPurgedDeletes`, since its causal length might end a row inserted since.
    let causalLength = ours?.causalLength ?? 0;
    for (const { version, change } of all) {
      // The store has no state for this row if the version is still quarantined.
      const isApart = before === undefined || this.#waiting.has(version.actor, version.version);
      if (isApart || isTainted) causalLength = Math.max(causalLength, change.causalLength);
    }
    const writes = all.filter(({ change }) => change.causalLength === causalLength);
    const verdict = writes.length === 0 ? "done" : this.#judge(writes, ours, theirs);
    const tables = [now, before].filter((one) => one !== undefined);
    const row = { tables, ours, theirs, causalLength, verdict };
    // A later version may still create the table.
    if (now !== undefined) this.#judged.set(name, row);
    return row;
  }

  /** @param writes the unseen changes of the row's last causal length */
  #judge(writes: readonly Write[], ours: StoredRow | null, theirs: StoredRow | null): Verdict {
    const { version, change } = writes.at(-1) as Write;
    const [length, theirLength] = [change.causalLength, theirs?.causalLength ?? 0];
    const [isAlive, isTheirsAlive] = [length % 2 === 1, theirLength % 2 === 1];
    if (length === theirLength && !isAlive) return "done";
    if (length === theirLength) return this.#reinserts?.isAtRisk(change) ? "reinserted" : "merge";
    if (length < theirLength) return isAlive ? "deleted" : isTheirsAlive ? "newer row" : "done";
    // The other side may have collected the row that was deleted here, and then inserted a new one.
    if (isTheirsAlive && theirs !== null && isAllLater(theirs, version.hlc)) return "newer row";
    if (!isAlive && length === theirLength + 1) return "merge";
    const birth = this.#birthOf(writes, ours);
    if (isAlive || birth === "new") return birth;
    if (isTheirsAlive) return "newer row";
    // The tombstone blocks the insert if another node that was also away returns with it at the same time.
    return birth === "deleted" && !this.#wasInCompany ? "done" : "new";
  }

  /** Whether the snapshot's side has had the row at this causal length. */
  #birthOf(writes: readonly Write[], ours: StoredRow | null): "new" | "deleted" | "maybe deleted" {
    const { change } = writes[0] as Write;
    const birth = this.#births.of(change);
    const isSameLife = ours?.causalLength === change.causalLength;
    const isSeen = isSameLife && stampsOf(ours).some((one) => !this.#stamps.has(stampName(one)));
    if (birth === "known" || isSeen) return "deleted";
    // Only now: the other side may have had the row from an update that overtook the insert.
    if (birth === "inserted") return "new";
    if (birth === "doubtful") return "maybe deleted";
    // Without the version number, it is unknown whether the other side had it.
    if (
      writes.some(({ version }) => version.version === 0 && this.#knownAuthors.has(version.actor))
    )
      return "maybe deleted";
    if (birth === "received" || this.#isUnrelated) return "new";
    // The round may have dropped the record, so its absence proves nothing.
    if (this.#hasPurgedApart) return "maybe deleted";
    const columns = tableOf(this.#from, change.table)?.dataColumns.length ?? 0;
    const whole = writes.filter((one) => one.change.cells.length >= columns);
    const isUnrecorded = ({ version: { actor, version } }: Write): boolean =>
      this.#births.isUnrecorded(actor, version);
    if (whole.some(isUnrecorded)) return "new";
    // An earlier release kept no record of the rows that it received.
    return writes.every(({ version }) => this.#isOwn(version.actor)) ? "deleted" : "maybe deleted";
  }

  #isOwn(author: string): boolean {
    return author === this.#from.actor || author === this.#from.regionalActor;
  }
}

/** Whether all of the row was written after this stamp. */
function isAllLater({ sentinel, cells }: StoredRow, hlc: Hlc): boolean {
  // A counter that an upsert inserted may have only increments.
  const writes = cells.flatMap(({ base, totals }) =>
    (base === null ? totals : [base]).map(({ stamp }) => stamp),
  );
  const stamps = [sentinel, ...writes];
  return stamps.every((stamp) => stamp === null || compareHlc(stamp.hlc, hlc) > 0);
}
