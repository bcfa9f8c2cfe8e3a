/** Starts the threads, processes and components of a `LocalNode`, connects them, and stops them. */
import { NodeAgreement } from "../../engine/agreement/node-agreement.ts";
import { type ActorId, address } from "../../../core/base/ids.ts";
import { machineMs } from "../../base/process/clock.ts";
import { LiveTrace } from "../../engine/observe/live-trace.ts";
import { LiveProcess } from "../../engine/live/host/live-process.ts";
import { InlineReader } from "../../engine/readers/inline-reader.ts";
import { KnownSchema } from "../../engine/readers/known-schema.ts";
import { ReaderPool } from "../../engine/readers/reader-pool.ts";
import { progressPathOf } from "../../engine/writer/client/store-client.ts";
import { TransactionClient } from "../../engine/writer/client/transaction-client.ts";
import type { ApiWorkers } from "../../front/workers/api-workers.ts";
import { MemberList, nameOfActor } from "../member-list.ts";
import { NodeSchema } from "../node-schema.ts";
import { RecentCommits } from "../recent-commits.ts";
import { StoreHealth } from "../store-health.ts";
import { Gate, refusal } from "../gate.ts";
import { NetThread } from "../net-thread.ts";
import type { HandedOver } from "../../../core/life-cycle/departure.ts";
import { NodeMigrationLock } from "../../engine/service/migration-lock/node-migration-lock.ts";
import { ClusterLocks } from "../../engine/service/locks/cluster-locks.ts";
import { Fences } from "../../engine/service/migration-lock/fences.ts";
import { CurrentOverlay } from "../../engine/readers/overlay.ts";
import { Notes } from "../../engine/catalog/unstored/notes.ts";
import { DamageWatch } from "../damage-watch.ts";
import type { LocalNode } from "../local-node.ts";
import type { LocalNodeOptions } from "./options.ts";
import { ClockCheck } from "./clock-check.ts";
import { ReportedState } from "./reported-state.ts";
import { takeReport } from "./net-reports.ts";

/** The API worker processes. They have their own readers and are notified of changes. */
export type OtherFronts = Pick<ApiWorkers, "readers" | "settled">;

interface Stopping {
  readonly handsOver: boolean;
  readonly isForGood: boolean;
}

/** A reader that has been idle this long is stopped: it costs about 30 MB. */
const readerIdleMs = 300_000;
/** The last reader is kept longer, so that occasional queries do not wait for a process to start. */
const lastReaderIdleMs = 3_600_000;
const abandonedMessage =
  "could not hand over acknowledged writes: they may exist only in this database; keep it, and start the node again when it can reach a peer";
const unconfirmedMessage =
  "no member that keeps running has confirmed this node's versions: keep this database, or those of the stopped and unreachable members";
/** How long a stop waits for transactions that are already queued. */
const drainGraceMs = 1000;

export class NodeParts {
  readonly options: LocalNodeOptions;
  readonly beganMs = machineMs();
  readonly state: ReportedState;
  readonly gate = new Gate();
  readonly clock = new ClockCheck(() => this.net.call("clockDecided"));
  readonly members = new MemberList();
  readonly commits = new RecentCommits();
  /** `notes` and `overlay` carry and show row values that no file has yet, so the catalog's answers never wait for a writer. */
  readonly notes = new Notes((notes, withdrawn) =>
    this.net.send({ type: "notes", notes, withdrawn }),
  );
  readonly overlay = new CurrentOverlay();
  readonly readers: ReaderPool;
  readonly inlineReader: InlineReader;
  readonly schema: KnownSchema;
  readonly live: LiveProcess;
  readonly transactions: TransactionClient;
  readonly health: StoreHealth;
  readonly damage: DamageWatch;
  readonly net: NetThread;
  readonly agreement: NodeAgreement;
  readonly migrationLock: NodeMigrationLock;
  readonly locks: ClusterLocks;
  readonly schemas: NodeSchema;
  readonly trace: LiveTrace;
  workers: OtherFronts = { readers: { size: 0, kills: 0, queued: 0 }, settled: async () => {} };
  isStopping = false;
  handedOver: HandedOver | null = null;

