/** The node's service on the main thread. Passes each client request to the thread or process that handles it. */
import type { NodeAgreement } from "../engine/agreement/node-agreement.ts";
import type { CatalogApi } from "../engine/catalog/catalog-api.ts";
import type { ActorId } from "../../core/base/ids.ts";
import { ConfigError } from "../engine/config/config-error.ts";
import type { Remote } from "../base/process/rpc.ts";
import type { LiveProcess } from "../engine/live/host/live-process.ts";
import type { ReaderPool } from "../engine/readers/reader-pool.ts";
import { readCertificate } from "../engine/security/certificate-info.ts";
import type { BackupOrigin } from "../engine/store/copies/backup-origin.ts";
import type { SchemaSource } from "../../core/schema/schema-source.ts";
import type { StoreHealth } from "./store-health.ts";
import type { Gate } from "./gate.ts";
import type {
  MigrateReply,
  NetCalls,
  PeerSnapshot,
  Started,
} from "../engine/replication/net-messages.ts";
import type { TokenUse } from "../engine/service/member-questions.ts";
import type { NetThread } from "./net-thread.ts";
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
import type { HandedOver } from "../../core/life-cycle/departure.ts";
import type { PurgeReport } from "../client/wire/node-status.ts";
import type { RevokeAnswer, RevokeRequest } from "../client/wire/revocation.ts";
import type { NodeMigrationLock } from "../engine/service/migration-lock/node-migration-lock.ts";
import type { ClusterLocks } from "../engine/service/locks/cluster-locks.ts";
import type { Unused } from "../engine/writer/rebuild/verify-snapshot.ts";
import { NodeProblems } from "./problems/node-problems.ts";
import type { DecreesAnswer, SignedDecree } from "../client/wire/decrees.ts";
import type { CurrentOverlay } from "../engine/readers/overlay.ts";
import type { Notes } from "../engine/catalog/unstored/notes.ts";
import type { RevertMember } from "../engine/revert/revert-member.ts";
import type { LocalNodeOptions } from "./local/options.ts";
import { NodeParts, type OtherFronts } from "./local/node-parts.ts";
import { type ReportedState, needsRebuild } from "./local/reported-state.ts";
import { gatherStatus } from "./local/gather-status.ts";
import { forgetMember, purge, revokeMember, publishDecrees } from "./local/member-requests.ts";

export class LocalNode implements NodeService {
  readonly #options: LocalNodeOptions;
  readonly #parts: NodeParts;
  readonly #state: ReportedState;
  readonly #gate: Gate;
  readonly #net: NetThread;
  #leaves: Promise<readonly string[]> | null = null;
  #reverts: Promise<RevertMember> | null = null;
  #hasLeft = false;
  /** Resolves when the node first joins its cluster. */
  readonly joined: Promise<void>;
  /** The metrics of continuous backups, which keep them current. */
  backupCounts: NodeStatus["counters"] = {};
  /** Called when a client asks for something that may take memory. */
  asked: () => void = () => {};
  readonly live: LiveProcess;
  readonly migrationLock: NodeMigrationLock;
  readonly locks: ClusterLocks;
  readonly notes: Notes;
  readonly overlay: CurrentOverlay;
  readonly problems: NodeProblems = new NodeProblems(this);
  readonly agreement: NodeAgreement;
  /** Null without `[catalog]`. */
  catalog: CatalogApi | null = null;

  constructor(options: LocalNodeOptions) {
    const parts = new NodeParts(this, options);
    this.#options = options;
    this.#parts = parts;
    this.#state = parts.state;
    this.#gate = parts.gate;
    this.#net = parts.net;
    this.joined = parts.state.join.promise;
    this.live = parts.live;
    this.migrationLock = parts.migrationLock;
    this.locks = parts.locks;
    this.notes = parts.notes;
    this.overlay = parts.overlay;
    this.agreement = parts.agreement;
  }

  /** Resolves when the database is open and the node listens. Errors go to `failed` instead. */
  start(): Promise<Started> {
    return this.#state.start.promise;
  }

  get region(): string {
    return this.#state.region;
  }

