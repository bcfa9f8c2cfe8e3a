/** Runs the state machine for the cluster-wide locks of PostgreSQL sessions (`core/locks`) with real timers and the transport. */
import type { Address } from "../../../../core/base/ids.ts";
import { Locks } from "../../../../core/locks/locks.ts";
import type { LockEffect, LockOutcome, LockWish } from "../../../../core/locks/port.ts";
import type { Reach } from "../../../../core/migration-lock/reach.ts";
import type { LockMessage } from "../../../../core/wire/lock-messages.ts";
import type { Head } from "../../../../core/wire/migration-messages.ts";
import { Alarm } from "../../../base/process/alarm.ts";
import { SystemRng } from "../../../base/process/random.ts";
import type { LifeCycleHost } from "./peers/life-cycle-host.ts";
import { ViewForLocks } from "./peers/previous-release.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { MainThread } from "../net-messages.ts";
import { readClocks } from "../../../base/process/clock.ts";

export class LockHost {
  readonly #machine: Locks;
  readonly #host: ReplicaHost;
  readonly #main: MainThread;
  readonly #send: (to: Address, message: LockMessage) => void;
  readonly #waiting = new Map<number, (outcome: LockOutcome | null) => void>();
  /** The commits that wait for the members to confirm their sessions' locks. */
  readonly #confirming = new Set<{ owner: number; resolve(isHeld: boolean): void }>();
  readonly #alarm = new Alarm(() => this.#carryOut(this.#machine.tick(readClocks())));
  #isStopped = false;

  constructor(
    host: ReplicaHost,
    { lifeCycle }: LifeCycleHost,
    majority: Reach,
    main: MainThread,
    send: (to: Address, message: LockMessage) => void,
  ) {
    const view = new ViewForLocks(host.replica, lifeCycle);
    this.#machine = new Locks(view, majority, new SystemRng(), performance.now());
    this.#host = host;
    this.#main = main;
    this.#send = send;
  }

  stop(): void {
    this.#isStopped = true;
    this.#alarm.cancel();
    for (const id of this.#waiting.keys()) this.#answer(id, null);
    for (const commit of this.#confirming) commit.resolve(false);
  }

  /** @returns null if the request was released first, or the node stops */
  acquire(wish: LockWish): Promise<LockOutcome | null> {
    return new Promise((resolve) => {
      if (this.#isStopped) return resolve(null);
      this.#waiting.set(wish.id, resolve);
      this.#carryOut(this.#machine.acquire(readClocks(), wish));
    });
  }

  /** @param committed the versions that clients know to be committed @returns the names of the members that the request awaited */
  release(id: number, committed: readonly Head[]): string[] {
    const awaited = this.#machine.awaitedBy(id).map((member) => this.#nameOf(member));
    this.#answer(id, null);
    this.#carryOut(this.#machine.release(id, committed));
    return awaited;
  }

  /** Whether the session still has all its locks. The members are asked again only if this node has been paused (LK10). */
  confirm(owner: number): Promise<boolean> {
    return new Promise((resolve) => {
      if (this.#isStopped) return resolve(false);
      this.#confirming.add({ owner, resolve });
      this.#carryOut(this.#machine.resume(readClocks()));
    });
  }

  holdsUp(id: number, owners: readonly number[]): void {
    this.#machine.holdsUp(id, owners);
  }

  heard(from: Address, message: LockMessage): void {
    // Broadcast at once: the versions that the asker will wait for may be held back in a batch.
    if (message?.kind === "ask") this.#host.handle({ type: "hurry" });
    this.#carryOut(this.#machine.message(readClocks(), from, message));
  }

  /** Call when versions have been applied here, since a waiting request may need them. */
  moved(): void {
    if (this.#waiting.size > 0) this.#carryOut(this.#machine.moved(readClocks()));
  }

  #nameOf(member: Address): string {
    return this.#host.replica.membership.memberOf(member)?.name ?? member;
  }

  #answer(id: number, outcome: LockOutcome | null): void {
    this.#waiting.get(id)?.(outcome);
    this.#waiting.delete(id);
  }

  #carryOut(effects: readonly LockEffect[]): void {
    for (const effect of effects) {
      if (effect.type === "send") this.#send(effect.to, effect.message);
      else if (effect.type === "decided") this.#answer(effect.id, effect.outcome);
      else void this.#main.call("tellHolder", effect.id, effect.type, this.#nameOf(effect.to));
    }
    for (const commit of this.#confirming) {
      const standing = this.#machine.standingOf(commit.owner);
      if (standing === "unconfirmed") continue;
      this.#confirming.delete(commit);
      commit.resolve(standing === "held");
    }
    const dueMs = performance.now() + this.#machine.tickMs;
    if (!this.#isStopped && dueMs < this.#alarm.dueMs) this.#alarm.set(dueMs);
  }
}
