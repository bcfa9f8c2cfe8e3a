/**
 * Protects a node that is being rebuilt from a forged snapshot (CT11). Rows that no signature proves must be confirmed by a second
 * member's snapshot. This file decides whom to ask, and when nobody can confirm. The caller keeps and compares the snapshots.
 */
import { Backoff } from "../base/backoff.ts";
import type { Address } from "../base/ids.ts";
import type { Replica } from "../node/replica.ts";

/** A third snapshot settles a difference between two. Overflow policy: the oldest is dropped. */
const maxKept = 2;
/** Two members that differ are asked again after this long, doubled each time: each try copies a database. */
const firstRetryMs = 60_000;
const lastRetryMs = 3_600_000;

/** The tables that all nodes have, or those of this node's region. */
export type Scope = "shared" | "regional";
const scopes: readonly Scope[] = ["shared", "regional"];

export interface Sender {
  readonly from: Address;
  /** The name in its certificate. Members that share one count as one. */
  readonly name: string;
}

export interface Unconfirmed extends Sender {
  /** The scopes in which the snapshot has rows of other members that no signature proves. */
  readonly unsigned: readonly Scope[];
}

/** Another member that is up, or that a purge would wait for. */
export interface Witness {
  readonly address: Address;
  /** The name in its certificate, if that is known. */
  readonly name?: string | undefined;
  readonly isUp: boolean;
  /** Whether it is, or may be, of this node's region. */
  readonly isInRegion: boolean;
}

export type NextStep<Kept> =
  /** No snapshot is kept. */
  | { readonly type: "fetch" }
  /** Accept this snapshot without confirmation, because no member could confirm it. */
  | { readonly type: "believe"; readonly kept: Kept }
  /** Ask these members. If there are none, wait for the absent ones, or for the next try. */
  | {
      readonly type: "confirm";
      readonly ask: readonly Address[];
      readonly absent: readonly Address[];
    };

export class Confirmation<Kept extends Unconfirmed> {
  #kept: readonly Kept[] = [];
  /** The members that lack the rows themselves: all of them, or the regional ones. */
  readonly #behind = new Map<Address, Scope>();
  readonly #backoff = new Backoff(firstRetryMs, lastRetryMs);
  #keptAtMs = 0;

  /** Oldest first. */
  get kept(): readonly Kept[] {
    return this.#kept;
  }

  /** Keeps a snapshot for comparison with later ones. Call if it needs confirmation, and matches none of those already kept. */
  keep(nowMs: number, snapshot: Kept): void {
    if (this.#kept.some(({ name }) => name === snapshot.name)) return;
    this.#kept = [...this.#kept, snapshot];
    this.#keptAtMs = nowMs;
    this.#behind.delete(snapshot.from);
    this.drop((one) => this.#kept.length > maxKept && one === this.#kept[0]);
  }

  drop(isDropped: (kept: Kept) => boolean): void {
    const left = this.#kept.filter((one) => !isDropped(one));
    // Those members were behind a snapshot that may have lied about its era (how many purges it has seen).
    if (left.length < this.#kept.length) this.#behind.clear();
    this.#kept = left;
  }

  /** Call when a member's snapshot shows that it has to be rebuilt itself. */
  isBehind(member: Address, scope: Scope): void {
    this.#behind.set(member, scope);
  }

  /** The scopes in which nobody could confirm this sender. */
  aloneIn(sender: Sender, members: readonly Witness[]): Scope[] {
    return scopes.filter((scope) => !members.some((one) => this.#mayConfirm(one, sender, scope)));
  }

  /** Decides what the rebuild does next. Call about once a second, unless a snapshot is being verified. */
  next(nowMs: number, members: readonly Witness[]): NextStep<Kept> {
    // The word of a member that was revoked or forgotten no longer counts.
    this.drop(({ from }) => !members.some(({ address }) => address === from));
    if (this.#kept.length === 0) return { type: "fetch" };
    const able = new Set<Witness>();
    for (const kept of this.#kept) {
      const alone = this.aloneIn(kept, members);
      const needed = kept.unsigned.filter((scope) => !alone.includes(scope));
      if (needed.length === 0) return { type: "believe", kept };
      for (const one of members) {
        const isNew = this.#kept.every((other) => isOther(one, other));
        if (isNew && needed.every((scope) => this.#mayConfirm(one, kept, scope))) able.add(one);
      }
    }
    const ask = [...able].filter(({ isUp }) => isUp).map(({ address }) => address);
    if (ask.length === 0 && nowMs - this.#keptAtMs >= this.#backoff.ms) this.#retry(nowMs);
    const absent = [...able].filter(({ isUp }) => !isUp).map(({ address }) => address);
    return { type: "confirm", ask, absent };
  }

  /** A member that differed may have been repaired by now, and one that was behind may have been rebuilt. */
  #retry(nowMs: number): void {
    if (this.#kept.length < maxKept && this.#behind.size === 0) return;
    this.drop((one) => this.#kept.length === maxKept && one === this.#kept[0]);
    this.#behind.clear();
    this.#keptAtMs = nowMs;
    this.#backoff.double();
  }

  #mayConfirm(member: Witness, sender: Sender, scope: Scope): boolean {
    const behind = this.#behind.get(member.address);
    if (!isOther(member, sender) || behind === "shared") return false;
    return scope === "shared" || (member.isInRegion && behind === undefined);
  }
}

function isOther({ address, name }: Witness, sender: Sender): boolean {
  return address !== sender.from && name !== sender.name;
}

/**
 * Lists the other members that could confirm a snapshot: those that run, and the absent ones that a purge would wait for.
 * @param isReseeded nodes that this one has not met may then be from before the reseed, and have none of the data
 */
export function witnessesAmong(
  { membership, members, records }: Replica,
  nowMs: number,
  isReseeded: boolean,
): Witness[] {
  const self = membership.identity;
  records.followMoves();
  const all = new Map<Address, Witness>();
  const add = (address: Address, isUp: boolean, region = self.region): void => {
    if (address !== self.address && !all.has(address))
      all.set(address, { address, isUp, isInRegion: region === self.region });
  };
  for (const { address, region } of members.running()) add(address, true, region);
  for (const one of records.absences()) {
    if (one.state === "moved" || (one.state === "unmet" && isReseeded)) continue;
    const isAwaited = nowMs < records.patience.purgeEndMs(one);
    if (isAwaited && !records.hasEnded(one.address)) add(one.address, false, one.region);
  }
  const unmet = members.uncontacted(nowMs);
  if (unmet !== undefined && !isReseeded) add(unmet, false);
  return [...all.values()];
}
