/**
 * The event loop around a replica. Messages, due timers and answers of the store become events. Effects go to the
 * transport, the timers and the store. Events are handled one at a time, and the store's answers in the order in which
 * it did the work.
 */
import type { ActorId, Address } from "../../../../core/base/ids.ts";
import { formatHlc, type Hlc } from "../../../../core/clock/hlc.ts";
import { heldFor } from "../../../../core/schema/canary.ts";
import { isCopyTimestamp, tellsTime } from "../../../../core/crdt/copy-timestamp.ts";
import type { ActorDoubt } from "../../../../core/node/actor-watch.ts";
import type { ReplicaConfig } from "../../../../core/node/config.ts";
import type {
  AbsentMember,
  Effect,
  Event,
  FreshAuthor,
  Notice,
  Plane,
  StoreRequest,
  StoreResponse,
} from "../../../../core/node/event.ts";
import { Replica } from "../../../../core/node/replica.ts";
import type { Chunk, StoreSummary } from "../../../../core/node/store.ts";
import { Directory } from "../../../../core/swim/directory.ts";
import type { Identity } from "../../../../core/swim/identity.ts";
import { traceCensus, traceChanges } from "../../../../core/trace/changes.ts";
import { RareEvents } from "../../../../core/trace/rare-events.ts";
import { kindOf } from "../../../../core/wire/envelope.ts";
import { Contention } from "../../transport/contention.ts";
import type { LiveEvent, LiveState } from "../../observe/live-trace.ts";
import { behindFailure, failedPrefix } from "../../store/database/isolation.ts";
import type { HeldVersion } from "../../store/merge/quarantine.ts";
import type { Opened } from "../../writer/client/store-client.ts";
import { DueTimers } from "./due-timers.ts";
import { LagWindow } from "./monitoring/lag-window.ts";
import { noteBuffers } from "../../../base/process/dead-buffers.ts";
import { SystemRng } from "../../../base/process/random.ts";
import { RefusedVersions } from "./refused-versions.ts";
import { assert } from "../../../../core/base/assert.ts";
import type { StoredSchema } from "../../writer/messages.ts";

export interface ReplicaHostOptions {
  readonly identity: Identity;
  readonly opened: Opened;
  readonly config: ReplicaConfig;
  readonly doubt: ActorDoubt;
  send(to: Address, plane: Plane, reliable: boolean, bytes: Uint8Array, bulk?: boolean): void;
  store(request: StoreRequest, done: (response: StoreResponse) => void): void;
  notice(notice: Notice): void;
  /** Called when the node may start writing. @param fresh if set, it must switch to a fresh actor first */
  actor(fresh: FreshAuthor | null): void;
  /** Peers hold this node's regional versions up to `upTo`. It may now change region, unless it has written a later one. */
  handedOver(upTo: number): void;
  /** The node must be rebuilt from a peer's snapshot. Called repeatedly until it is. */
  needsSnapshot(need: SnapshotNeed): void;
  /**
   * The store holds this version but has not applied it. Called before `moved`.
   * @param why null if the wait is intended
   */
  quarantined(version: HeldVersion, why: string | null): void;
  /** Versions of this actor were applied or committed here. */
  moved(actor: ActorId): void;
  trace(event: LiveEvent): void;
  /** Reports how late timers ran. */
  late(ms: number): void;
  /** A handler threw, so an invariant is broken. The host has stopped. */
  broke(error: unknown): void;
}

export interface SnapshotNeed {
  readonly why: string;
  /** The peers that can supply a snapshot. */
  readonly peers: readonly Address[];
  /** The era (the number of the latest purge) that enough members report. */
  readonly era: number;
}

const purgedWithout = "the other nodes have made a purge without this node";
const oddOne = "this node's rows differ from those of all members that hold the same versions";

const maxStagedTimestamps = 4096;

