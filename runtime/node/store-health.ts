/**
 * Decides whether this node is stalled, that is, whether its database makes no progress (ST01), and replaces a hung writer
 * process. The readiness check, the list of problems and the watchdog read the result here, and the network thread announces it to
 * peers.
 */
import { cannotStore, stalledAfterMs } from "../../core/stall/stall.ts";
import { classOfCode, isFileTrouble } from "../base/sqlite/error-class.ts";
import type { Logger } from "../engine/observe/logger.ts";
import { ofClients, StoreFailures } from "../engine/replication/store-failures.ts";
import type { MemberInfo, TransactResult } from "../engine/service/node-service.ts";
import type { WriterState } from "../engine/writer/client/store-client.ts";
import type { TransactionClient } from "../engine/writer/client/transaction-client.ts";

type Verdict = NonNullable<MemberInfo["stall"]>;
/** The writer's state, and how long the network thread's oldest request to the writer has waited. */
type Writer = WriterState & { readonly waitedMs: number };

export interface StoreHealthOptions {
  readonly log: Logger;
  /** A writer that has work, and uses no processor time for this long, is hung. */
  readonly hungAfterMs: number;
  readonly clients: Pick<
    TransactionClient,
    "waitedMs" | "silentMs" | "activity" | "transact" | "replaceWriter"
  >;
  /** Asks the network thread for the writer's state. */
  writer(): Promise<Writer>;
  nameOf(actor: string): string;
  changed(stall: Verdict | null): void;
}

/** The interval between checks ("looks") of the writer, which run while work is waiting or the node is stalled. */
const lookMs = 250;
/** The processor time between two checks that counts as work. A writer that only polls for a lock uses less. */
const leastWorkMs = 10;
const probeMs = 1000;
/** Peers' changes are retried more often than this, so without a new failure none of them waits any more. */
const retriedWithinMs = 30_000;

export class StoreHealth {
  stall: Verdict | null = null;
  readonly #options: StoreHealthOptions;
  readonly #clientLog: StoreFailures;
  #peerFailure: { readonly why: string; readonly atMs: number } | null = null;
  #clientFailure: string | null = null;
  /** The stall that the last check found, if work had waited too long. */
  #delay: Verdict | null = null;
  /** The writer's processor time at the last check, and for how long it has not changed. */
  #workedMs: number | null = null;
  #frozenMs = 0;
  #hasWorked = false;
  /**
   * How long a writer may hang before it is replaced. It doubles with each futile replacement, so that a very slow disk can
   * finish.
   */
  #patienceMs: number;
  #isSlow = false;
  #timer: NodeJS.Timeout | null = null;
  #probeDueMs = 0;
  #isClosed = false;

