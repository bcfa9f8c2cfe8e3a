/** Acquires and renews cluster-wide locks. See `docs/discovery/locks.md` (guarantees) and `docs/reference/agreement.md` (API). */
import { nameOf } from "./address.ts";
import type { Connection } from "./connection.ts";
import { brokenOff, PatinaError, withOutcome } from "./patina-error.ts";
import { isTransient, pause, repeat } from "./repeat.ts";
import { type LockAction, type LockState, lockTtl, maxLockWrites } from "./wire/locks.ts";

/** The options of `PatinaClient.lock`. */
export interface LockOptions {
  /** Seconds without a renewal until the lock is lost: from 2 to 60. Others get it after twice that time. Default: 15. */
  readonly ttl?: number;
  /** Seconds to wait for the lock before failing with `timeout`; 0 tries once. Default: no limit. */
  readonly wait?: number;
  /** The value of the lock's key while it is held, such as the holder's address. */
  readonly value?: string;
  /** Cancels the wait. It has no effect once the lock is held. */
  readonly signal?: AbortSignal;
  /** Called when the wait begins and when its reason changes, with a text such as `held by "web-1:4711"`. */
  readonly onWait?: (reason: string) => void;
}

/** A lock that was acquired. It is renewed until it is released or lost. */
export interface Lock {
  /** The fencing token: every later holder has a higher one. */
  readonly token: number;
  /** Aborted when the lock is released or lost. After a loss its reason is a `PatinaError` with the code `lock_lost`. */
  readonly signal: AbortSignal;
  /** Call when the work has stopped, also after a loss. It never fails: if no node answers, the lock expires. */
  release(): Promise<void>;
}

/** A node that cannot reach a majority of the voters reports that within this time. */
const verdictMs = 6000;
/** How long a failed wait delays its error for the release, which goes on if the voters are out of reach. */
const releaseGraceMs = 500;

/** The locks that one client holds. Each moves with the client on a failover, and records its writes for the next holder. */
export class HeldLocks {
  readonly #holders = new Set<Contender>();