export class ReplicaHost {
  readonly replica: Replica;
  readonly lag = new LagWindow();
  readonly counters = {
    appliedVersions: 0,
    appliedCells: 0,
    lostCells: 0,
    quarantinedVersions: 0,
    rejectedVersions: 0,
    farFutureStamps: 0,
    storeFailures: 0,
    commits: 0,
    committedBytes: 0,
    rejectedMessages: 0,
    overflows: 0,
    divergences: 0,
    repairedRows: 0,
    collections: 0,
  };
  /** How many versions and partial versions were received from peers. */
  received = 0;
  /** Whether the live trace has a listener. */
  tracing = false;
  readonly #options: Omit<ReplicaHostOptions, "opened">;
  readonly #timers: DueTimers;
  readonly #contention = new Contention();
  readonly #refused = new RefusedVersions();
  /** The timestamps of versions that were staged lately, so that their wait counts as lag. */
  readonly #stagedTimestamps = new Map<string, Hlc | undefined>();
  readonly #rareEvents: RareEvents;
  #schemaHash: string;
  readonly #now = { monoMs: 0, wallMs: 0 };
  readonly #out: Effect[] = [];
  readonly #waiting: Event[] = [];
  readonly #arrived: { readonly from: Address; readonly bytes: Uint8Array }[] = [];
  #handling = false;
  #stopped = false;