  /** @param node is still under construction, so the parts may keep it but must not call it until this constructor returns */
  constructor(node: LocalNode, options: LocalNodeOptions) {
    this.state = new ReportedState(options.net.gossip.region);
    this.options = options;
    const { path } = options.net.db;
    this.readers = new ReaderPool({
      path,
      overlay: this.overlay,
      ...options.readers,
      idleMs: readerIdleMs,
      lastIdleMs: lastReaderIdleMs,
    });
    this.inlineReader = new InlineReader(path, this.overlay);
    this.schema = new KnownSchema(this.inlineReader);
    this.live = new LiveProcess({
      node,
      overlay: this.overlay,
      path,
      logPath: `${path}-live`,
      keepMs: options.subscriptions.keepMinutes * 60_000,
      logBytes: options.subscriptions.logMb * 2 ** 20,
      room: options.liveRoom,
      log: (level, message, fields) => options.log[level](fields ?? {}, message),
    });
    // Subscriptions that followed a database while it is filled would replay that to the clients that resume them.
    this.gate.onReadable(() => {
      if (this.gate.unreadable === null) this.live.restore();
      else this.live.suspend(refusal(this.gate.unreadable));
    });
    this.transactions = new TransactionClient({
      progressPath: progressPathOf(path),
      // A client that got its answer must be able to read its write.
      answering: () => this.inlineReader.refresh(),
      asked: () => this.health.asked(),
      locked: (why) => this.health.locked(why),
      restart: (why) => this.net.send({ type: "restartStore", why }),
      ended: (end) => options.failed(end),
    });
    this.health = new StoreHealth({
      log: options.log,
      hungAfterMs: options.hungAfterMs ?? 10_000,
      clients: this.transactions,
      writer: () => this.net.call("writerState"),
      nameOf: (actor) => nameOfActor(this.members.all(), actor),
      changed: (stall) => this.net.send({ type: "stall", stall }),
    });
    this.damage = new DamageWatch(path, options.log);
    this.net = new NetThread(
      { ...options.net, clientSocket: this.transactions.key },
      () => this.inlineReader.refresh(),
      (report) => takeReport(node, this, report),
      (error) => options.failed({ why: error.stack ?? error.message, code: "bug" }),
    );
    this.agreement = new NodeAgreement(
      (input) => this.net.send({ type: "agreement", input }),
      (timeoutMs) => this.#awaitCluster(timeoutMs),
      node,
      options.log,
    );
    this.migrationLock = new NodeMigrationLock(
      new Fences(this.transactions, options.net.name),
      {
        hold: (wish) => this.net.call("holdMigrationLock", wish),
        release: () => void this.net.call("releaseMigrationLock"),
        terminate: (session) => void this.net.call("terminateSession", session),
        ready: () => this.gate.pass(),
        hasOtherRegions: () => this.members.hasSeveralRegions,
      },
      () => this.state.actorId as ActorId,
    );
    this.locks = new ClusterLocks({
      acquire: (wish) => this.net.call("acquireLocks", wish),
      release: (id, committed) => this.net.call("releaseLocks", id, committed),
      confirm: (owner) => this.net.call("confirmLocks", owner),
      holdsUp: (id, owners) => void this.net.call("locksHoldUp", id, owners),
      ready: () => this.gate.pass(),
    });
    this.schemas = new NodeSchema({
      migrationLock: this.migrationLock,
      known: this.schema,
      builtIn: options.net.schema.filter(({ builtIn }) => builtIn === true),
      net: this.net,
      members: this.members,
      live: this.live,
      address: () => this.state.started?.address ?? "",
      settled: () => this.workers.settled(),
      log: options.log,
    });
    this.trace = new LiveTrace({
      self: () => {
        const { name, gossip } = options.net;
        const at = address(this.state.started?.address ?? gossip.addr);
        return { address: at, name, region: this.state.region, actor: this.state.actorId };
      },
      node: (address) => this.members.node(address),
      schema: () => this.schema.now.statements,
      present: () => this.members.present(),
      wanted: (wanted) => this.net.send({ type: "trace", wanted }),
      now: () => performance.now(),
    });
  }

  /** Why the node is not ready, if it has no running peer either and is not just stopping. */
  get #whyApart(): string | null {
    const { phase, why } = this.gate.state;
    if (why === null || phase === "leaving") return null;
    const self = this.state.started?.address;
    return this.members.all().some(({ state, addr }) => state === "alive" && addr !== self)
      ? null
      : why;
  }

  async #awaitCluster(timeoutMs: number): Promise<string | null> {
    if (this.#whyApart !== null) await this.gate.pass(timeoutMs).catch(() => {});
    return this.#whyApart;
  }

  /** Makes the next holder of a lock wait for all of this node's writes, since a holder may have made some outside `transact`. */
  async carryAllWrites(): Promise<void> {
    for (const head of await this.net.call("ownHeads")) this.agreement.wrote(head);
  }

  announceStop(): void {
    this.gate.close();
    this.isStopping = true;
  }

  async stop(graceMs: number, { handsOver, isForGood }: Stopping): Promise<void> {
    this.announceStop();
    this.agreement.catalog = null;
    const closed = this.live.close();
    this.damage.close();
    this.readers.close();
    this.inlineReader.close();
    await closed;
    await this.transactions.drain(drainGraceMs);
    if (handsOver) await this.#handOver();
    this.health.close();
    const stopped = new Promise<void>((resolve) => {
      this.state.stopped = resolve;
    });
    this.net.send({ type: "stop", graceMs, isForGood });
    await stopped;
    this.transactions.close();
    await this.net.terminate();
  }

  async #handOver(): Promise<void> {
    const { log, net } = this.options;
    const { unconfirmed, abandoned } = (this.handedOver = await this.net.call("handOver"));
    if (abandoned > 0) log.error({ versions: abandoned, db: net.db.path }, abandonedMessage);
    else if (unconfirmed > 0 && this.members.all().length > 1)
      log.warn({ versions: unconfirmed, db: net.db.path }, unconfirmedMessage);
  }

  async abandon(): Promise<void> {
    this.health.close();
    this.damage.close();
    this.live.abandon();
    this.readers.close();
    this.inlineReader.close();
    this.transactions.close();
    await this.net.terminate();
  }
}
