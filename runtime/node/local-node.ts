/**
 * The node's service on the main thread. Passes each request of the HTTP API to the thread or process that handles it.
 */
import { NodeAgreement } from "../engine/agreement/node-agreement.ts";
import type { CatalogApi } from "../engine/catalog/catalog-api.ts";
import { type ActorId, address } from "../../core/base/ids.ts";
import { ConfigError } from "../engine/config/config-error.ts";
import { answerCall, type Call, type Remote } from "../base/process/rpc.ts";
import { machineMs } from "../base/process/clock.ts";
import type { LiveRoom, ReaderRoom } from "../engine/config/memory.ts";
import type { NodeConfig } from "../engine/config/node-config.ts";
import type { Logger } from "../engine/observe/logger.ts";
import { LiveTrace } from "../engine/observe/live-trace.ts";
import { LiveProcess } from "../engine/live/host/live-process.ts";
import { InlineReader } from "../engine/readers/inline-reader.ts";
import { KnownSchema } from "../engine/readers/known-schema.ts";
import { ReaderPool } from "../engine/readers/reader-pool.ts";
import { readCertificate } from "../engine/security/certificate-info.ts";
import type { BackupOrigin } from "../engine/store/copies/backup-origin.ts";
import type { SchemaSource } from "../../core/schema/schema-source.ts";
import { refusals } from "../engine/writer/recovery.ts";
import { progressPathOf } from "../engine/writer/client/store-client.ts";
import { TransactionClient } from "../engine/writer/client/transaction-client.ts";
import type { ApiWorkers } from "../front/workers/api-workers.ts";
import { MemberList, nameOfActor } from "./member-list.ts";
import { NodeSchema } from "./node-schema.ts";
import { RecentCommits } from "./recent-commits.ts";
import { statusReport } from "./status-report.ts";
import { StoreHealth } from "./store-health.ts";
import { Gate, refusal } from "./gate.ts";
import { clockOffRemedy, clockOffText } from "../engine/observe/clock-text.ts";
import type {
  CallsOfNet,
  MainCalls,
  MigrateReply,
  NetCalls,
  NetFailure,
  NetOptions,
  NetReport,
  PeerSnapshot,
  Started,
} from "../engine/replication/net-messages.ts";
import type { TokenUse } from "../engine/service/member-questions.ts";
import { NetThread } from "./net-thread.ts";
import {
  type MemberInfo,
  type ChangeFilter,
  type NodeService,
  type NodeStatus,
  type QueryRequest,
  type QueryResult,
  type SchemaInfo,
  ServiceError,
  type Statement,
  type TransactRequest,
  type TransactResult,
  type WholeResult,
} from "../engine/service/node-service.ts";
import type { HandedOver } from "../../core/life/departure.ts";
import type { PurgeReport } from "../client/wire/node-status.ts";
import { purgeReport } from "./purge-report.ts";
import type { RevokeAnswer, RevokeRequest } from "../client/wire/revocation.ts";
import { NodeTurn, turnCalls } from "../engine/service/turn/node-turn.ts";
import { ClusterLocks } from "../engine/service/locks/cluster-locks.ts";
import { Fences } from "../engine/service/turn/fences.ts";
import type { Unused } from "../engine/writer/rebuild/verify-snapshot.ts";
import { NodeProblems } from "./problems/node-problems.ts";
import type { DecreesAnswer, SignedDecree } from "../client/wire/decrees.ts";
import { decreeFromJson } from "../engine/security/rulings.ts";
import { CurrentOverlay } from "../engine/readers/overlay.ts";
import { Notes } from "../engine/catalog/unstored/notes.ts";
import type { RevertMember } from "../engine/revert/revert-member.ts";
import { DamageWatch } from "./damage-watch.ts";

