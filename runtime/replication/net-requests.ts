/** Answers the main thread's requests to the network thread: waits, status, schema and checks. */
import type { ActorId, Address } from "../../core/base/ids.ts";
import { WireError } from "../../core/wire/wire-error.ts";
import type { Transport, TransportTls } from "../transport/transport.ts";
import type { Sealing } from "./sealing.ts";
import type { SchemaSource } from "../store/sql/schema-source.ts";
import type { CommittedVersion, SchemaNews, StoreAnswer, StoreInfo } from "../writer/messages.ts";
import type { StoreClient } from "../writer/store-client.ts";
import { decodeHost, encodeHost, type Past } from "./host-messages.ts";
import type { SnapshotExchange } from "./snapshots/exchange.ts";
import { LiveQuestions } from "./live-questions.ts";
import { LoopDelay } from "./loop-delay.ts";
import type {
  ClusterRequest,
  MigrateReply,
  NetRequest,
  NetStatus,
  PlanReply,
} from "./net-messages.ts";
import type { PeersWanted } from "../service/node-service.ts";
import { netStatus, totals } from "./net-status.ts";
import { PeerWaits } from "./peer-waits.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { Reports } from "./reports.ts";
import { QuarantinedVersions } from "./quarantined-versions.ts";
import { SchemaQuestions } from "./schema-questions.ts";
import { VersionWaits } from "./version-waits.ts";

/** The components of a node. Each is null until it has started. */
export interface NodeParts {
  readonly reports: Reports;
  store: StoreClient | null;
  host: ReplicaHost | null;
  transport: Transport | null;
  /** Null where versions are not signed. */
  sealing: Sealing | null;
}

/** How long a wait on behalf of a peer is kept. */
const peerQuestionMs = 120_000;
const storeInfoKeptMs = 1000;
/** How long a canary order waits for the other nodes to apply it. */
const canaryKnownMs = 5000;

export class NetRequests {
  readonly loopDelay = new LoopDelay();
  /** Waits for a single version. */
  readonly #versionWaits: VersionWaits;
  /** Waits for all of an author's versions up to a given one. */
  readonly #pastWaits: VersionWaits;
  readonly quarantined = new QuarantinedVersions();
  /** Unknown peers and malformed data that the transport rejected. */
  rejectedDoors = 0;
  readonly schemas = new SchemaQuestions(
    (to, message) => this.#parts.transport?.send(to, "host", true, encodeHost(message)),
    (peer) => this.#parts.reports.send({ type: "schemaHint", peer }),
  );
  readonly live = new LiveQuestions(
    (to, message) => this.#parts.transport?.send(to, "host", true, encodeHost(message)),
    (peer, id, names) => this.#parts.reports.send({ type: "liveAsked", peer, id, names }),
  );
  snapshots: SnapshotExchange | null = null;
  readonly #parts: NodeParts;
  readonly #rotate: (tls: TransportTls) => Promise<string | null>;
  readonly #peerWaits = new PeerWaits();
  #info: { readonly at: number; readonly info: StoreInfo } | null = null;