  /** `opened` is not kept, to save memory: it lists all actors. */
  constructor({ opened, ...options }: ReplicaHostOptions) {
    this.#options = options;
    const { identity, config, doubt } = options;
    this.replica = new Replica({
      self: identity,
      actor: opened.actor,
      holdings: opened.holdings,
      staged: opened.staged,
      summary: opened.summary,
      config,
      rng: new SystemRng(),
      directory: new Directory(),
      schema: opened.schema.hash,
      doubt,
      collection: opened.collection,
      beganMs: opened.beganMs,
      moves: opened.movesTo !== null,
    });
    this.#rareEvents = new RareEvents(opened.collection);
    this.#schemaHash = opened.schema.hash;
    this.#timers = new DueTimers(
      (token) => this.handle({ type: "timer", token }),
      (ms) => {
        this.#contention.late(ms);
        options.late(ms);
      },
    );
  }

  /** The highest version of this node that the protocol knows of. */
  get ownHead(): number {
    return this.replica.ledger.get(this.replica.actor)?.head ?? 0;
  }

  /** Like `ownHead`, for this node's writes to regional tables. */
  get regionalHead(): number {
    const { regional } = this.replica;
    return regional?.tracker.get(regional.actor)?.head ?? 0;
  }

  message(from: Address, plane: Plane, bytes: Uint8Array): void {
    if (this.tracing) {
      const msg = kindOf(bytes) ?? "unknown";
      this.#options.trace({ k: "recv", from, plane, msg, bytes: bytes.length });
    }
    if (plane !== "gossip") this.handle({ type: "message", from, plane, bytes });
    else if (this.#arrived.push({ from, bytes }) === 1) queueMicrotask(() => this.#handleArrived());
  }

  /** Broadcast messages that were read together get one time of arrival, so that they are forwarded and stored together. */
  #handleArrived(): void {
    const arrived = this.#arrived.splice(0);
    const atMs = performance.now();
    arrived.forEach(({ from, bytes }, i) => {
      const more = i + 1 < arrived.length;
      this.handle({ type: "message", from, plane: "gossip", bytes, more }, atMs);
    });
  }

  committed(chunks: readonly Chunk[], summary: StoreSummary): void {
    const first = chunks[0];
    if (first !== undefined) {
      assert(first.version > 0, "a commit with changes has a version");
      this.counters.commits++;
      for (const { payload } of chunks) this.counters.committedBytes += payload.length;
      if (this.tracing) {
        const { actor, version, hlc } = first;
        const changes = traceChanges(chunks);
        this.#options.trace({
          k: "commit",
          actor,
          version,
          hlc: formatHlc(hlc),
          changes,
          ...traceCensus(chunks),
        });
      }
    }
    this.handle({ type: "committed", chunks, summary, busy: this.#contention.busy });
    if (first !== undefined) this.#reportApplied(first.actor);
  }

  /** Call when the schema has changed or quarantined versions were applied. @param waiting whether any remain */
  schemaChanged(
    { hash, regionalDrops }: StoredSchema,
    waiting: boolean,
    summary: StoreSummary,
  ): void {
    this.replica.schemaChanged(hash, waiting, regionalDrops);
    if (hash !== this.#schemaHash) this.#trace({ k: "schema", hash });
    this.#schemaHash = hash;
    this.handle({ type: "committed", chunks: [], summary });
    if (this.tracing) this.#options.trace(this.state());
  }

  #trace(event: LiveEvent | null): void {
    if (this.tracing && event !== null) this.#options.trace(event);
  }

  /** Handles an event, then any events that were raised meanwhile. */
  handle(event: Event, atMs = performance.now()): void {
    if (this.#stopped) return;
    if (this.#handling) {
      this.#waiting.push(event);
      return;
    }
    this.#handling = true;
    try {
      this.#handleOne(event, atMs);
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
        this.#handleOne(next, atMs);
      }
    } catch (error) {
      this.stop();
      this.#options.broke(error);
    } finally {
      this.#handling = false;
    }
  }

  absentMembers(): readonly AbsentMember[] {
    return this.replica.absentMembers({ monoMs: performance.now(), wallMs: Date.now() });
  }

  stop(): void {
    this.#stopped = true;
    this.#timers.stop();
  }

  #handleOne(event: Event, atMs: number): void {
    const now = this.#now;
    now.monoMs = atMs;
    now.wallMs = Date.now();
    const out = this.#out;
    assert(out.length === 0, "the effects of one event are run before the next event");
    this.replica.handle(now, event, out);
    for (let i = 0; i < out.length; i++) this.#runEffect(out[i] as Effect);
    out.length = 0;
  }

  #runEffect(effect: Effect): void {
    switch (effect.type) {
      case "send":
        this.#send(effect);
        break;
      case "timer":
        this.#timers.add(this.#now.monoMs, effect.token, effect.delayMs);
        break;
      case "store": {
        const { id, request } = effect;
        this.#options.store(request, (response) => this.#stored(id, request, response));
        break;
      }
      case "author":
        this.#options.actor(effect.fresh);
        break;
      case "outdated": {
        const { peers, era } = effect;
        this.#trace(this.#rareEvents.outdated("forgotten"));
        this.#options.needsSnapshot({ peers, era, why: purgedWithout });
        break;
      }
      case "outlier":
        this.#trace(this.#rareEvents.outdated("outlier"));
        this.#options.needsSnapshot({ peers: [effect.peer], era: this.replica.era, why: oddOne });
        break;
      case "handedOver":
        this.#options.handedOver(effect.upTo);
        break;
      case "notify":
        this.#onNotice(effect.notice);
        break;
    }
  }

  #send({ to, plane, reliable, kind: msg, bytes, bulk }: Extract<Effect, { type: "send" }>): void {
    if (this.tracing) this.#options.trace({ k: "send", to, plane, msg, bytes: bytes.length });
    noteBuffers(bytes.length);
    this.#options.send(to, plane, reliable, bytes, bulk);
  }

  #stored(id: number, request: StoreRequest, response: StoreResponse): void {
    if (response.type === "failed") this.counters.storeFailures++;
    else assert(response.type === request.type, "the writer answers requests in order");
    if (request.type === "receive" && response.type === "failed") {
      this.#refused.refused(performance.now(), request.chunks);
    }
    if (request.type === "keepCollection" && response.type === "keepCollection") {
      this.#trace(this.#rareEvents.kept(request.collection));
    }
    this.handle({ type: "stored", id, response });
    if (request.type === "receive" && response.type === "receive") {
      this.#received(request, response);
    }
  }

  #received(
    request: Extract<StoreRequest, { type: "receive" }>,
    response: Extract<StoreResponse, { type: "receive" }>,
  ): void {
    const { counters } = this;
    const wallMs = Date.now();
    const nowMs = performance.now();
    const timestamps = new Map<string, Hlc>();
    for (const { actor, version, hlc } of request.chunks)
      timestamps.set(`${actor}/${version}`, hlc);
    const moved = new Set<ActorId>(
      [...request.overwritten, ...(response.unstaged ?? [])].map(({ actor }) => actor),
    );
    counters.appliedVersions += response.unlisted ?? 0;
    counters.farFutureStamps += response.farFuture;
    this.received += response.versions.length;
    for (const outcome of [...response.versions, ...(response.late ?? [])]) {
      const { actor, version } = outcome;
      switch (outcome.type) {
        case "applied": {
          counters.appliedVersions++;
          counters.appliedCells += outcome.won;
          counters.lostCells += outcome.lost;
          moved.add(actor);
          const key = `${actor}/${version}`;
          const written = timestamps.get(key) ?? this.#stagedTimestamps.get(key);
          if (written !== undefined && tellsTime(written, wallMs))
            this.lag.add(nowMs, actor, wallMs - written.ms);
          if (this.tracing) {
            const { won, lost } = outcome;
            this.#options.trace({ k: "apply", actor, version, via: request.via, won, lost });
          }
          break;
        }
        case "buffered":
          if (outcome.have === outcome.of) this.#noteStaged(`${actor}/${version}`, timestamps);
          if (this.tracing) {
            const { have, of } = outcome;
            this.#options.trace({ k: "buffer", actor, version, have, of });
          }
          break;
        case "quarantined": {
          const timestamp = timestamps.get(`${actor}/${version}`);
          const isCopy = timestamp !== undefined && isCopyTimestamp(timestamp, wallMs);
          const hasFailed = outcome.why.startsWith(failedPrefix);
          const isPlanned =
            (isCopy && !hasFailed) ||
            outcome.why === behindFailure ||
            heldFor(outcome.why) !== null;
          if (!isPlanned && !hasFailed) counters.quarantinedVersions++;
          this.#options.quarantined(
            { actor, version, why: outcome.why },
            isPlanned ? null : outcome.why,
          );
          moved.add(actor);
          break;
        }
        case "rejected":
          counters.rejectedVersions++;
          break;
        case "known":
          moved.add(actor);
          break;
      }
    }
    for (const actor of moved) this.#reportApplied(actor);
  }

  #noteStaged(key: string, timestamps: ReadonlyMap<string, Hlc>): void {
    if (this.#stagedTimestamps.size >= maxStagedTimestamps) this.#stagedTimestamps.clear();
    this.#stagedTimestamps.set(key, timestamps.get(key));
  }

  #reportApplied(actor: ActorId): void {
    if (this.tracing) this.#options.trace(this.state());
    this.#options.moved(actor);
  }

  #onNotice(notice: Notice): void {
    const { counters } = this;
    switch (notice.type) {
      case "rejected":
        counters.rejectedMessages++;
        break;
      case "overflow":
        counters.overflows += notice.count;
        break;
      case "divergence":
        counters.divergences++;
        break;
      case "collected":
        if (notice.why === null) counters.collections++;
        break;
      case "repaired":
        counters.repairedRows += notice.rows;
        break;
      case "need":
        if (this.tracing) {
          const { actor, from, to } = notice;
          this.#options.trace({ k: "need", actor, from, to });
        }
        break;
    }
    this.#options.notice(notice);
  }

  /** The node's data state, as a trace event. */
  state(): LiveState {
    const { hash, rows } = this.replica.summary;
    const { heads, gaps } = this.books();
    const state = { k: "state", hash, heads, gaps, rows } as const;
    return this.replica.waiting ? { ...state, waiting: 1 } : state;
  }

  /**
   * The highest version held of each actor, and how many known versions are not held.
   * @param isListed chooses the heads. It is asked in the order of the actors' ids.
   */
  books(isListed: (actor: ActorId) => boolean = () => true): {
    readonly heads: Record<string, number>;
    readonly gaps: number;
  } {
    const heads: Record<string, number> = {};
    let gaps = 0;
    const { ledger: all, regional } = this.replica;
    for (const tracker of [...all.actors(), ...(regional?.tracker.actors() ?? [])]) {
      const { head } = tracker;
      if (head > 0 && isListed(tracker.actor)) heads[tracker.actor] = head;
      if (tracker.behind > 0) gaps += this.behind(tracker.actor);
    }
    return { heads, gaps };
  }

  /** Versions that the store has failed to write, in addition to the gaps in the version tracker. */
  refusedVersions(): number {
    const headOf = (actor: ActorId): number => this.replica.booksOf(actor)?.head ?? 0;
    return this.#refused.above(performance.now(), headOf);
  }

  /** Versions of one actor known to be missing. */
  behind(actor: ActorId): number {
    return this.replica.behind(this.#now, actor);
  }
}