export interface LocalNodeOptions {
  readonly net: Omit<NetOptions, "clientSocket">;
  readonly log: Logger;
  readonly subscriptions: NodeConfig["subscriptions"];
  /** The version of Patina. */
  readonly version: string;
  /** Limits on reader processes and on open queries per reader. */
  readonly readers: ReaderRoom;
  readonly liveRoom: LiveRoom;
  /** Implements `reload`: the service itself reads no configuration files. */
  readonly reload: () => Promise<readonly string[]>;
  /** See `StoreHealthOptions`. Default: 10 s. */
  readonly hungAfterMs?: number;
  /** How many times the node was rebuilt in this process. */
  readonly rebuilds: number;
  /** Called when a peer's snapshot has arrived and the node must be rebuilt from it. */
  readonly leftBehind: (snapshot: PeerSnapshot) => void;
  /** Called when `leave` has succeeded, and the node must be stopped. */
  readonly left?: () => void;
  /** Answers hosts that want a certificate. */
  readonly joining?: MainCalls;
  /** Whether other members depend on this node alone for their certificates. */
  readonly isLastIssuer?: () => boolean;
  /** Called on a fatal failure. */
  readonly failed: (failure: { readonly why: string; readonly code: NetFailure }) => void;
}

/** The API worker processes. They have their own readers and are notified of changes. */
type OtherFronts = Pick<ApiWorkers, "readers" | "settled">;

/** A reader that has been idle this long is stopped: it costs about 30 MB. */
const readerIdleMs = 300_000;
/** The last reader is kept longer, so that occasional queries do not wait for a process to start. */
const lastReaderIdleMs = 3_600_000;
const needsRebuild = "the node must be rebuilt from a peer's snapshot";
const abandonedMessage =
  "could not hand over acknowledged writes: they may exist only in this database; keep it, and start the node again when it can reach a peer";
const unconfirmedMessage =
  "no member that keeps running has confirmed this node's versions: keep this database, or those of the stopped and unreachable members";
/** How long a stop waits for transactions that are already queued. */
const drainGraceMs = 1000;

export class LocalNode implements NodeService {
  readonly #options: LocalNodeOptions;
  readonly #transactions: TransactionClient;
  readonly #net: NetThread;
  readonly #readers: ReaderPool;
  readonly #inlineReader: InlineReader;
  readonly #members = new MemberList();
  readonly #trace: LiveTrace;
  readonly #schemas: NodeSchema;
  readonly #health: StoreHealth;
  readonly #damage: DamageWatch;
  readonly #gate = new Gate();
  readonly #commits = new RecentCommits();
  #isComplete = false;
  #needsRebuild = false;
  #leaves: Promise<readonly string[]> | null = null;
  #reverts: Promise<RevertMember> | null = null;
  #hasLeft = false;
  /** After a stop: what could not be handed over to other members. */
  handedOver: HandedOver | null = null;
  readonly #beganMs = machineMs();
  #started: Started | null = null;
  readonly #schema: KnownSchema;
  #joined: () => void = () => {};
  /** Resolves when the node first joins its cluster. */
  readonly joined = new Promise<void>((resolve) => {
    this.#joined = resolve;
  });
  clockOffSeconds: number | null = null;
  #isClockWrong = false;
  #withoutMajoritySinceMs: number | null = performance.now();
  sheds = false;
  /** The metrics of continuous backups, which keep them current. */
  backupCounts: NodeStatus["counters"] = {};
  /** Called when a client asks for something that may take memory. */
  asked: () => void = () => {};
  readonly live: LiveProcess;
  readonly turn: NodeTurn;
  readonly locks: ClusterLocks;
  /** With these two, the catalog's answers do not wait for any node's writer. */
  readonly notes = new Notes((notes, withdrawn) =>
    this.#net.send({ type: "notes", notes, withdrawn }),
  );
  readonly overlay = new CurrentOverlay();
  readonly problems: NodeProblems = new NodeProblems(this);
  readonly agreement: NodeAgreement;
  /** Null without `[catalog]`. */
  catalog: CatalogApi | null = null;
  #workers: OtherFronts = { readers: { size: 0, kills: 0, queued: 0 }, settled: async () => {} };
  #stopping = false;
  #stopped: (() => void) | null = null;
  #starting: ((started: Started) => void) | null = null;