  constructor(parts: NodeParts, rotate: (tls: TransportTls) => Promise<string | null>) {
    this.#parts = parts;
    this.#rotate = rotate;
    this.#versionWaits = new VersionWaits((actor, version) => {
      const held = parts.host?.replica.booksOf(actor)?.held.has(version) ?? false;
      return held && !this.quarantined.has(actor, version);
    });
    this.#pastWaits = new VersionWaits((actor, version) => {
      const ledger = parts.host?.replica.booksOf(actor);
      const isWhole = ledger !== undefined && ledger.lacking(1, version).length === 0;
      return isWhole && !this.quarantined.hasUpTo(actor, version);
    });
  }

  answer(request: NetRequest): Promise<unknown> {
    switch (request.type) {
      case "waitApplied":
        return this.#waitApplied(request.actor as ActorId, request.version, request.timeoutMs);
      case "waitPeers":
        return this.#waitPeers(request);
      case "status":
        return this.#status();
      case "migrate":
        return this.#migrate(request.schema);
      case "planSchema":
        return this.#planSchema(request.schema);
      case "changeSchema":
        return this.#changeSchema(request);
      case "undoSchema":
      case "adoptRows":
        return this.#changeSchema(request);
      case "orderCanary":
        return this.#changeSchema(request);
      case "check":
        return this.#check();
      case "rotate":
        return this.#rotate(request.tls);
      case "askSchema":
        return this.schemas.ask(request.peer as Address);
      case "hintSchema":
        this.schemas.hint(request.peer as Address);
        return Promise.resolve(null);
      case "askLive":
        return this.live.ask(this.#reachable(), request.names);
      case "ping":
        return Promise.resolve({ storeBusyMs: this.#parts.store?.busyMs ?? 0 });
    }
  }

  /** Handles a message on the `host` channel, outside the protocol. */
  hostMessage(from: Address, bytes: Uint8Array): void {
    let message: ReturnType<typeof decodeHost>;
    try {
      message = decodeHost(bytes);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const why = error.message;
      this.#parts.reports.rareLog("warn", "a host sent what cannot be read", { from, why });
      return;
    }
    if (message === null || this.schemas.heard(performance.now(), from, message)) return;
    if (this.live.heard(performance.now(), from, message)) return;
    if (this.snapshots?.heard(from, message) === true) return;
    if (message.kind === "applied") {
      this.#peerApplied(from, message.id, message.past);
      return;
    }
    if (message.kind !== "askApplied") return;
    const { id, actor, version } = message;
    this.#versionWaits.add(actor, version, performance.now() + peerQuestionMs, () => {
      const { replica } = this.#parts.host as ReplicaHost;
      const isRegional = replica.regional?.ledger.get(actor) !== undefined;
      const own = isRegional ? replica.regional.author : replica.actor;
      const past = { actor: own, version: replica.booksOf(own)?.head ?? 0 };
      this.#parts.transport?.send(from, "host", true, encodeHost({ kind: "applied", id, past }));
    });
  }

  #reachable(): readonly Address[] {
    const membership = this.#parts.host?.replica.membership;
    const self = membership?.identity.address;
    return (membership?.members() ?? []).flatMap(({ address, state }) => {
      return address !== self && isReachable(state) ? [address] : [];
    });
  }

  /** Call when versions of this author were applied. */
  moved(actor: ActorId): void {
    this.#versionWaits.moved(actor);
    this.#pastWaits.moved(actor);
  }

  /** Drops expired waits. */
  sweep(nowMs: number): void {
    this.#versionWaits.sweep(nowMs);
    this.#pastWaits.sweep(nowMs);
  }

  #peerApplied(from: Address, id: number, past: Past | undefined): void {
    if (!this.#peerWaits.isForDecision(id)) {
      this.#peerWaits.applied(from, id);
      return;
    }
    // An older release does not report its own head, so its answer cannot count for `decided`.
    if (past === undefined) return;
    const applied = (): void => this.#peerWaits.applied(from, id);
    if (past.version === 0) applied();
    else {
      const untilMs = performance.now() + peerQuestionMs;
      this.#pastWaits.add(past.actor, past.version, untilMs, applied);
    }
  }

  #waitApplied(actor: ActorId, version: number, timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve(false), timeoutMs);
      const ends = (applied: boolean): void => {
        clearTimeout(timer);
        resolve(applied);
      };
      const untilMs = performance.now() + timeoutMs;
      if (!this.#versionWaits.add(actor, version, untilMs, () => ends(true))) ends(false);
    });
  }

  async #waitPeers({
    version,
    peers,
    timeoutMs,
    author = this.#parts.host?.replica.actor,
  }: Extract<NetRequest, { type: "waitPeers" }>): Promise<{
    readonly wanted: number;
    readonly applied: number;
  }> {
    const begunMs = performance.now();
    // The client may have got its answer before the protocol learned of the version.
    if (author !== undefined) await this.#waitApplied(author as ActorId, version, timeoutMs);
    const leftMs = timeoutMs - (performance.now() - begunMs);
    return this.#askPeers(author as ActorId, version, peers, leftMs);
  }

  #askPeers(
    actor: ActorId,
    version: number,
    peers: PeersWanted,
    timeoutMs: number,
  ): Promise<{ readonly wanted: number; readonly applied: number }> {
    const { host } = this.#parts;
    if (host === null) {
      return Promise.resolve({ wanted: typeof peers === "number" ? peers : 0, applied: 0 });
    }
    const { membership, actor: own } = host.replica;
    const { address: self, region } = membership.identity;
    const isForDecision = peers === "decided";
    const asked = membership
      .members()
      .filter(({ address, state, region: theirs }) => {
        // Writes to regional tables go only to members of the region.
        if (actor !== own && theirs !== region) return false;
        // `decided` includes down members: one that is cut off may be writing the same rows.
        return address !== self && (isReachable(state) || (isForDecision && state === "down"));
      })
      .map(({ address }) => address);
    const wanted = typeof peers === "number" ? peers : asked.length;
    host.hurry();
    const ask = (to: Address, id: number): void => {
      const question = encodeHost({ kind: "askApplied", id, actor, version });
      this.#parts.transport?.send(to, "host", true, question);
    };
    return new Promise((resolve) => {
      this.#peerWaits.begin(asked, { wanted, isForDecision }, timeoutMs, ask, resolve);
    });
  }

  async #status(): Promise<NetStatus> {
    const info = await this.#storeInfo();
    const { host, store, transport } = this.#parts;
    return netStatus({
      host,
      store,
      info,
      transport,
      loopDelay: this.loopDelay.recent(performance.now()),
      counters: {
        ...sealCounters(this.#parts.sealing),
        rejected_at_the_door_total: this.rejectedDoors,
        db_held_versions: info?.canaries.reduce((sum, { held }) => sum + held, 0) ?? 0,
        version_waits: this.#versionWaits.size + this.#pastWaits.size,
        peer_waits: this.#peerWaits.size,
      },
    });
  }

  async #storeInfo(): Promise<StoreInfo | null> {
    const nowMs = performance.now();
    if (this.#info !== null && nowMs - this.#info.at < storeInfoKeptMs) return this.#info.info;
    const { store } = this.#parts;
    // Do not make a status request wait behind a busy store.
    if (store === null || store.busyMs > storeInfoKeptMs) return this.#info?.info ?? null;
    const answer = await store.call({ type: "info" });
    if (answer.type === "info") this.#info = { at: nowMs, info: answer.info };
    return this.#info?.info ?? null;
  }

  async #migrate(schema: readonly SchemaSource[]): Promise<MigrateReply> {
    const answer = await this.#parts.store?.call({ type: "migrate", schema });
    if (answer?.type !== "migrated") return refused(answer);
    this.tookSchema(answer);
    const { schema: stored, changed, news } = answer;
    return { type: "migrated", schema: stored, changed, news };
  }

  async #planSchema(schema: readonly SchemaSource[]): Promise<PlanReply> {
    const answer = await this.#parts.store?.call({ type: "planSchema", schema });
    return answer?.type === "planned" ? answer : refused(answer);
  }

  async #changeSchema(command: ClusterRequest): Promise<MigrateReply> {
    const { store, host } = this.#parts;
    const answer = await store?.call(command);
    if (answer?.type !== "schemaChanged") return refused(answer);
    this.tookSchema(answer);
    this.#info = null;
    for (const { chunks, summary } of answer.versions) host?.committed(chunks, summary);
    const { schema: stored, versions } = answer;
    const known = command.type === "orderCanary" ? await this.#awaitPeersOfOrder(versions) : [];
    const news = [...answer.news, ...known];
    return { type: "migrated", schema: stored, changed: versions.length > 0, news };
  }

  /** Waits for the other nodes to apply the order, and reports how many did, so that the operator can rely on it. */
  async #awaitPeersOfOrder([order]: readonly CommittedVersion[]): Promise<readonly string[]> {
    const version = order?.chunks[0]?.version;
    if (version === undefined) return [];
    const request = { type: "waitPeers", version, peers: "all", author: undefined } as const;
    const { wanted, applied } = await this.#waitPeers({ ...request, timeoutMs: canaryKnownMs });
    if (applied === wanted) return wanted === 0 ? [] : [`all ${wanted} other nodes know it`];
    return [
      `${applied} of ${wanted} other nodes know it; the rest follow once they can be reached`,
    ];
  }

  /** Records the store's new schema. */
  tookSchema({ schema, summary, quarantined }: SchemaNews): void {
    const { host } = this.#parts;
    this.schemas.statements = schema.statements;
    host?.schemaChanged(schema.hash, quarantined.length > 0, summary);
    for (const actor of this.quarantined.replace(quarantined)) this.moved(actor);
  }

  async #check(): Promise<readonly { readonly where: string; readonly what: string }[]> {
    const answer = await this.#parts.store?.call({ type: "check" });
    if (answer?.type === "checked") return answer.problems;
    const what = answer?.type === "failed" ? answer.why : "the store is closed";
    return [{ where: "file", what }];
  }
}

function refused(answer: StoreAnswer | undefined): Extract<MigrateReply, { type: "refused" }> {
  const why = answer?.type === "failed" ? answer.why : "the store is closed";
  return { type: "refused", why };
}

function sealCounters(sealing: Sealing | null): Record<string, number> {
  if (sealing === null) return {};
  const { waiting, keys, ...counts } = sealing.stats();
  return { ...totals(counts, "seals_"), seals_waiting: waiting, author_keys: keys };
}

/** Whether a member in this state counts as reachable. */
export function isReachable(state: string): boolean {
  return state === "alive" || state === "suspect";
}
