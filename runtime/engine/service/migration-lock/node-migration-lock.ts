/**
 * Shares the cluster's migration lock (`core/migration-lock`), which one node at a time may hold, among this node's sessions and
 * operators' commands. Each of those has a claim, which lists the tables to fence: to block for clients on all members.
 */
import type { MigrationRequest } from "../../../../core/migration-lock/asker.ts";
import type {
  Absentee,
  FencedHeads,
  HeldMigrationLock,
} from "../../../../core/migration-lock/port.ts";
import { fenceNames, type Fences } from "./fences.ts";
import type { ChangeHistory } from "../../store/migration/conversion/change-history.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Stall } from "../../../../core/stall/stall.ts";
import type { Head } from "../../../../core/wire/migration-messages.ts";
import { ServiceError } from "../node-service.ts";
import { cancelled } from "../transaction-error.ts";
import { Claim } from "./claim.ts";

/** How long the answer to a migration waits for the members to apply it. Their tables stay fenced until they have. */
const publishMs = 5000;
const terminateMs = 5000;
const idleCheckMs = 250;
const idled = "it idled for longer than patina.idle_in_migration_timeout";

interface Network {
  /** @returns null if the migration lock was released or lost first */
  hold(wish: MigrationRequest): Promise<HeldMigrationLock | null>;
  release(): void;
  /** Has the node that holds the migration lock end this session. */
  terminate(session: number): void;
  /** A node that is still joining does not know the members. @throws ServiceError */
  ready(): Promise<void>;
  hasOtherRegions(): boolean;
}

/** What the network thread asks of the main thread, through which all clients' writes pass. */
export type MigrationLockCalls = Pick<NodeMigrationLock, (typeof migrationLockCalls)[number]>;
export const migrationLockCalls = [
  "fence",
  "migrations",
  "catchUp",
  "lostMigrationLock",
  "endSession",
] as const;

export class NodeMigrationLock {
  readonly fences: Fences;
  history: ChangeHistory = { latest: [], foreign: 0 };
  readonly #network: Network;
  readonly #actor: () => ActorId;
  readonly #claims = new Set<Claim>();
  /** `#written` is the last version committed under the lock. Members must apply `#published` before they lift a fence. */
  #written: Head | null = null;
  #published: Head | null = null;
  /** Why the node has last lost the migration lock. */
  #stall: Stall | null = null;
  #idleCheck: NodeJS.Timeout | undefined;

  constructor(fences: Fences, network: Network, actor: () => ActorId) {
    this.fences = fences;
    this.#network = network;
    this.#actor = actor;
  }

  get hasOtherRegions(): boolean {
    return this.#network.hasOtherRegions();
  }

