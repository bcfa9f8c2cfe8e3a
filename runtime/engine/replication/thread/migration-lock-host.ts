/** Runs `core/migration-lock`, the cluster-wide lock that lets one node at a time migrate, with real timers and the transport. */
import type { HeldMigrationLock, MigrationEffect } from "../../../../core/migration-lock/port.ts";
import { MigrationLock, lockTickMs } from "../../../../core/migration-lock/migration-lock.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { Address } from "../../../../core/base/ids.ts";
import type { MigrationMessage } from "../../../../core/wire/migration-messages.ts";
import type { LifeCycleHost } from "./peers/life-cycle-host.ts";
import type { KnownPeers } from "./peers/known-peers.ts";
import { Alarm } from "../../../base/process/alarm.ts";
import { Reach } from "../../../../core/migration-lock/reach.ts";
import { ReplicaView } from "../../../../core/migration-lock/replica-view.ts";
import { SystemRng } from "../../../base/process/random.ts";
import type { MigrationRequest } from "../../../../core/migration-lock/asker.ts";
import type { MainThread } from "../net-messages.ts";
import { readClocks } from "../../../base/process/clock.ts";

export class MigrationLockHost {
  readonly reach: Reach;
  readonly #machine: MigrationLock;
  readonly #host: ReplicaHost;
  readonly #main: MainThread;
  readonly #send: (to: Address, message: MigrationMessage) => void;
  readonly #waiting: ((migrationLock: HeldMigrationLock | null) => void)[] = [];
  readonly #known: KnownPeers;
  readonly #alarm = new Alarm(() => this.#carryOut(this.#machine.tick(readClocks())));
  #isStopped = false;

  constructor(
    host: ReplicaHost,
    { lifeCycle, known }: LifeCycleHost,
    main: MainThread,
    send: (to: Address, message: MigrationMessage) => void,
  ) {
    const view = new ReplicaView(host.replica, lifeCycle);
    this.#machine = new MigrationLock(view, new SystemRng(), known.rolls);
    this.reach = new Reach(host.replica, () => this.#machine.rolls);
    this.#host = host;
    this.#main = main;
    this.#send = send;
    this.#known = known;
    this.#setAlarm();
  }

  stop(): void {
    this.release();
    this.#isStopped = true;
    this.#alarm.cancel();
  }

  membersChanged(): void {
    this.#machine.membersChanged(readClocks());
    this.#setAlarm();
  }

  /** @returns null if the migration lock was released first, which the main thread also does when it is lost */
  hold(wish: MigrationRequest): Promise<HeldMigrationLock | null> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#carryOut(this.#machine.hold(readClocks(), wish));
    });
  }

  release(): void {
    this.#answer(null);
    this.#carryOut(this.#machine.release(readClocks()));
  }

  terminate(session: number): void {
    this.#carryOut(this.#machine.terminate(readClocks(), session));
  }

  heard(from: Address, message: MigrationMessage): void {
    this.#carryOut(this.#machine.message(readClocks(), from, message));
  }

  moved(): void {
    if (this.#machine.isActive) this.#carryOut(this.#machine.moved(readClocks()));
  }

  #answer(migrationLock: HeldMigrationLock | null): void {
    for (const resolve of this.#waiting.splice(0)) resolve(migrationLock);
  }

  #carryOut(effects: readonly MigrationEffect[]): void {
    this.#known.rolls = this.#machine.rolls;
    for (const effect of effects) {
      if (effect.type === "send") this.#send(effect.to, effect.message);
      else if (effect.type === "held") this.#answer(effect.migrationLock);
      else if (effect.type === "catchUp") void this.#main.call("catchUp");
      else if (effect.type === "lost") void this.#main.call("lostMigrationLock", effect.stall);
      else if (effect.type === "terminate") void this.#main.call("endSession", effect.session);
      else if (effect.type === "save") void this.#save(effect);
      else void this.#fence(effect);
    }
    this.#setAlarm();
  }

  #setAlarm(): void {
    const tickMs = this.#machine.isActive ? performance.now() + lockTickMs : Infinity;
    const dueMs = Math.min(tickMs, this.#machine.dueMs);
    if (!this.#isStopped && dueMs < this.#alarm.dueMs) this.#alarm.set(dueMs);
  }

  /** Stores the rolls (the sets of members among which the lock counts a majority) before the machine acknowledges them. */
  async #save(effect: Extract<MigrationEffect, { type: "save" }>): Promise<void> {
    if (!(await this.#known.saveRolls())) return;
    const migrations = await this.#main.call("migrations");
    this.#carryOut(this.#machine.saved(readClocks(), effect, migrations));
  }

  /** Has the main thread hold back local writes to `names` for the lock's holder. A null `holder` lets them through again. */
  async #fence({
    token,
    holder,
    names,
  }: Extract<MigrationEffect, { type: "fence" }>): Promise<void> {
    const { membership } = this.#host.replica;
    const isOther = holder !== null && holder !== membership.identity.address;
    const name = isOther ? (membership.memberOf(holder)?.name ?? holder) : null;
    const own = await this.#main.call("fence", name, names);
    // Broadcast at once: the versions that others now wait for may be held back in a batch.
    this.#host.handle({ type: "hurry" });
    this.#carryOut(this.#machine.fenced(readClocks(), token, own));
  }
}