  get actorId(): string {
    return this.#state.actorId;
  }

  get clockOffSeconds(): number | null {
    return this.#state.clockOffSeconds;
  }

  get sheds(): boolean {
    return this.#state.sheds;
  }

  get hasCaughtUp(): boolean {
    return this.#gate.state.hasData;
  }

  get unready(): string | null {
    return this.#gate.state.why ?? this.#parts.damage.unready ?? this.#parts.health.unready;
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

  get schemaDifferingPeers(): number {
    return this.#parts.schemas.differences.peers;
  }

  get catalogFailure(): string | null {
    return this.catalog?.failure ?? null;
  }

  /** The reader processes and the queries that wait for them. */
  get readers(): ReaderPool {
    return this.#parts.readers;
  }

  /** Set once the front ends run. */
  tokenUses = (): Promise<readonly TokenUse[]> =>
    Promise.reject(new ServiceError("overloaded", "the node is starting"));

  joinWorkers(workers: OtherFronts): void {
    this.#parts.workers = workers;
  }

  /** Makes a method that forwards to the network thread. It reads `#net` only when called, since fields are initialized first. */
  #ofNet<Name extends keyof NetCalls>(name: Name): Remote<NetCalls[Name]> {
    return (...args) => this.#net.call(name, ...args);
  }

  // Client requests

