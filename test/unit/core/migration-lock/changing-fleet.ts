/** Runs `core/migration-lock` without replicas, so that hosts come and go far faster than migrations spread. */
import { type Address, actorId } from "../../../../core/base/ids.ts";
import type { Now } from "../../../../core/node/event.ts";
import { obstacleTo } from "../../../../core/migration-lock/majority.ts";
import type {
  HeldMigrationLock,
  MigrationEffect,
  MigrationView,
} from "../../../../core/migration-lock/port.ts";
import { MigrationLock, lockTickMs } from "../../../../core/migration-lock/migration-lock.ts";
import { decodeHost, encodeHost } from "../../../../core/wire/host-messages.ts";
import type { Head, Rolls } from "../../../../core/wire/migration-messages.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";
import type { MemberStatus } from "../../../../core/members/member-view.ts";

/** Each migration must have seen all earlier ones, so one number says which of them a host holds. */
const actor = actorId("a".repeat(32));

export interface Host {
  readonly elector: number;
  /** Hosts reach each other if they are on the same side. */
  side: number;
  state: "up" | "down" | "stopped" | "ended";
  held: number;
  saved?: Rolls;
  migrationLock: MigrationLock;
}

const addressOf = ({ elector }: Host) => String(elector) as Address;
const headsOf = ({ held }: Host): Head[] => (held === 0 ? [] : [{ actor, version: held }]);

export class ChangingFleet {
  readonly hosts: Host[] = [];
  readonly rng;
  committed = 0;
  /** How many migrations were allowed on a host that lacked an earlier one. */
  repeated = 0;
  sentBytes = 0;
  /** The chance that a host fetches a peer's migrations in a tick. */
  syncChance = 0.5;
  readonly #migrating = new Set<Host>();
  #nowMs = 0;
  #underWay: (() => void)[] = [];

  constructor(hosts: number, seed = "1") {
    this.rng = createRng(seed);
    for (let i = 0; i < hosts; i++) this.join();
    this.run(4000);
  }

  get running(): Host[] {
    return this.hosts.filter(({ state }) => state === "up");
  }

  join(side = 0): Host {
    const host = { elector: this.hosts.length, side, state: "up", held: 0 } as Host;
    this.hosts.push(host);
    this.restart(host);
    return host;
  }

  restart(host: Host): void {
    host.migrationLock = new MigrationLock(this.#viewOf(host), this.rng, host.saved);
    this.change(host, { state: "up" });
  }

  change(host: Host, changes: Partial<Pick<Host, "side" | "state">>): void {
    Object.assign(host, changes);
    for (const { migrationLock } of this.running) migrationLock.membersChanged(this.#now);
  }

  beginMigration(host: Host): void {
    this.#migrating.add(host);
    const wish = { names: [], after: headsOf(host), commits: true };
    this.#carryOut(host, host.migrationLock.hold(this.#now, wish));
  }

  /** Whether a migration that writes rows commits on this host. */
  migrates(host: Host): boolean {
    const before = this.committed;
    this.beginMigration(host);
    for (let ms = 0; this.#migrating.has(host) && ms < 100_000; ms += lockTickMs)
      this.run(lockTickMs);
    return this.committed > before;
  }

  run(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#nowMs += lockTickMs) {
      for (const step of this.#underWay.splice(0)) {
        if (this.rng.below(3) === 0) this.#underWay.push(step);
        else step();
      }
      const { running } = this;
      for (const host of running) {
        const peer = running[this.rng.below(running.length)]!;
        if (peer.side === host.side && this.rng.unit() < this.syncChance)
          host.held = Math.max(host.held, peer.held);
        if (host.migrationLock.isActive || host.migrationLock.dueMs <= this.#nowMs)
          this.#carryOut(host, host.migrationLock.tick(this.#now));
      }
    }
  }

  get #now(): Now {
    return { monoMs: this.#nowMs, wallMs: this.#nowMs };
  }

  #viewOf(host: Host): MigrationView {
    const memberOf = (other: Host): MemberStatus[] => {
      if (other === host || other.state === "ended") return [];
      const state = other.side === host.side ? other.state : "down";
      return [{ address: addressOf(other), name: "", elector: other.elector, state }];
    };
    return {
      self: addressOf(host),
      elector: host.elector,
      isReady: true,
      members: () => this.hosts.flatMap(memberOf),
      holds: ({ version }) => version <= host.held,
      stallOf: () => null,
      heads: () => headsOf(host),
      absentDigest: () => 1,
      isInRegion: () => true,
    };
  }

  /** Gives the host's present process an input some ticks from now. */
  #later(host: Host, input: (migrationLock: MigrationLock) => MigrationEffect[]): void {
    const { migrationLock } = host;
    this.#underWay.push(() => {
      if (host.state === "up" && host.migrationLock === migrationLock)
        this.#carryOut(host, input(migrationLock));
    });
  }

  #carryOut(host: Host, effects: readonly MigrationEffect[]): void {
    for (const effect of effects) {
      if (effect.type === "held") this.#commit(host, effect.migrationLock);
      else if (effect.type === "send") this.#send(host, effect);
      else if (effect.type === "fence") {
        const own = { shared: { actor, version: 0 }, regional: null };
        this.#later(host, (migrationLock) =>
          migrationLock.fenced(this.#now, effect.token, { ...own, migrations: headsOf(host) }),
        );
      } else if (effect.type === "save") {
        this.#later(host, (migrationLock) => {
          host.saved = migrationLock.rolls;
          return migrationLock.saved(this.#now, effect, headsOf(host));
        });
      }
    }
  }

  #send(from: Host, { to, message }: Extract<MigrationEffect, { type: "send" }>): void {
    const peer = this.hosts[Number(to)]!;
    const bytes = encodeHost({ kind: "migration", message });
    const sent = decodeHost(bytes);
    this.sentBytes += bytes.length;
    this.#later(peer, (migrationLock) =>
      peer.side === from.side && sent?.kind === "migration"
        ? migrationLock.message(this.#now, addressOf(from), sent.message)
        : [],
    );
  }

  #commit(host: Host, migrationLock: HeldMigrationLock): void {
    this.#migrating.delete(host);
    if (obstacleTo({ converts: false, writes: true }, migrationLock, "none") === null) {
      if (host.held < this.committed) this.repeated++;
      host.held = ++this.committed;
    }
    this.#carryOut(host, host.migrationLock.release(this.#now));
  }
}