  constructor(options: StoreHealthOptions) {
    this.#options = options;
    this.#patienceMs = options.hungAfterMs;
    this.#clientLog = new StoreFailures(
      (level, message, fields) => options.log[level](fields, message),
      (why) => {
        this.#clientFailure = why;
        this.#judge();
      },
      ofClients,
    );
  }

  /** Why the node is not ready. A node that is merely busy stays ready, because a large transaction occupies all nodes at once. */
  get unready(): string | null {
    return cannotStore(this.stall) ? (this.stall as Verdict).detail : null;
  }

  /** Why the store cannot write, or null if it can. Unlike `unready`, it does not say whose writes have failed. */
  get storeFailing(): string | null {
    return this.#peerFailure?.why ?? this.#clientFailure ?? this.unready;
  }

  /** How long the writer has remained hung since it was declared hung. */
  get hungMs(): number {
    return Math.max(0, this.#frozenMs - this.#options.hungAfterMs);
  }

  /** Call when the main thread gives the writer work. */
  asked(): void {
    if (!this.#isClosed) this.#timer ??= setTimeout(() => void this.#look(), lookMs).unref();
  }

  /** Call when the network thread's work has waited for a while. */
  slow(): void {
    this.#isSlow = true;
    this.asked();
  }

  /** @param why why the store could not write the latest data from a peer; null if it could */
  received(why: string | null): void {
    this.#peerFailure = why === null ? null : { why, atMs: performance.now() };
    this.#judge();
  }

  /** Call when another program's lock has kept a transaction out. It is tried again. */
  locked(why: string): void {
    this.#clientLog.note(performance.now(), why);
  }

  transacted(result: TransactResult): void {
    if (result.type === "committed") {
      if (result.version !== null) this.#clientLog.note(performance.now(), null);
      return;
    }
    const { code, message, sqlite } = result.error;
    if (code === "disk_full" || isFileTrouble(sqlite) || classOfCode(sqlite) === "locked") {
      this.#clientLog.note(performance.now(), message);
    } else if (code === "internal") {
      const what = "a transaction failed because of a bug in Patina; nothing was changed";
      this.#options.log.error({ why: message }, what);
    }
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer ?? undefined);
  }

  async #look(): Promise<void> {
    const { clients } = this.#options;
    const isSuspect = this.#isSlow || clients.waitedMs > stalledAfterMs / 2;
    const writer = isSuspect ? await this.#options.writer() : null;
    if (this.#isClosed) return;
    if (writer !== null) this.#examine(writer);
    this.#timer = null;
    this.#judge();
    if (this.stall?.cause === "failing") void this.#probe();
    if (this.#isSlow || clients.waitedMs > 0) this.asked();
  }

  #examine(writer: Writer): void {
    const { clients, hungAfterMs } = this.#options;
    const { activity } = clients;
    const waitedMs = Math.max(clients.waitedMs, writer.waitedMs);
    const silentMs = Math.max(clients.silentMs, writer.silentMs);
    const isSilent = silentMs > lookMs;
    this.#isSlow = waitedMs > lookMs;
    const isStill = writer.workedMs !== null && writer.workedMs === this.#workedMs;
    // Counting checks, not time, keeps a pause of the whole machine from being blamed on the writer.
    const isFrozen = isSilent && isStill && activity !== "kept migration";
    this.#frozenMs = isFrozen ? this.#frozenMs + lookMs : 0;
    this.#hasWorked ||=
      writer.workedMs === null || writer.workedMs - (this.#workedMs ?? Infinity) >= leastWorkMs;
    this.#workedMs = writer.workedMs;
    // A stall ends at a lower limit than it begins. Each change is announced to all members, so the state must not flap.
    const limitMs = this.#delay === null ? stalledAfterMs : stalledAfterMs / 2;
    this.#delay = waitedMs < limitMs ? null : this.#causeOf(writer, silentMs, activity);
    if (!isSilent) {
      this.#workedMs = null;
      this.#hasWorked = false;
      this.#patienceMs = hungAfterMs;
    } else if (this.#frozenMs >= this.#patienceMs) {
      this.#patienceMs *= 2;
      clients.replaceWriter(`it has done nothing for ${Math.round(this.#frozenMs / 1000)} s`);
    }
  }

  #causeOf(
    { job, actor }: WriterState,
    silentMs: number,
    activity: TransactionClient["activity"],
  ): Verdict {
    if (silentMs < stalledAfterMs)
      return { cause: "overloaded", detail: "the writer does not keep up with its work" };
    if (this.#frozenMs >= this.#options.hungAfterMs)
      return { cause: "hung", detail: "the writer process is not responding" };
    if (activity === "transaction")
      return { cause: "busy", detail: "a client's transaction occupies the writer" };
    if (!this.#hasWorked && activity === null)
      return { cause: "busy", detail: "the writer waits for the disk or for a lock" };
    if (activity !== null || job === "schema change")
      return { cause: "migrating", detail: "a migration occupies the writer" };
    if (job !== "merge")
      return { cause: "busy", detail: "the node's own work occupies the writer" };
    const whose = actor === null ? "other nodes" : this.#options.nameOf(actor);
    return { cause: "merging", detail: `the writer is merging changes of ${whose}` };
  }

  /** Tries a write to find out whether the disk works again, since a node that is not ready gets no writes from clients. */
  async #probe(): Promise<void> {
    if (performance.now() < this.#probeDueMs) return;
    this.#probeDueMs = Infinity;
    // Even an empty transaction commits its outcome.
    const request = { statements: [], timeoutMs: null, idempotencyKey: null };
    const { type } = await this.#options.clients.transact(request);
    const nowMs = performance.now();
    this.#probeDueMs = nowMs + probeMs;
    if (type === "failed" || this.#isClosed) return;
    this.#clientLog.note(nowMs, null);
    if (nowMs - (this.#peerFailure?.atMs ?? nowMs) >= retriedWithinMs) this.received(null);
  }

  get #failure(): Verdict | null {
    const why = this.#peerFailure?.why ?? this.#clientFailure;
    const what = this.#peerFailure === null ? "writes from clients" : "changes from peers";
    return why === null ? null : { cause: "failing", detail: `could not store ${what}: ${why}` };
  }

  #judge(): void {
    const before = this.stall;
    const stall = (this.stall = this.#failure ?? this.#delay);
    if (stall !== null) this.asked();
    if (stall?.detail === before?.detail) return;
    this.#options.changed(stall);
    if (stall?.cause === before?.cause) return;
    const { log } = this.#options;
    if (stall === null) log.info({}, "the node is no longer stalled");
    else if (stall.cause === "hung") log.error({}, stall.detail);
    else log.info({ why: stall.detail }, "the node is stalled");
  }
}