  committed(version: number): void {
    if (this.#claims.size > 0) this.#written = { actor: this.#actor(), version };
  }

  /**
   * Acquires the lock for a claim. Resolves when the members have fenced its tables and their writes to those tables have arrived
   * here. The caller must later call `end`.
   * @throws ServiceError
   */
  hold(
    claim: Claim,
    timeoutMs: number,
    signal: AbortSignal = new AbortController().signal,
  ): Promise<HeldMigrationLock> {
    return claim.during(async () => {
      await this.#network.ready();
      const untilMs = performance.now() + timeoutMs;
      for (;;) {
        const { losses } = claim;
        await claim.session?.resume(untilMs - performance.now(), signal);
        this.#claims.add(claim);
        this.#idleCheck ??= setInterval(() => this.#endIdleClaims(), idleCheckMs).unref();
        const migrationLock = await this.fences.limited(
          this.#holdAll(),
          untilMs - performance.now(),
          signal,
        );
        if (claim.losses === losses) return migrationLock ?? Promise.reject(cancelled());
        if (this.#stall?.cause === "failing") throw cannotMigrate(this.#stall);
      }
    });
  }

  /** Call after a commit. Each member lifts the fence of the claim's tables once it has applied what this node committed. */
  async publish(claim: Claim): Promise<void> {
    claim.tables.clear();
    claim.isCommitting = false;
    this.#published = this.#written;
    // This extra claim keeps the migration lock until slow members have the versions, even after the caller has gone on.
    const delivery = new Claim();
    this.#claims.add(delivery);
    const delivered = this.#holdAll().finally(() => this.end(delivery));
    await this.fences.limited(delivered, publishMs).catch(() => {});
  }

  end(claim: Claim): void {
    if (!this.#claims.delete(claim)) return;
    if (this.#claims.size > 0) this.#holdAll().catch(() => {});
    else this.#network.release();
  }

  /** Ends a session that holds the migration lock, on whichever node. @returns what was done @throws ServiceError */
  async terminate(id: number): Promise<string> {
    const { fences } = this;
    const who = fences.describeSession(id);
    if (who === null)
      throw new ServiceError("not_found", `no such session holds the migration lock: ${id}`, {
        hint:
          fences.migrationLock === null
            ? "no migration is running"
            : `${fences.migrationLock.who} has it`,
      });
    this.#network.terminate(id);
    const untilMs = performance.now() + terminateMs;
    try {
      while (fences.describeSession(id) !== null)
        await fences.changed(fences.generation, untilMs - performance.now());
    } catch {
      const why = `${who} still holds the migration lock after ${terminateMs / 1000} s`;
      throw new ServiceError("timeout", why, { hint: "try again, or stop that node" });
    }
    return `terminated ${who}`;
  }

  // Calls of the network thread

  /** @param holder the name of the migrating node; null if it is this one, or none */
  async fence(holder: string | null, names: readonly string[]): Promise<FencedHeads> {
    const own = await this.fences.set(holder, names);
    return { ...own, migrations: this.history.latest };
  }

  /** The latest migrations among all that the writer has applied by now. */
  async migrations(): Promise<readonly Head[]> {
    await this.fences.confirm();
    return this.history.latest;
  }

  catchUp(): void {
    this.fences.catchUp();
  }

  lostMigrationLock(stall: Stall): void {
    this.#stall = stall;
    for (const claim of this.#claims) claim.lose(`its node was stalled: ${stall.detail}`);
    this.#claims.clear();
    // A `hold` may still be on its way to the network thread, and would otherwise acquire the lock for no claim.
    this.#network.release();
  }

  endSession(id: number): void {
    for (const { session } of this.#claims) if (session?.id === id) session.terminate();
  }

  #endIdleClaims(): void {
    for (const claim of this.#claims) {
      if (!claim.hasIdledTooLong) continue;
      this.end(claim);
      claim.lose(idled);
    }
    if (this.#claims.size > 0) return;
    clearInterval(this.#idleCheck);
    this.#idleCheck = undefined;
  }

  #holdAll(): Promise<HeldMigrationLock | null> {
    const claims = [...this.#claims];
    const own = this.#published === null ? [] : [this.#published];
    return this.#network.hold({
      names: claims.flatMap(fenceNames),
      after: [...this.history.latest, ...own],
      blocksWrites: claims.some(({ tables }) => tables.size > 0),
      commits: claims.some(({ isCommitting }) => isCommitting),
    });
  }
}

function cannotMigrate({ detail }: Stall): ServiceError {
  return new ServiceError("disk_full", `cannot migrate on this node: ${detail}`, {
    hint: "run the migration on another node",
  });
}

const maxNamed = 10;

/** Such as `n2 (down), the former n5 at 10.0.0.5:8787 (stopped)`. */
export function describeAbsent(absent: readonly Absentee[]): string {
  const named = absent.slice(0, maxNamed).map(({ name, address, why, isReplaced }) => {
    const who = isReplaced === true ? `the former ${name} at ${address}` : name;
    return `${who} (${why})`;
  });
  const more = absent.length > maxNamed ? ` and ${absent.length - maxNamed} more` : "";
  return named.join(", ") + more;
}
