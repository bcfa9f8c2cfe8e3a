/** Answers the main thread's requests to the network thread: waits, status, schema and checks. */
import type { ActorId, Address } from "../../../core/base/ids.ts";
import { WireError } from "../../../core/wire/wire-error.ts";
import type { Transport, TransportTls } from "../../transport/transport.ts";
import type { Sealing } from "./signatures/signing.ts";
import type { SchemaSource } from "../../store/sql/schema-source.ts";
import type {
  CommittedVersion,
  SchemaNews,
  StoreAnswer,
  StoreInfo,
} from "../../writer/messages.ts";
import type { StoreClient } from "../../writer/client/store-client.ts";
import type { JoinWatch } from "../../../core/wait/join-watch.ts";
import type { WaitResult } from "../../../core/wait/waits.ts";
import { decodeHost, encodeHost } from "../../../core/wire/host-messages.ts";
import type { SnapshotExchange } from "./snapshots/exchange.ts";
import { LiveQuestions } from "./peers/live-questions.ts";
import { LoopDelay } from "./monitoring/loop-delay.ts";
import type {
  ClusterRequest,
  MigrateReply,
  NetRequest,
  NetStatus,
  PlanReply,
} from "../net-messages.ts";
import { netStatus, totals } from "./net-status.ts";
import type { ReplicaHost } from "./replica-host.ts";
import type { Reports } from "./reports.ts";
import { QuarantinedVersions } from "./quarantined-versions.ts";
import { SchemaQuestions } from "./peers/schema-questions.ts";
import { WaitHost } from "./wait-host.ts";

/** The components of a node. Each is null until it has started. */
export interface NodeParts {
  readonly reports: Reports;
  store: StoreClient | null;
  host: ReplicaHost | null;
  transport: Transport | null;
  /** Null where versions are not signed. */
  sealing: Sealing | null;
}

const storeInfoKeptMs = 1000;
/** How long a canary order waits for the other nodes to apply it. */
const canaryKnownMs = 5000;

export class NetRequests {
  readonly loopDelay = new LoopDelay();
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
  /** Null until the replica exists. */
  #waits: WaitHost | null = null;
  #info: { readonly at: number; readonly info: StoreInfo } | null = null;

  constructor(parts: NodeParts, rotate: (tls: TransportTls) => Promise<string | null>) {
    this.#parts = parts;
    this.#rotate = rotate;
  }

  start(host: ReplicaHost, join: JoinWatch): void {
    const isQuarantined = this.quarantined.hasAny.bind(this.quarantined);
    this.#waits = new WaitHost({ replica: host.replica, join, isQuarantined }, (to, message) => {
      // The version that is asked about may still be in a batch.
      if (message.kind === "askApplied") host.hurry();
      this.#parts.transport?.send(to, "host", true, encodeHost(message));
    });
  }

  stop(): void {
    this.#waits?.stop();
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
    if (message.kind === "applied" || message.kind === "askApplied")
      this.#waits?.heard(from, message);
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
    this.#waits?.moved(actor);
  }

  async #waitApplied(actor: ActorId, version: number, timeoutMs: number): Promise<boolean> {
    return (await this.#waits?.wait({ actor, version, peers: null, timeoutMs }))?.applied === 1;
  }

  async #waitPeers({
    version,
    peers,
    timeoutMs,
    author = this.#parts.host?.replica.actor,
  }: Extract<NetRequest, { type: "waitPeers" }>): Promise<WaitResult> {
    const waited = this.#waits?.wait({ actor: author as ActorId, version, peers, timeoutMs });
    return (await waited) ?? { wanted: typeof peers === "number" ? peers : 1, applied: 0 };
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
        version_waits: this.#waits?.machine.forVersions ?? 0,
        peer_waits: this.#waits?.machine.forPeers ?? 0,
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
