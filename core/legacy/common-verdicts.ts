/**
 * Judges what a store that was left behind wrote into the common slot of a row (CT06). Such a life has no name, and causal
 * lengths restart once a tombstone is purged. So the verdict rests on the records of where rows came from, and may be in doubt.
 */
import { compareHlc, type Hlc } from "../clock/hlc.ts";
import { VersionSet } from "../sync/version-set.ts";
import { type SlotState, stampsOf } from "../wire/row-state.ts";
import { Reinserts } from "./reinserts.ts";
import { isUnseen, RowBirths } from "./row-births.ts";
import type { Store } from "../node/store.ts";
import type { Sides, Verdict, Write } from "../rejoin/unseen-rows.ts";
import { stampName, tableOf, type UnseenVersion } from "../rejoin/unseen-versions.ts";

export class CommonVerdicts {
  readonly #from: Store;
  readonly #births: RowBirths;
  /** The snapshot's records may be many, and most rebuilds need none of them. */
  readonly #theirBirths: () => RowBirths;
  /** The two sides have no version in common, so the snapshot's side has deleted none of these rows. */
  readonly #isUnrelated: boolean;
  readonly #hasPurgedApart: boolean;
  readonly #mayHaveRestarted: boolean;
  readonly #reinserts: Reinserts | null;
  /** Whether the snapshot lacks versions of other nodes, which may return with them. */
  readonly #wasInCompany: boolean;
  readonly #knownAuthors: ReadonlySet<string>;
  readonly #stamps: ReadonlySet<string>;

  /** Call before anything is written into the snapshot. */
  constructor(from: Store, into: Store, unseen: readonly UnseenVersion[], sides: Sides) {
    const { held, known, hasPurgedApart, mayHaveRestarted } = sides;
    this.#from = from;
    this.#births = new RowBirths(from, held, known);
    const theirs = VersionSet.heldIn(into.holdings());
    let theirBirths: RowBirths | undefined;
    this.#theirBirths = () => (theirBirths ??= new RowBirths(into, theirs, held));
    this.#isUnrelated = held.common(known).ranges().length === 0;
    this.#hasPurgedApart = hasPurgedApart;
    this.#mayHaveRestarted = mayHaveRestarted;
    this.#reinserts =
      hasPurgedApart && mayHaveRestarted
        ? new Reinserts(from, held, known, this.#theirBirths())
        : null;
    this.#wasInCompany = held
      .without(known)
      .ranges()
      .some(({ actor }) => !this.#isOwn(actor));
    this.#knownAuthors = new Set(known.ranges().map(({ actor }) => actor));
    this.#stamps = new Set(unseen.map(stampName));
  }

  /** @param writes the unseen changes of the row's last causal length */
  judge(writes: readonly Write[], ours: SlotState | null, theirs: SlotState | null): Verdict {
    const { version, change } = writes.at(-1) as Write;
    const [length, theirLength] = [change.causalLength, theirs?.causalLength ?? 0];
    const [isAlive, isTheirsAlive] = [length % 2 === 1, theirLength % 2 === 1];
    if (length === theirLength && !isAlive) return "done";
    if (length === theirLength) return this.#reinserts?.isAtRisk(change) ? "reinserted" : "merge";
    if (length < theirLength) return isAlive ? "deleted" : isTheirsAlive ? "newer row" : "done";
    // The other side may have collected the row that was deleted here, and then inserted a new one.
    const mayBeNewer = this.#mayHaveRestarted && isTheirsAlive && theirs !== null;
    if (mayBeNewer && isAllLater(theirs, version.hlc)) return "newer row";
    if (!isAlive && length === theirLength + 1) return "merge";
    const birth = this.#birthOf(writes, ours);
    // The other side may have had this very row under another author: a receipt can lag behind what was written again.
    if (isAlive && birth === "new" && isUnseen(this.#theirBirths().of(change)))
      return "maybe deleted";
    if (isAlive || birth === "new") return birth;
    if (isTheirsAlive) return "newer row";
    // The tombstone blocks the insert if another node that was also away returns with it at the same time.
    return birth === "deleted" && !this.#wasInCompany ? "done" : "new";
  }

  /** Whether the snapshot's side has had the row at this causal length. */
  #birthOf(writes: readonly Write[], ours: SlotState | null): "new" | "deleted" | "maybe deleted" {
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
function isAllLater({ sentinel, cells }: SlotState, hlc: Hlc): boolean {
  // A counter that an upsert inserted may have only increments.
  const writes = cells.flatMap(({ base, totals }) =>
    (base === null ? totals : [base]).map(({ stamp }) => stamp),
  );
  const stamps = [sentinel, ...writes];
  return stamps.every((stamp) => stamp === null || compareHlc(stamp.hlc, hlc) > 0);
}