  async transact(request: TransactRequest): Promise<TransactResult> {
    if (this.#parts.isStopping) throw stopping();
    this.asked();
    if (request.replay?.onlyReads === true) {
      if (this.unreadable !== null) await this.awaitReadable(request.timeoutMs);
    } else if (!this.#gate.isOpen) {
      if (request.isOwn !== true) await this.#gate.pass(request.timeoutMs, request.withdrawal);
      else if (this.#state.needsRebuild) throw new ServiceError("shutting_down", needsRebuild);
    }
    const isByClient = request.isOwn !== true && request.writesMirror !== true;
    if (isByClient && request.replay?.onlyReads !== true) {
      if (this.#parts.clock.pending() === null) this.#state.refuseIfClockIsWrong();
      else await this.#admitWrite(request.timeoutMs, request.withdrawal);
    }
    const result = await (request.replay?.onlyReads === true
      ? this.#parts.readers.rehearse(request, request.replay)
      : this.migrationLock.fences.transact(request, this.schema()));
    if (result.type === "committed" && result.version !== null) {
      this.#parts.commits.add(result.author ?? this.actorId, result.version);
      // A lock's next holder must first receive what clients have written here, but not the node's own records.
      if (isByClient) {
        const actor = (result.author ?? this.actorId) as ActorId;
        this.agreement.wrote({ actor, version: result.version });
      }
      this.locks.committed((result.author ?? this.actorId) as ActorId, result.version);
      if (result.author === undefined) this.migrationLock.committed(result.version);
    }
    if (result.type === "failed") this.#parts.schema.learnFrom(result.error);
    else if (request.replay?.migration)
      await this.#parts.schemas.changed(result.schema ?? this.schema());
    this.#parts.health.transacted(result);
    return result;
  }

  /** Waits until the node is ready, and the peers have judged its clock. @throws ServiceError if it takes no writes */
  async #admitWrite(...limits: Parameters<Gate["pass"]>): Promise<void> {
    await this.#gate.pass(...limits);
    const check = this.#parts.clock.pending();
    if (check !== null) {
      await check;
      // The node may have begun to stop meanwhile.
      await this.#gate.pass(...limits);
    }
    this.#state.refuseIfClockIsWrong();
  }

  queryNow(statement: Statement, schemaVersion?: number): WholeResult | null {
    if (this.#parts.isStopping || this.unreadable !== null) return null;
    return this.#parts.inlineReader.query(statement, schemaVersion);
  }

  async query(request: QueryRequest): Promise<QueryResult> {
    if (this.unreadable !== null && request.allowIncomplete !== true)
      await this.awaitReadable(request.timeoutMs);
    if (this.#parts.isStopping) throw stopping();
    this.asked();
    return await this.#parts.schema.learning(this.#parts.readers.query(request));
  }

  schema(): SchemaInfo {
    return this.#parts.schema.now;
  }

  onSchema(changed: () => void): () => void {
    return this.#parts.schema.on(changed);
  }

  onChange(
    changed: Parameters<NodeService["onChange"]>[0],
    wish: ChangeFilter = { tables: null },
  ): () => void {
    return this.#parts.transactions.listeners.add(changed, wish);
  }

  readonly waitApplied = this.#ofNet("waitApplied");

  readonly unapplied = this.#ofNet("unapplied");

  readonly waitPeers: NodeService["waitPeers"] = this.#ofNet("waitPeers");

  get withoutMajorityMs(): number {
    return this.#state.withoutMajorityMs;
  }

  catchUpWithMajority(timeoutMs: number): Promise<boolean> {
    return this.#net.call("checkMajority", { readsWrites: true, timeoutMs });
  }

  async changeCatalog(
    ...request: Parameters<CatalogApi["change"]>
  ): Promise<readonly string[] | null> {
    if (this.#parts.isStopping) throw stopping();
    return (await this.catalog?.change(...request)) ?? null;
  }

  readonly orderAgreement: NodeService["orderAgreement"] = async (order) => {
    const { carryOut } = await import("../engine/agreement/orders.ts");
    if (this.#parts.isStopping) throw stopping();
    return await carryOut(this, this.agreement.catalog, order);
  };

  readonly awaitedMembers = this.#ofNet("awaitedMembers");

  readonly actorNames = this.#ofNet("actorNames");

  readonly ownHeads = this.#ofNet("ownHeads");

  readonly rowState = this.#ofNet("rowState");

  /** Why the store makes no progress; null if it does. */
  get stall(): StoreHealth["stall"] {
    return this.#parts.health.stall;
  }

  get databasePath(): string {
    return this.#options.net.db.path;
  }

  readonly askMembers: NodeService["askMembers"] = async (kind, request, options = {}) => {
    const { askMembers } = await import("./ask-members.ts");
    if (this.#parts.isStopping) throw stopping();
    return await askMembers(this.#net, kind, request, options);
  };

  /** Returns this node's part in `patina revert`, whose code is loaded on first use. */
  reverts(): Promise<RevertMember> {
    return (this.#reverts ??= import("./node-revert.ts").then(({ revertMemberOf }) =>
      revertMemberOf({
        node: this,
        net: this.#net,
        name: this.#options.net.name,
        path: this.#options.net.db.path,
        region: () => this.region,
        mayWrite: () => this.#admitWrite(),
        wrote: () => this.#parts.carryAllWrites(),
      }),
    ));
  }

  forgetMember(name: string, force = false): Promise<readonly string[]> {
    return forgetMember(this.#parts, name, force);
  }

  purge(timeoutMs: number): Promise<PurgeReport> {
    return purge(this.#parts, timeoutMs);
  }

  terminateSession(id: number): Promise<string> {
    return this.migrationLock.terminate(id);
  }

  readonly isRevoked = this.#ofNet("isRevoked");

  revokeMember(request: RevokeRequest): Promise<RevokeAnswer> {
    return revokeMember(this.#parts, request);
  }

  decrees(signed: readonly SignedDecree[], awaitsMembers = true): Promise<DecreesAnswer> {
    return publishDecrees(this.#parts, signed, awaitsMembers);
  }

  /** Signs again the revocations and decrees (signed facts, such as API tokens) of former certificate authorities. */
  readonly endorse = this.#ofNet("endorse");

  leave(force: boolean): Promise<readonly string[]> {
    return (this.#leaves ??= this.#leave(force).finally(() => (this.#leaves = null)));
  }

  async #leave(force: boolean): Promise<readonly string[]> {
    const { prepareToLeave } = await import("./leave.ts");
    if (this.#parts.isStopping) throw stopping();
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
    if (this.#parts.isStopping) throw stopping();
    const origins = await this.#net.call("origins", table, key);
    if (origins === undefined)
      throw new ServiceError("store_failed", "could not read the row's clocks; see the node's log");
    return origins;
  };

  status(isBrief = false, listsAllHeads = false): Promise<NodeStatus> {
    return gatherStatus(this, this.#parts, { isBrief, listsAllHeads });
  }

  members(): readonly MemberInfo[] {
    return this.#parts.members.all();
  }

  onMember(changed: (member: MemberInfo) => void): () => void {
    return this.#parts.members.on(changed);
  }

  onTrace(line: (line: string) => void, planes: ReadonlySet<string> | null): () => void {
    return this.#parts.trace.subscribe(line, planes);
  }

  async backup(path: string): Promise<void> {
    // A database that a reseed has discarded may hold rows that are worth a copy.
    if (!this.#state.isComplete) await this.awaitReadable();
    await this.#parts.readers.backup(path, this.backupOrigin);
  }

  /** The metadata for a backup made now. */
  get backupOrigin(): BackupOrigin {
    const { name, gossip, tls } = this.#options.net;
    const cluster = tls === null ? null : readCertificate(tls.cert).cluster;
    return {
      made: new Date().toISOString(),
      version: this.#options.version,
      node: { name, id: this.#state.started?.nodeId ?? "", region: this.region },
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
    this.#parts.trace.record({ k: "snapshot", from });
  }

  /** Resolves `joined` once the rebuilt node has joined. Otherwise, whoever waits for it during a rebuild would wait forever. */
  continueAs(rebuilt: LocalNode): void {
    void rebuilt.joined.then(() => this.#state.join.resolve());
  }

  /** Reports that a snapshot was not installed, so that another is fetched. @param path where it is kept, if unconfirmed */
  snapshotUnused(verdict: Unused, path: string): void {
    this.#net.send({ type: "snapshotUnused", verdict, path });
  }

  // Operator requests

  migrate(schema: readonly SchemaSource[]): Promise<MigrateReply> {
    return this.#parts.schemas.migrate(schema);
  }

  readonly planSchema: NodeService["planSchema"] = (schema) => this.#parts.schemas.plan(schema);
  readonly operate: NodeService["operate"] = async (command) => {
    if (command.type !== "retryVersions") await this.#admitWrite();
    const done = await this.#parts.schemas.operate(command);
    await this.#parts.carryAllWrites();
    return done;
  };

  readonly check = this.#ofNet("check");

  /** @returns why the new certificates were refused; null if they are in use */
  readonly rotate = this.#ofNet("rotate");

  /** Sets whether the node accepts peers. See `NetOptions.admitsPeers`. */
  readonly admitPeers = this.#ofNet("admitPeers");

  /** Whether a member of this name has ever signed a version. */
  readonly hasSigned = this.#ofNet("hasSigned");

  /** Whether a client is waiting for a write. */
  readonly isWriting = (): boolean => this.#parts.transactions.isAsked;

  /**
   * Aborts the store's current client transaction because it uses too much memory.
   * @returns false if none is running
   */
  readonly endTransaction = (): boolean => this.#parts.transactions.endTooLarge();

  /** Reports how long the writer has stayed hung; one that is at work counts as 0. Also checks that the network thread responds. */
  async pulse(): Promise<{ readonly storeBusyMs: number }> {
    await this.#net.call("writerState");
    return { storeBusyMs: this.#parts.health.hungMs };
  }

  /** Marks the node as not ready and refuses new requests. */
  announceStop(): void {
    this.#parts.announceStop();
  }

  /** Leaves the cluster and closes the database. @param handsOver false if the node starts again at once */
  stop(graceMs: number, handsOver = false): Promise<void> {
    return this.#parts.stop(graceMs, { handsOver, isForGood: this.#hasLeft });
  }

  /** After a stop: what could not be handed over to other members. */
  get handedOver(): HandedOver | null {
    return this.#parts.handedOver;
  }

  /** Ends threads and processes at once; the database is left as a crash would leave it. */
  abandon(): Promise<void> {
    return this.#parts.abandon();
  }
}

function stopping(): ServiceError {
  return new ServiceError("shutting_down", "the node is stopping");
}