  constructor(options: LocalNodeOptions) {
    this.#options = options;
    const { path } = options.net.db;
    this.#readers = new ReaderPool({
      path,
      overlay: this.overlay,
      ...options.readers,
      idleMs: readerIdleMs,
      lastIdleMs: lastReaderIdleMs,
    });
    this.#inlineReader = new InlineReader(path, this.overlay);
    this.#schema = new KnownSchema(this.#inlineReader);
    this.live = new LiveProcess({
      node: this,
      overlay: this.overlay,
      path,
      logPath: `${path}-live`,
      keepMs: options.subscriptions.keepMinutes * 60_000,
      logBytes: options.subscriptions.logMb * 2 ** 20,
      room: options.liveRoom,
      log: (level, message, fields) => options.log[level](fields ?? {}, message),
    });
    // Subscriptions that followed a database while it is filled would replay that to the clients that resume them.
    this.#gate.onReadable(() => {
      if (this.unreadable === null) this.live.restore();
      else this.live.suspend(refusal(this.unreadable));
    });
    this.#transactions = new TransactionClient({
      progressPath: progressPathOf(path),
      // A client that got its answer must be able to read its write.
      answering: () => this.#inlineReader.refresh(),
      asked: () => this.#health.asked(),
      locked: (why) => this.#health.locked(why),
      restart: (why) => this.#net.send({ type: "restartStore", why }),
      ended: (end) => options.failed(end),
    });
    this.#health = new StoreHealth({
      log: options.log,
      hungAfterMs: options.hungAfterMs ?? 10_000,
      clients: this.#transactions,
      writer: () => this.#net.call("writerState"),
      nameOf: (actor) => nameOfActor(this.members(), actor),
      changed: (stall) => this.#net.send({ type: "stall", stall }),
    });
    this.#damage = new DamageWatch(path, options.log);
    this.#net = new NetThread(
      { ...options.net, clientSocket: this.#transactions.key },
      () => this.#inlineReader.refresh(),
      (report) => this.#report(report),
      (error) => options.failed({ why: error.stack ?? error.message, code: "bug" }),
    );
    this.agreement = new NodeAgreement(
      (input) => this.#net.send({ type: "agreement", input }),
      (timeoutMs) => this.#awaitCluster(timeoutMs),
      this,
      options.log,
    );
    this.turn = new NodeTurn(
      new Fences(this.#transactions, options.net.name),
      {
        hold: (wish) => this.#net.call("holdTurn", wish),
        release: () => void this.#net.call("releaseTurn"),
        terminate: (session) => void this.#net.call("terminateSession", session),
        ready: () => this.#gate.pass(),
      },
      () => this.actorId as ActorId,
    );
    this.locks = new ClusterLocks({
      acquire: (wish) => this.#net.call("acquireLocks", wish),
      release: (id, committed) => this.#net.call("releaseLocks", id, committed),
      confirm: (owner) => this.#net.call("confirmLocks", owner),
      holdsUp: (id, owners) => void this.#net.call("locksHoldUp", id, owners),
      ready: () => this.#gate.pass(),
    });
    this.#schemas = new NodeSchema({
      turn: this.turn,
      known: this.#schema,
      builtIn: options.net.schema.filter(({ builtIn }) => builtIn === true),
      net: this.#net,
      members: this.#members,
      live: this.live,
      address: () => this.#started?.address ?? "",
      settled: () => this.#workers.settled(),
      log: options.log,
    });
    this.#trace = new LiveTrace({
      self: () => {
        const { name, gossip } = options.net;
        const at = address(this.#started?.address ?? gossip.addr);
        return { address: at, name, region: this.region, actor: this.actorId };
      },
      node: (address) => this.#members.node(address),
      schema: () => this.#schema.now.statements,
      present: () => this.#members.present(),
      wanted: (wanted) => this.#net.send({ type: "trace", wanted }),
      now: () => performance.now(),
    });
  }

  /** Resolves when the database is open and the node listens. Errors go to `failed` instead. */
  start(): Promise<Started> {
    return new Promise((resolve) => {
      this.#starting = resolve;
    });
  }

  /** The region in effect. It becomes the configured one once the node has moved there. */
  get region(): string {
    return this.#started?.region ?? this.#options.net.gossip.region;
  }

  get actorId(): string {
    return this.#started?.actorId ?? "";
  }

  get hasCaughtUp(): boolean {
    return this.#gate.state.hasData;
  }

  get unready(): string | null {
    return this.#gate.state.why ?? this.#damage.unready ?? this.#health.unready;
  }

  get unreadable(): string | null {
    return this.#gate.unreadable;
  }

  awaitReadable(timeoutMs: number | null = null): Promise<void> {
    return this.#gate.passRead(timeoutMs);
  }

  onReadable(changed: () => void): () => void {
    return this.#gate.onReadable(changed);
  }

  /** Why the node is not ready, if it has no running peer either and is not just stopping. */
  get #whyApart(): string | null {
    const { phase, why } = this.#gate.state;
    if (why === null || phase === "leaving") return null;
    const self = this.#started?.address;
    return this.members().some(({ state, addr }) => state === "alive" && addr !== self)
      ? null
      : why;
  }

  async #awaitCluster(timeoutMs: number): Promise<string | null> {
    if (this.#whyApart !== null) await this.#gate.pass(timeoutMs).catch(() => {});
    return this.#whyApart;
  }

  get schemaDifferingPeers(): number {
    return this.#schemas.differences.peers;
  }

  get catalogFailure(): string | null {
    return this.catalog?.failure ?? null;
  }

  /** The reader processes and the queries that wait for them. */
  get readers(): ReaderPool {
    return this.#readers;
  }

  /** Set once the front ends run. */
  tokenUses = (): Promise<readonly TokenUse[]> =>
    Promise.reject(new ServiceError("overloaded", "the node is starting"));

  joinWorkers(workers: OtherFronts): void {
    this.#workers = workers;
  }

  /** A method that the network thread answers. Fields are set before that thread exists. */
  #ofNet<Name extends keyof NetCalls>(name: Name): Remote<NetCalls[Name]> {
    return (...args) => this.#net.call(name, ...args);
  }

  // Client requests

  async transact(request: TransactRequest): Promise<TransactResult> {
    if (this.#stopping) throw stopping();
    this.asked();
    if (request.replay?.onlyReads === true) {
      if (this.unreadable !== null) await this.awaitReadable(request.timeoutMs);
    } else if (!this.#gate.isOpen) {
      if (request.isOwn !== true) await this.#gate.pass(request.timeoutMs, request.withdrawal);
      else if (this.#needsRebuild) throw new ServiceError("shutting_down", needsRebuild);
    }
    const isByClient = request.isOwn !== true && request.writesMirror !== true;
    if (isByClient && request.replay?.onlyReads !== true) this.#refuseIfClockIsWrong();
    const result = await (request.replay?.onlyReads === true
      ? this.#readers.rehearse(request, request.replay)
      : this.turn.fences.transact(request));
    if (result.type === "committed" && result.version !== null) {
      this.#commits.add(result.author ?? this.actorId, result.version);
      // Locks carry what clients write, and not the node's own records.
      if (isByClient) {
        const actor = (result.author ?? this.actorId) as ActorId;
        this.agreement.wrote({ actor, version: result.version });
      }
      this.locks.committed((result.author ?? this.actorId) as ActorId, result.version);
      if (result.author === undefined) this.turn.committed(result.version);
    }
    if (result.type === "failed") this.#schema.learnFrom(result.error);
    else if (request.replay?.migration) await this.#schemas.changed(result.schema ?? this.schema());
    this.#health.transacted(result);
    return result;
  }

  /** Under a wrong clock, a write would win or lose conflicts that it should not, also after the clock is set. */
  #refuseIfClockIsWrong(): void {
    const off = this.clockOffSeconds;
    if (this.#isClockWrong && off !== null)
      throw refusal(`the node takes no writes while ${clockOffText(off)}: ${clockOffRemedy}`);
  }

  queryNow(statement: Statement, schemaVersion?: number): WholeResult | null {
    if (this.#stopping || this.unreadable !== null) return null;
    return this.#inlineReader.query(statement, schemaVersion);
  }

  async query(request: QueryRequest): Promise<QueryResult> {
    if (this.unreadable !== null && request.allowIncomplete !== true)
      await this.awaitReadable(request.timeoutMs);
    if (this.#stopping) throw stopping();
    this.asked();
    return await this.#schema.learning(this.#readers.query(request));
  }

  schema(): SchemaInfo {
    return this.#schema.now;
  }

  onSchema(changed: () => void): () => void {
    return this.#schema.on(changed);
  }

  onChange(
    changed: Parameters<NodeService["onChange"]>[0],
    wish: ChangeFilter = { tables: null },
  ): () => void {
    return this.#transactions.listeners.add(changed, wish);
  }

  readonly waitApplied = this.#ofNet("waitApplied");

  readonly unapplied = this.#ofNet("unapplied");

  /** For the writes that did not pass `transact` in this run: a holder may have made any of them. */
  async #carryAllWrites(): Promise<void> {
    for (const head of await this.#net.call("ownHeads")) this.agreement.wrote(head);
  }

  readonly waitPeers: NodeService["waitPeers"] = this.#ofNet("waitPeers");

  get withoutMajorityMs(): number {
    const sinceMs = this.#withoutMajoritySinceMs;
    return sinceMs === null ? 0 : Math.max(1, Math.round(performance.now() - sinceMs));
  }

  catchUpWithMajority(timeoutMs: number): Promise<boolean> {
    return this.#net.call("checkMajority", { readsWrites: true, timeoutMs });
  }

  async changeCatalog(
    ...request: Parameters<CatalogApi["change"]>
  ): Promise<readonly string[] | null> {
    if (this.#stopping) throw stopping();
    return (await this.catalog?.change(...request)) ?? null;
  }

  readonly orderAgreement: NodeService["orderAgreement"] = async (order) => {
    const { carryOut } = await import("../engine/agreement/orders.ts");
    if (this.#stopping) throw stopping();
    return await carryOut(this, this.agreement.catalog, order);
  };

  readonly awaitedMembers = this.#ofNet("awaitedMembers");

  readonly actorNames = this.#ofNet("actorNames");

  readonly ownHeads = this.#ofNet("ownHeads");

  readonly rowState = this.#ofNet("rowState");

  /** Why the store makes no progress; null if it does. */
  get stall(): StoreHealth["stall"] {
    return this.#health.stall;
  }

  get databasePath(): string {
    return this.#options.net.db.path;
  }

  readonly askMembers: NodeService["askMembers"] = async (kind, request, options = {}) => {
    const { askMembers } = await import("./ask-members.ts");
    if (this.#stopping) throw stopping();
    return await askMembers(this.#net, kind, request, options);
  };

  readonly #answerMember: CallsOfNet["answerMember"] = async (question, region) => {
    const { answerMember } = await import("./ask-members.ts");
    return await answerMember({ node: this, region }, question);
  };

  /** Its code is loaded on first use. */
  reverts(): Promise<RevertMember> {
    return (this.#reverts ??= import("./node-revert.ts").then(({ revertMemberOf }) =>
      revertMemberOf({
        node: this,
        net: this.#net,
        name: this.#options.net.name,
        path: this.#options.net.db.path,
        region: () => this.region,
        mayWrite: async () => {
          await this.#gate.pass();
          this.#refuseIfClockIsWrong();
        },
        wrote: () => this.#carryAllWrites(),
      }),
    ));
  }

  async forgetMember(name: string, force = false): Promise<readonly string[]> {
    const answer = await this.#net.call("forgetMember", name, force);
    if (answer.type === "forgotten") return answer.addresses;
    if (answer.type === "minority") {
      throw new ServiceError(
        "refused",
        `cannot forget ${name}: this node does not reach a majority of the members, so it may be the one that is cut off`,
        {
          hint: "ask a node that does; if the absent members are all gone for good, use --force, since otherwise both sides would issue the same sequence numbers and run the same migrations",
        },
      );
    }
    const isSelf = name === this.#options.net.name || name === this.#started?.address;
    const remedy = isSelf
      ? "it is the node that you have asked; to remove it, run patina leave on its host"
      : "stop it, or wait until patina members shows it as down";
    const hint =
      answer.predecessors.length > 0
        ? `to forget an earlier host that had this name or address, give ${answer.predecessors.join(" or ")}`
        : remedy;
    throw new ServiceError("refused", `member ${name} is not down`, { hint });
  }

  async purge(timeoutMs: number): Promise<PurgeReport> {
    const erasures = await this.#net.call("purge", timeoutMs);
    if (erasures !== null) return purgeReport(erasures);
    throw new ServiceError("refused", "purges are turned off, so nothing is erased", {
      hint: "set db.forget_after_minutes to more than 0 on every member",
    });
  }

  terminateSession(id: number): Promise<string> {
    return this.turn.terminate(id);
  }

  readonly isRevoked = this.#ofNet("isRevoked");

  async revokeMember(request: RevokeRequest): Promise<RevokeAnswer> {
    const answer = await this.#net.call("revokeMember", request);
    if (typeof answer === "string") throw new ServiceError("refused", answer);
    return answer;
  }

  async decrees(signed: readonly SignedDecree[], awaitsMembers = true): Promise<DecreesAnswer> {
    const answer = await this.#net.call(
      "publishDecrees",
      signed.map(decreeFromJson),
      awaitsMembers,
    );
    if (typeof answer === "string") throw new ServiceError("refused", answer);
    await this.#workers.settled();
    return answer;
  }

  /** Signs again the decrees and revocations of former authorities. */
  readonly endorse = this.#ofNet("endorse");

  leave(force: boolean): Promise<readonly string[]> {
    return (this.#leaves ??= this.#leave(force).finally(() => (this.#leaves = null)));
  }

  async #leave(force: boolean): Promise<readonly string[]> {
    const { prepareToLeave } = await import("./leave.ts");
    if (this.#stopping) throw stopping();
    if (!force && this.#options.isLastIssuer?.() === true) {
      const hint = "the node stays; give another member ca.key and issuer.key_file, or use --force";
      throw new ServiceError("refused", "no other running member can renew certificates", { hint });
    }
    const done = await prepareToLeave(
      this,
      this.#gate,
      this.#net,
      this.#options.net.db.path,
      force,
    );
    this.#hasLeft = true;
    setImmediate(() => this.#options.left?.());
    return done;
  }

  readonly origins: NodeService["origins"] = async (table, key) => {
    if (this.#stopping) throw stopping();
    const origins = await this.#net.call("origins", table, key);
    if (origins === undefined)
      throw new ServiceError("store_failed", "could not read the row's clocks; see the node's log");
    return origins;
  };

  async status(isBrief = false, listsAllHeads = false): Promise<NodeStatus> {
    if (!isBrief) await this.#commits.reported(this);
    if (!isBrief) await this.catalog?.count();
    const net = await this.#net.call("status", listsAllHeads);
    const { name, gossip } = this.#options.net;
    const { hash, tables } = this.#schema.now;
    const counters = {
      ...net.counters,
      ...this.agreement.counters,
      ...this.backupCounts,
      stalled_members: this.members().filter(({ stall }) => stall).length,
      stalled: Number(this.#health.stall !== null),
    };
    const status = statusReport(
      { ...net, counters },
      {
        version: this.#options.version,
        name,
        actorId: this.actorId,
        freshAuthor: this.#started?.freshAuthor ?? null,
        nodeId: this.#started?.nodeId ?? "",
        clusterId: gossip.reseedId ?? gossip.clusterId,
        region: this.region,
        addr: this.#started?.address ?? gossip.addr,
        uptimeSeconds: (machineMs() - this.#beganMs) / 1000,
        unready: this.unready,
        unreadable: this.unreadable,
        phase: this.#gate.state.phase,
        storeFailing: this.#health.storeFailing,
        schema: { hash, tables },
        schemaDifferences: this.#schemas.differences.lines,
        schemaDifferingPeers: this.#schemas.differences.peers,
        rebuilds: this.#options.rebuilds,
        catalog: this.catalog?.status() ?? null,
        transactions: this.#transactions.waiting,
        readers: [this.#readers, this.#workers.readers],
        live: this.live,
      },
    );
    return isBrief ? status : await this.problems.addTo(status, net);
  }

  members(): readonly MemberInfo[] {
    return this.#members.all();
  }

  onMember(changed: (member: MemberInfo) => void): () => void {
    return this.#members.on(changed);
  }

  onTrace(line: (line: string) => void, planes: ReadonlySet<string> | null): () => void {
    return this.#trace.subscribe(line, planes);
  }

  async backup(path: string): Promise<void> {
    // A database that a reseed has discarded may hold rows that are worth a copy.
    if (!this.#isComplete) await this.awaitReadable();
    await this.#readers.backup(path, this.backupOrigin);
  }

  /** The metadata for a backup made now. */
  get backupOrigin(): BackupOrigin {
    const { name, gossip, tls } = this.#options.net;
    const cluster = tls === null ? null : readCertificate(tls.cert).cluster;
    return {
      made: new Date().toISOString(),
      version: this.#options.version,
      node: { name, id: this.#started?.nodeId ?? "", region: this.region },
      cluster: { id: gossip.clusterId, name: cluster, reseedId: gossip.reseedId ?? undefined },
    };
  }

  async reload(): Promise<readonly string[]> {
    try {
      return await this.#options.reload();
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      const hint = "nothing was changed; correct the configuration and reload again";
      throw new ServiceError("refused", error.message, { hint });
    }
  }

  /** Records in the live trace that the node is about to be rebuilt from this snapshot. */
  acceptSnapshot({ received: { from } }: PeerSnapshot): void {
    this.#trace.record({ k: "snapshot", from });
  }

  /** A new host may be rebuilt before it has joined, while the service manager or a program waits for `joined`. */
  continueAs(rebuilt: LocalNode): void {
    void rebuilt.joined.then(this.#joined);
  }

  /** Has another snapshot fetched. @param path where the last one is kept, if it is unconfirmed */
  snapshotUnused(verdict: Unused, path: string): void {
    this.#net.send({ type: "snapshotUnused", verdict, path });
  }

  // Operator requests

  migrate(schema: readonly SchemaSource[]): Promise<MigrateReply> {
    return this.#schemas.migrate(schema);
  }

  readonly planSchema: NodeService["planSchema"] = (schema) => this.#schemas.plan(schema);
  readonly operate: NodeService["operate"] = async (command) => {
    if (command.type !== "retryVersions") {
      await this.#gate.pass();
      this.#refuseIfClockIsWrong();
    }
    const done = await this.#schemas.operate(command);
    await this.#carryAllWrites();
    return done;
  };

  readonly check = this.#ofNet("check");

  /** @returns why the new certificates were refused; null if they are in use */
  readonly rotate = this.#ofNet("rotate");

  /** See `NetOptions.admitsPeers`. */
  readonly admitPeers = this.#ofNet("admitPeers");

  /** Whether a member of this name has ever signed a version. */
  readonly hasSigned = this.#ofNet("hasSigned");

  /** Whether a client is waiting for a write. */
  readonly isWriting = (): boolean => this.#transactions.isAsked;

  /**
   * Aborts the store's current client transaction because it uses too much memory.
   * @returns false if none is running
   */
  readonly endTransaction = (): boolean => this.#transactions.endTooLarge();

  /** Reports how long the writer has stayed hung; one that is at work counts as 0. Also checks that the network thread responds. */
  async pulse(): Promise<{ readonly storeBusyMs: number }> {
    await this.#net.call("writerState");
    return { storeBusyMs: this.#health.hungMs };
  }

  /** Marks the node as not ready and refuses new requests. */
  announceStop(): void {
    this.#gate.close();
    this.#stopping = true;
  }

  /** Leaves the cluster and closes the database. @param handsOver false if the node starts again at once */
  async stop(graceMs: number, handsOver = false): Promise<void> {
    this.announceStop();
    this.agreement.catalog = null;
    const closed = this.live.close();
    this.#damage.close();
    this.#readers.close();
    this.#inlineReader.close();
    await closed;
    await this.#transactions.drain(drainGraceMs);
    if (handsOver) await this.#handOver();
    this.#health.close();
    const stopped = new Promise<void>((resolve) => {
      this.#stopped = resolve;
    });
    this.#net.send({ type: "stop", graceMs, isForGood: this.#hasLeft });
    await stopped;
    this.#transactions.close();
    await this.#net.terminate();
  }

  async #handOver(): Promise<void> {
    const { log, net } = this.#options;
    const { unconfirmed, abandoned } = (this.handedOver = await this.#net.call("handOver"));
    if (abandoned > 0) log.error({ versions: abandoned, db: net.db.path }, abandonedMessage);
    else if (unconfirmed > 0 && this.members().length > 1)
      log.warn({ versions: unconfirmed, db: net.db.path }, unconfirmedMessage);
  }

  /** Ends threads and processes at once; the database is left as a crash would leave it. */
  async abandon(): Promise<void> {
    this.#health.close();
    this.#damage.close();
    this.live.abandon();
    this.#readers.close();
    this.#inlineReader.close();
    this.#transactions.close();
    await this.#net.terminate();
  }

  // Reports from the network thread

  #answer(call: Call<CallsOfNet>): void {
    const { name } = call;
    let target: Partial<CallsOfNet> | undefined = this.#options.joining;
    if (turnCalls.some((one) => one === name)) target = this.turn;
    else if (name === "tellHolder") target = this.locks;
    else if (name === "erase") target = this.live;
    else if (name === "answerMember") target = { answerMember: this.#answerMember };
    if (target === undefined) return;
    answerCall(target as CallsOfNet, call, (reply) => this.#net.send(reply), String);
  }

  #report(report: NetReport): void {
    switch (report.type) {
      case "started":
        this.#started = report;
        this.#schemas.take(report.schema, report.schemaGrew);
        this.#damage.start();
        void this.#carryAllWrites().catch(() => {});
        this.#starting?.(report);
        break;
      case "call":
        this.#answer(report);
        break;
      case "agreement":
        this.agreement.take(report.output);
        break;
      case "schema":
        this.#schemas.take(report.schema, true);
        break;
      case "author": {
        const { actorId, why: freshAuthor, region = this.region } = report;
        if (this.#started !== null)
          this.#started = { ...this.#started, actorId, freshAuthor, region };
        break;
      }
      case "joining":
        this.#isComplete = report.isComplete;
        this.agreement.missedReseed = report.missedReseed;
        this.#gate.follow(report.state);
        if (report.why === null) {
          this.#joined();
          this.#schemas.differences.compareNeighbours(performance.now());
        }
        break;
      case "makeSnapshot":
        void this.#readers.backup(report.path).then(
          () => this.#net.send({ type: "snapshotMade", path: report.path, why: null }),
          (error: Error) =>
            this.#net.send({ type: "snapshotMade", path: report.path, why: error.message }),
        );
        break;
      case "leftBehind":
        if (!this.#needsRebuild) this.#options.log.warn({ why: report.why }, needsRebuild);
        this.#needsRebuild = true;
        if (report.snapshot !== null) this.#options.leftBehind(report.snapshot);
        break;
      case "otherSchema":
        this.#schemas.differences.heard(performance.now(), report.peer, report.hash);
        break;
      case "majority":
        this.#withoutMajoritySinceMs =
          report.lostForMs === null ? null : performance.now() - report.lostForMs;
        break;
      case "schemaHint":
        this.#schemas.differences.compare(report.peer);
        break;
      case "incrementsDue":
        if (this.#isComplete && !this.#stopping) void this.#schemas.addIncrements(report.ids);
        break;
      case "liveAsked":
        void this.#schemas.answerLive(report);
        break;
      case "storing":
        this.#health.received(report.failing);
        break;
      case "slowStore":
        this.#health.slow();
        break;
      case "notes":
        this.notes.take(report.about, report.values);
        break;
      case "shedding":
        this.sheds = report.sheds;
        break;
      case "clock":
        this.clockOffSeconds = report.offSeconds;
        this.#isClockWrong = report.isOutvoted;
        break;
      case "failed":
        this.#transactions.close(refusals.crashed);
        this.#options.failed(report);
        break;
      case "members":
        this.#members.update(report.list);
        break;
      case "forgotten":
        this.#members.forget(report.addr);
        this.#schemas.differences.forget(performance.now(), report.addr);
        break;
      case "rtts":
        this.#members.rtts(report.list);
        break;
      case "log":
        this.#options.log[report.level](report.fields, report.message);
        break;
      case "trace":
        for (const event of report.events) this.#trace.record(event);
        break;
      case "stopped":
        this.#stopped?.();
        break;
    }
  }
}

function stopping(): ServiceError {
  return new ServiceError("shutting_down", "the node is stopping");
}