  async acquire(connection: Connection, name: string, options: LockOptions): Promise<Lock> {
    const contender = new Contender(connection, name, options);
    const lock = await contender.acquire();
    const { signal } = lock;
    if (!signal.aborted) this.#holders.add(contender);
    signal.addEventListener("abort", () => this.#holders.delete(contender));
    return lock;
  }

  /** Runs a statement's request once the node has applied the writes made under the held locks. @throws PatinaError */
  at<T>(node: URL, request: () => Promise<T>): Promise<T> {
    if (this.#holders.size === 0) return request();
    return Promise.all(Array.from(this.#holders, (holder) => holder.moveTo(node))).then(request);
  }

  wrote(actor: string, version: number): void {
    for (const holder of this.#holders) holder.wrote(actor, version);
  }
}

/** One use of a lock, as a lease: opens a session, waits for the lock, and renews it until it is released or lost. */
class Contender {
  readonly #connection: Connection;
  readonly #name: string;
  readonly #options: LockOptions;
  readonly #ttlMs: number;
  /** How long a request blocks, and how late its answer may be. That leaves time to renew at two other nodes. */
  readonly #stepMs: number;
  readonly #ended = new AbortController();
  #session: string | null = null;
  /** When the lock expires: one TTL after the last successful renewal was sent, since its answer may have been delayed. */
  #heldUntilMs = 0;
  #whyNotRenewed = "";
  /** The node that last granted the lock, and so has the writes of all holders so far. */
  #grantedAt: URL | null = null;
  /** This holder's last version of each actor, oldest first. */
  readonly #wrote = new Map<string, number>();

  constructor(connection: Connection, name: string, options: LockOptions) {
    this.#connection = connection;
    this.#name = name;
    this.#options = options;
    this.#ttlMs = 1000 * (options.ttl ?? lockTtl.usual);
    this.#stepMs = this.#ttlMs / 5;
  }

  async acquire(): Promise<Lock> {
    const { wait = Infinity, signal = this.#ended.signal } = this.#options;
    if (!(wait >= 0)) throw new PatinaError("bad_parameter", "wait must be at least 0", 0);
    const close = (): void => this.#lose("the client was closed");
    this.#ended.signal.addEventListener("abort", this.#connection.whenClosed(close));
    if (this.#connection.closed) close();
    let token: number;
    try {
      token = await this.#wait(1000 * wait, AbortSignal.any([signal, this.#ended.signal]));
    } catch (error) {
      // A request without an answer may have acquired the lock, or may yet. It cannot once its session has ended.
      const released = new AbortController();
      void this.#release().then(() => released.abort());
      await pause(releaseGraceMs, released.signal);
      throw error;
    }
    void this.#watchClock();
    void this.#renew(token);
    const current = (): AbortSignal => this.#checkClock();
    let released: Promise<void> | undefined;
    return {
      token,
      // Check for expiry on each access, because timers do not run while the program is busy.
      get signal() {
        return current();
      },
      release: () => (released ??= this.#release()),
    };
  }

  /** After a failover, acquires the lock again at `node`, which first catches up with the holders' writes. @throws PatinaError */
  async moveTo(node: URL): Promise<void> {
    if (node === this.#grantedAt) return;
    const { signal } = this.#ended;
    try {
      const { state } = await this.#post(node, "acquire", {}, signal);
      if (state === "held") this.#grantedAt = node;
      else this.#lose("its key was deleted, or its session has ended");
    } catch (error) {
      // Without the lock the statement is an ordinary one.
      if (!signal.aborted) throw error instanceof PatinaError ? withOutcome(error, false) : error;
    }
  }

  wrote(actor: string, version: number): void {
    const before = this.#wrote.get(actor) ?? 0;
    this.#wrote.delete(actor);
    this.#wrote.set(actor, Math.max(before, version));
  }

  async #wait(waitMs: number, signal: AbortSignal): Promise<number> {
    const endMs = performance.now() + waitMs;
    let hasReachedNode = false;
    // The first request does not block: the node may be at its limit of blocking requests, and the lock may be free.
    let blockMs = 0;
    const attempt = async (node: URL): Promise<LockState> => {
      const ttl = this.#ttlMs / 1000;
      this.#session ??= (
        await this.#post<{ session: string }>(node, "open", { ttl }, signal)
      ).session;
      hasReachedNode = true;
      this.#grantedAt = node;
      const nowMs = performance.now();
      this.#heldUntilMs = nowMs + this.#ttlMs;
      const wait = Math.max(0, Math.min(blockMs, endMs - nowMs)) / 1000;
      return await this.#post(node, "acquire", { wait, value: this.#options.value }, signal);
    };
    for (let reported = ""; ; ) {
      let why: PatinaError | null = null;
      let reason = "it is held, or its last holder may still be stopping";
      try {
        const answer = await repeat(this.#connection, { retries: 0, signal, attempt });
        blockMs = this.#stepMs;
        if (answer.state === "waiting" && answer.holder)
          reason = `held by ${JSON.stringify(answer.holder)}`;
        if (answer.state === "lost") this.#session = null;
        if (answer.state === "held") {
          if (this.#heldUntilMs - performance.now() > 2 * this.#stepMs) return answer.token;
          why = new PatinaError("timeout", "the node answers too slowly for this ttl", 0);
        }
      } catch (error) {
        if (!isTransient(error) || (error.code === "unreachable" && !hasReachedNode)) throw error;
        why = error;
        blockMs = 0;
        await pause(Math.min(this.#stepMs / 8, Math.max(0, endMs - performance.now())), signal);
      }
      const waited = waitMs > 0 ? ` after ${waitMs / 1000} s` : "";
      if (performance.now() >= endMs)
        throw (
          why ??
          new PatinaError("timeout", `lock "${this.#name}" is not free${waited}: ${reason}`, 0)
        );
      reason = why?.message ?? reason;
      if (reason !== reported) this.#options.onWait?.((reported = reason));
    }
  }

  async #renew(token: number): Promise<void> {
    const { signal } = this.#ended;
    for (let waitMs = 0; !signal.aborted; ) {
      const { node } = this.#connection;
      const askedMs = performance.now();
      try {
        const answer = await this.#post(node, "renew", { wait: waitMs / 1000 }, signal);
        this.#checkClock();
        if (answer.state !== "held" || answer.token !== token)
          return this.#lose("its key was deleted, or its session has ended");
        this.#heldUntilMs = askedMs + this.#ttlMs;
        this.#whyNotRenewed = "";
        waitMs = this.#stepMs;
      } catch (error) {
        this.#whyNotRenewed = `: ${(error as Error).message}`;
        if (!signal.aborted) this.#connection.leave(node);
        waitMs = 0;
        await pause(this.#stepMs / 8, signal);
      }
    }
  }

  async #watchClock(): Promise<void> {
    while (!this.#checkClock().aborted)
      await pause(this.#heldUntilMs - performance.now(), this.#ended.signal);
  }

  #checkClock(): AbortSignal {
    if (performance.now() >= this.#heldUntilMs)
      this.#lose(`it was not renewed for ${this.#ttlMs / 1000} s${this.#whyNotRenewed}`);
    return this.#ended.signal;
  }

  #lose(why: string): void {
    this.#ended.abort(new PatinaError("lock_lost", `lost lock "${this.#name}": ${why}`, 0));
  }

  async #release(): Promise<void> {
    this.#ended.abort();
    if (this.#session === null || this.#connection.closed) return;
    const signal = AbortSignal.timeout(1.5 * verdictMs);
    const attempt = (node: URL) => this.#post(node, "release", {}, signal);
    await repeat(this.#connection, { retries: 4, signal, attempt }).catch(() => {});
  }

  async #post<T = LockState>(
    node: URL,
    action: LockAction,
    fields: { ttl?: number; wait?: number; value?: string | undefined },
    cancel: AbortSignal,
  ): Promise<T> {
    cancel.throwIfAborted();
    const lateMs = action === "renew" ? this.#stepMs : verdictMs;
    const late = AbortSignal.timeout(Math.ceil(1000 * (fields.wait ?? 0) + lateMs));
    const wrote = Array.from(this.#wrote, (pair) => pair.join(":")).slice(-maxLockWrites);
    const body = JSON.stringify({ name: this.#name, session: this.#session, ...fields, wrote });
    const [path, signal] = [`/v1/locks/${action}`, AbortSignal.any([cancel, late])];
    try {
      return await this.#connection.json<T>({ method: "POST", path, body, node, signal });
    } catch (error) {
      cancel.throwIfAborted();
      throw late.aborted
        ? brokenOff(`${nameOf(node)} did not answer in time; it or the voters may be slow`)
        : error;
    }
  }
}
