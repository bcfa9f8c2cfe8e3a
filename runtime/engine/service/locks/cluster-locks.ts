/** Makes the locks of this node's PostgreSQL sessions hold across the cluster, by asking the other members (`core/locks`). */
import type { ActorId } from "../../../../core/base/ids.ts";
import type { LockOutcome, LockWish } from "../../../../core/locks/port.ts";
import type { Head } from "../../../../core/wire/migration-messages.ts";
import { machineMs } from "../../../base/process/clock.ts";
import { limitedWait } from "./limited-wait.ts";
import type { LockOwner } from "./lock-owner.ts";
import { ServiceError } from "../node-service.ts";
import { deadlock, lockTimeout, TransactionError } from "../transaction-error.ts";

/** How often a waiting request reports which local sessions wait for its session, so that deadlocks across nodes can be detected. */
const reportMs = 500;
/** The least time allowed for asking the members. A shorter timeout must not fail a free lock that merely takes a round trip. */
const askingMs = 1000;

interface Network {
  /** @returns null if the request was released first, or the node stops */
  acquire(wish: LockWish): Promise<LockOutcome | null>;
  /** @returns the names of the members for which the request was waiting */
  release(id: number, committed: readonly Head[]): Promise<readonly string[]>;
  /** @returns whether the session still has all its locks */
  confirm(owner: number): Promise<boolean>;
  holdsUp(id: number, owners: readonly number[]): void;
  /** A node that is still joining does not know the members. @throws ServiceError */
  ready(): Promise<void>;
}

/** What the network thread asks of the main thread. */
export type LockCalls = Pick<ClusterLocks, "tellHolder">;

export interface ClusterWish extends Pick<LockWish, "locks" | "waits"> {
  readonly owner: LockOwner;
  /** May be Infinity. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
  /** Called if the member of this name has taken one of the locks too, and this holder must yield. */
  readonly lost: (member: string) => void;
  /** Called if the named member is blocked by these locks while this node's database has made no progress for a long time. */
  readonly stalled?: (member: string) => void;
  /** Called now and then while the request waits. */
  readonly waiting?: () => void;
}

export interface Grant extends Extract<LockOutcome, { type: "granted" }> {
  release(): void;
}

export type Refusal = Extract<LockOutcome, { type: "refused" }>;

export class ClusterLocks {
  /** The generation of the last grant. A statement that has run since need not run again for another grant of that generation. */
  generation = 0;
  readonly #network: Network;
  readonly #wishes = new Map<number, ClusterWish>();
  readonly #grants = new WeakMap<LockOwner, Set<number>>();
  /**
   * Each actor's last version whose commit was reported to a client. It is sent with each release, so the next holder waits for
   * it.
   */
  readonly #committed = new Map<ActorId, number>();
  #ids = 0;

  constructor(network: Network) {
    this.#network = network;
  }

  committed(actor: ActorId, version: number): void {
    // A repeated transaction is answered with the version of its first attempt.
    this.#committed.set(actor, Math.max(version, this.#committed.get(actor) ?? 0));
  }

  /**
   * Acquires the locks, and resolves once this node has the writes of their previous holders. Only a request that does not wait
   * can be refused. Conflicts between this node's own sessions are left to the caller. @throws ServiceError
   */
  async take(wish: ClusterWish): Promise<Grant | Refusal> {
    if (wish.timeoutMs >= askingMs) return await this.#ask(wish);
    const untilMs = machineMs() + wish.timeoutMs;
    const answer = await this.#ask({ ...wish, waits: false, timeoutMs: askingMs });
    if (answer.type === "granted" || !wish.waits) return answer;
    return await this.#ask({ ...wish, timeoutMs: untilMs - machineMs() });
  }

  async #ask(wish: ClusterWish): Promise<Grant | Refusal> {
    const { owner, locks, waits, signal } = wish;
    const untilMs = machineMs() + wish.timeoutMs;
    await limitedWait(this.#network.ready(), wish.timeoutMs, signal, lockTimeout);
    const id = ++this.#ids;
    const report = setInterval(() => {
      this.#network.holdsUp(id, owner.heldUp);
      wish.waiting?.();
    }, reportMs);
    this.#wishes.set(id, wish);
    const decided = this.#network.acquire({ id, owner: owner.id, locks, waits });
    const outcome = await limitedWait(decided, untilMs - machineMs(), signal, lockTimeout)
      .catch(async (error: unknown) => {
        throw naming(await this.#release(id), error);
      })
      .finally(() => clearInterval(report));
    if (outcome?.type === "granted") {
      this.generation = Math.max(this.generation, outcome.generation);
      const grants = this.#grants.get(owner) ?? new Set();
      this.#grants.set(owner, grants.add(id));
      const release = (): void => {
        grants.delete(id);
        void this.#release(id);
      };
      return { ...outcome, release };
    }
    this.#wishes.delete(id);
    if (outcome === null) throw new ServiceError("shutting_down", "the node is stopping");
    if (outcome.type === "deadlock") throw deadlock();
    return outcome;
  }

  hasGrants(owner: LockOwner): boolean {
    return (this.#grants.get(owner)?.size ?? 0) > 0;
  }

  /** Whether the session still has all its locks. After a pause of the node, this waits for the members (LK10). */
  confirm(owner: LockOwner): Promise<boolean> {
    return this.#network.confirm(owner.id);
  }

  tellHolder(id: number, news: "lost" | "stalled", member: string): void {
    this.#wishes.get(id)?.[news]?.(member);
  }

  #release(id: number): Promise<readonly string[]> {
    this.#wishes.delete(id);
    const committed = Array.from(this.#committed, ([actor, version]) => ({ actor, version }));
    return this.#network.release(id, committed);
  }
}

function naming(awaited: readonly string[], error: unknown): unknown {
  const isTimeout = error instanceof TransactionError && error.reason === "locked";
  if (!isTimeout || awaited.length === 0) return error;
  const members = awaited.slice(0, 10).join(", ");
  return lockTimeout(`it was waiting for a lock, an answer or the writes of node ${members}`);
}
