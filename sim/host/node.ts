/** A simulated node: a host that runs Patina's replica with a store and a disk, and carries out the replica's effects. */
import { assert } from "../../core/base/assert.ts";
import {
  type ActorId,
  actorId,
  type Address,
  type NodeId,
  rebuiltNodeId,
} from "../../core/base/ids.ts";
import type { Rng } from "../../core/base/rng.ts";
import { emptySummary } from "../../core/crdt/state-summary.ts";
import type { ActorDoubt } from "../../core/node/actor-watch.ts";
import type { Effect, Event, FreshAuthor } from "../../core/node/event.ts";
import type { Replica } from "../../core/node/replica.ts";
import { runStore } from "../../core/node/run-store.ts";
import { nothingPurged } from "../../core/node/purge-state.ts";
import type { CommitOutcome, Op, Store, StoreSummary } from "../../core/node/store.ts";
import { writeAgain } from "../../core/node/write-again.ts";
import { sampleMembers } from "../../core/swim/remembered-members.ts";
import type { Identity } from "../../core/swim/identity.ts";
import { RareEvents } from "../../core/trace/rare-events.ts";
import type { BootstrapNodes } from "../../core/life-cycle/arrival.ts";
import type { FormerMember } from "../../core/members/record.ts";
import { evCheckpoint } from "../kernel/event-kinds.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { Packet } from "../network/packet.ts";
import { randomHexId } from "../kernel/rng.ts";
import type { DiskFate, NodeSpec } from "../scenario/scenario.ts";
import type { Disk, SchemaEdit, SimStore } from "../store/store-factory.ts";
import * as cost from "./costs.ts";
import { nextCheckpointUs } from "./checkpoint-schedule.ts";
import { answers, now } from "./handler.ts";
import { Host } from "./host.ts";
import { replicaConfig, type ReplicaProfile, type SharedByReplicas } from "./replica-config.ts";
import { migrate, replicaOf, tellSchema } from "./replica-of.ts";
import { withSeals } from "./seals.ts";
import { runTask, type Task } from "./task.ts";
import { NodeWaits } from "./waits.ts";
import type { WallClock } from "./wall-clock.ts";
import type { World } from "./world-port.ts";
import { bracket } from "../../core/order/brackets.ts";
import type { HostFault } from "../scenario/host-faults.ts";

/** Tombstones removed per checkpoint. */
const purgedAtOnce = 16;

export type NodeParts = ConstructorParameters<typeof SimNode>;

export class SimNode extends Host {
  readonly name: string;
  /** The configured region. `identity.region` is the region whose regional tables the node holds now. */
  region: string;
  address: Address;
  readonly disk: Disk;
  leaving = false;
  /** Whether the disk may be a copy of another node's. Survives restarts until the doubt is resolved. */
  doubt: ActorDoubt = "none";
  replica: Replica | null = null;
  store: SimStore | null = null;
  /** The node's readiness and client waits; null while it is down, and in a run without clients. */
  waits: NodeWaits | null = null;
  /** The node's current schema files. A running node has loaded them; a node that is down loads them at boot. */
  schema: readonly string[];
  actor: ActorId;
  nodeId: NodeId;
  epoch = 0;
  /** When the database was last empty. A real node saves this time in its database. */
  beganMs = 0;
  /** Whether the database has held all of the cluster's data at some time. A real node saves this flag in its database. */
  isComplete = true;
  /** The setting `gossip.new_cluster`. "set" becomes "unset" once the database is complete; "forgotten" stays set for good. */
  newCluster: "set" | "forgotten" | "unset" = "set";
  isRestored = false;
  summary: StoreSummary = emptySummary;
  /** The members that the node knew when it went down. A real node saves this list on its disk. */
  #remembered: readonly Address[] = [];
  /** The bootstrap addresses of the last start. */
  bootstrapNodes: readonly Address[] = [];
  /** The node's own place in the bootstrap list, if not the one that the scenario implies. */
  place?: BootstrapNodes["place"];
  /** The members that a founder without bootstrap nodes remembers beside its database, and uses as bootstrap nodes. */
  contacts?: readonly Address[];
  /** The absent and forgotten members, which a host in a `fleet` scenario saves along with its known peers. */
  #away: Pick<Extract<Event, { type: "start" }>, "absent" | "retired"> = {};
  formerMembers: readonly FormerMember[] = [];
  // Throttles the node's `state` lines in the trace (`world/summaries.ts`).
  stateToldUs = -Infinity;
  statePending = false;
  regionTold: string | null = null;
  rareEvents = new RareEvents(nothingPurged);

  readonly #world: World;
  readonly #kernel: Kernel;
  readonly #rng: Rng;
  /** Transactions held until it is known whether the node may write as its actor. Null once it may write. */
  #held: Task[] | null = null;
  /** Whether the next boot opens a snapshot. */
  #isRebuilt = false;
  #freshActors = 0;
  #checkpointScheduled = false;

  constructor(
    world: World,
    n: number,
    at: Address,
    spec: NodeSpec,
    disk: Disk,
    clock: WallClock,
    schema: readonly string[],
    rng: Rng,
  ) {
    super(world, n, clock);
    this.#world = world;
    this.#kernel = world.kernel;
    this.#rng = rng;
    this.name = spec.name;
    this.region = spec.region;
    this.address = at;
    this.disk = disk;
    this.schema = schema;
    this.actor = actorId(randomHexId(rng.fork("actor/0")));
    this.nodeId = randomHexId(rng.fork("id/0")) as NodeId;
  }

  /** Whether the node is up and not leaving. Only such nodes must converge. */
  get live(): boolean {
    return (this.runState === "running" || this.runState === "paused") && !this.leaving;
  }

  get identity(): Identity {
    return {
      address: this.address,
      nodeId: this.nodeId,
      epoch: this.epoch,
      actor: this.actor,
      name: this.name,
      region: this.store?.region ?? this.region,
    };
  }

  /** Opens the disk and takes a new identity. `begin` then starts the replica. */
  boots(profile: ReplicaProfile, shared: SharedByReplicas): void {
    assert(this.replica === null, "only a node that is down can boot");
    const wallMs = this.clock.read(this.#kernel.nowUs);
    const freshId = randomHexId(this.#rng.fork(`id/${this.boot}`)) as NodeId;
    const opened = this.disk.open({
      schema: this.schema,
      freshActor: actorId(randomHexId(this.#rng.fork(`actor/${this.boot}`))),
      freshNodeId: this.#isRebuilt ? rebuiltNodeId(this.nodeId, freshId) : freshId,
      wallMs,
      region: this.region,
      name: this.name,
    });
    const { store, aside } = opened;
    // As `patina restore` does (CT18).
    if (this.#isRebuilt && this.isRestored && store.collection.agreed !== null)
      store.keepCollection({ ...store.collection, agreed: null });
    this.countBoot();
    this.#isRebuilt = false;
    this.store = store;
    this.actor = store.actor;
    this.nodeId = opened.nodeId;
    if (aside !== null) {
      this.#world.carryOver(this, aside, store, wallMs);
      // A real node syncs the rebuilt file before it gives up the former one.
      store.checkpoint();
      this.#world.checkpointed(this);
      aside.close();
    }
    this.epoch = Math.max(opened.lastEpoch + 1, Math.floor(wallMs));
    this.disk.saveEpoch(this.epoch);
    if (store.holdings().length === 0) this.beganMs = Math.max(0, Math.floor(wallMs));
    this.summary = store.summary();
    this.rareEvents = new RareEvents(store.collection);
    this.leaving = false;
    this.#held = this.doubt === "none" ? null : [];
    // The next checkpoint saves whatever a crash left unsaved.
    this.#scheduleCheckpoint();
    const rng = this.#rng.fork(`replica/${this.boot}`);
    this.replica = replicaOf(this, store, replicaConfig(profile), rng, shared);
    if (!this.#world.hasClients) this.replica.catchUp.end();
    const { replica } = this;
    this.launch(
      profile.signed === true
        ? { handle: (at, event, out) => replica.handle(at, withSeals(event), out) }
        : replica,
    );
  }

  protected countBoot(): void {
    if (this.boot++ > 0)
      this.clock.restart(this.#kernel.nowUs, this.#rng.fork(`clock/${this.boot}`));
  }

  /** Migrates the store to the current schema files. The world then passes the new summary to the replica. */
  reload(): void {
    try {
      migrate(this, this.clock.read(this.#kernel.nowUs));
    } catch (error) {
      this.fail(error);
    }
  }

  /** Starts the replica. `known`: members it knows from the start; `bootstrapNodes`: bootstrap addresses. */
  begin(bootstrapNodes: readonly Address[], known: readonly Identity[]): void {
    this.bootstrapNodes = bootstrapNodes;
    if (this.#world.hasClients) {
      const rng = this.#rng.fork(`waits/${this.boot}`);
      if (this.store?.holdings().length === 0) this.isComplete = known.length > 0;
      if (this.doubt === "moved" && this.isComplete)
        [this.isComplete, this.isRestored] = [false, true];
      this.waits = new NodeWaits(this.#world, this, rng);
      this.waits.start(bootstrapNodes, this.#remembered, known.length > 0);
    }
    if (known.length > 0) {
      const { membership } = this.#replicaRunning();
      this.act((at, out) => membership.seedMembers(at, known, out));
    }
    this.handle(
      {
        type: "start",
        seeds: bootstrapNodes,
        known: this.#remembered,
        former: this.formerMembers,
        ...this.#away,
      },
      cost.timerUs,
    );
    this.loop.drain();
  }

  crash(fate: DiskFate): void {
    assert(this.up, "only a running node can crash");
    this.runState = "crashed";
    this.leaving = false;
    this.#stop();
    if (fate === "lost") {
      this.#remembered = this.formerMembers = [];
      this.#away = {};
      this.isRestored = false;
    }
    this.disk.crash(fate);
  }

  /** Ends the process; the next boot starts from `image`, a copy of another node's disk. */
  adopt(image: Disk): void {
    this.runState = "crashed";
    this.#stop();
    this.disk.crash("kept");
    this.disk.adopt(image);
    this.#isRebuilt = true;
  }

  /** Shuts the process down cleanly after it has left the cluster. */
  stop(): void {
    this.runState = "left";
    this.leaving = false;
    this.#stop();
    this.disk.crash("kept");
  }

  #stop(): void {
    const alive = this.replica?.membership.aliveAddresses() ?? [];
    if (alive.length > 0) this.#remembered = sampleMembers(alive);
    const { nowUs } = this.#kernel;
    const monoMs = this.clock.monotonicMs(nowUs);
    const former = this.waits === null ? [] : this.replica?.members.toSave(monoMs);
    this.formerMembers = former ?? this.formerMembers;
    if (this.#world.scenario?.fleet !== undefined && this.replica !== null) {
      const at = { monoMs, wallMs: this.clock.read(nowUs) };
      this.#away = { absent: this.replica.absentMembers(at), retired: this.replica.retired.list() };
    }
    this.waits = null;
    this.store?.close();
    this.store = null;
    this.replica?.membership.dispose();
    this.replica = null;
    for (const task of this.#held ?? []) this.#world.writeFailed(this, task);
    this.#held = null;
    this.halt((task) => this.#world.writeFailed(this, task));
  }

  leave(): void {
    assert(this.runState === "running", "only a running node can leave");
    this.leaving = true;
    this.signal({ type: "leave" });
  }

  /** Begins a fault that only whole nodes (real code on virtual time) have. @returns what ends it; null if it does not apply */
  afflict(_fault: HostFault): (() => void) | null {
    return null;
  }

  checkpointDue(): void {
    this.#checkpointScheduled = false;
    if (this.runState === "paused") {
      this.#scheduleCheckpoint();
      return;
    }
    try {
      // Removes tombstones in small batches.
      if (this.store?.forgetDead(purgedAtOnce) === true) this.#scheduleCheckpoint();
      if (this.replica !== null) this.#releaseDue();
      this.store?.checkpoint();
    } catch (error) {
      this.fail(error);
      return;
    }
    this.loop.spend(cost.checkpointUs);
    this.#world.checkpointed(this);
  }

  /** Call when the data has changed: makes sure that a checkpoint is scheduled. */
  dirtied(): void {
    if (!this.#checkpointScheduled) this.#scheduleCheckpoint();
  }

  #scheduleCheckpoint(): void {
    this.#checkpointScheduled = true;
    const atUs = nextCheckpointUs(this.n, this.#kernel.nowUs);
    this.#kernel.schedule(atUs, evCheckpoint, this.n, 0, this.boot, null);
  }

  protected override takes(packet: Packet): boolean {
    return (
      this.waits?.takes(packet) === true ||
      this.#world.transfers?.takes(this, packet) === true ||
      this.#world.services?.takes(this, packet) === true
    );
  }

  protected override handle(event: Event, costUs: number): void {
    super.handle(event, costUs);
    this.waits?.handled();
  }

  protected override commit(task: Task): void {
    if (this.#held !== null) {
      this.#held.push(task);
      return;
    }
    const { store } = this;
    assert(store !== null, "a running node has a store");
    const wallMs = this.clock.read(this.#kernel.nowUs);
    let outcome: CommitOutcome;
    try {
      outcome = runTask(store, wallMs, task);
    } catch (error) {
      this.fail(error);
      return;
    }
    if (outcome.type === "failed") {
      this.loop.spend(cost.commitUs);
      this.#world.writeFailed(this, task, outcome);
      return;
    }
    const { chunks, summary } = outcome;
    this.#world.committed(this, task, chunks, summary);
    const spent = cost.commitCost(chunks) + (this.processor?.commitCost() ?? 0);
    if (chunks.length === 0) this.loop.spend(spent);
    else
      this.handle(
        { type: "committed", chunks, summary, busy: this.processor?.saturation() },
        spent,
      );
    if (task.type === "sql") task.done?.(outcome);
    else if (task.type === "work") task.done(true);
  }

  /** Applies the canary table versions whose delay is over. */
  #releaseDue(): void {
    const { store } = this;
    const wallMs = this.clock.read(this.#kernel.nowUs);
    const released = store?.releaseDue(wallMs) ?? null;
    if (store?.holdsBack === true && !this.#checkpointScheduled) this.#scheduleCheckpoint();
    if (store === null || released === null) return;
    tellSchema(this.#replicaRunning(), store);
    const request = { type: "receive", via: "sync", chunks: [], overwritten: [] } as const;
    this.#world.stored(this, request, { type: "receive", ...released });
    this.signal({ type: "committed", chunks: [], summary: released.summary });
  }

  /** Changes the cluster's schema from this node, as an operator would. @returns false if nothing was changed */
  alter(edit: SchemaEdit): boolean {
    return this.#runOperatorCommand((store, wallMs) => store.alter(wallMs, edit));
  }

  /** Like `alter`, as a migration whose further steps write rows of the new tables. */
  runMigration(edit: SchemaEdit, steps: (tables: Store["tables"]) => readonly Op[][]): boolean {
    const writeBracket = (store: SimStore, wallMs: number): CommitOutcome => {
      const head = store.holdings().find(({ actor }) => actor === store.actor)?.head ?? 0;
      const chunks = [bracket(store.actor, head + 1, wallMs)];
      return { type: "committed", chunks, summary: store.receive(wallMs, chunks, []).summary };
    };
    if (!this.#runOperatorCommand(writeBracket)) return false;
    this.alter(edit);
    for (const ops of steps(this.store?.tables ?? []))
      this.#runOperatorCommand((store, wallMs) => store.commit(wallMs, ops));
    this.#runOperatorCommand(writeBracket);
    return true;
  }

  /** Makes this node apply canary changes first, and all others `seconds` later. 0 turns the delay off. */
  orderCanary(seconds: number): boolean {
    return this.#runOperatorCommand((store, wallMs) =>
      store.orderCanary(wallMs, this.name, seconds),
    );
  }

  #runOperatorCommand(run: (store: SimStore, wallMs: number) => CommitOutcome): boolean {
    const { store } = this;
    if (store === null || this.runState !== "running" || this.#held !== null) return false;
    let outcome: CommitOutcome;
    try {
      outcome = run(store, this.clock.read(this.#kernel.nowUs));
    } catch (error) {
      this.fail(error);
      return true;
    }
    if (outcome.type === "failed") return false;
    tellSchema(this.#replicaRunning(), store);
    const { chunks, summary } = outcome;
    if (chunks.length === 0) return false;
    // A change may come with versions that it builds on.
    for (const one of Map.groupBy(chunks, ({ actor, version }) => `${actor}/${version}`).values()) {
      this.#world.altered(this, one, summary);
      this.handle({ type: "committed", chunks: one, summary }, cost.commitCost(one));
    }
    return true;
  }

  protected broke(error: unknown): void {
    this.#world.broke(this, error);
  }

  #replicaRunning(): Replica {
    assert(this.replica !== null, "only a running node handles events");
    return this.replica;
  }

  protected carryOut(effect: Effect): void {
    switch (effect.type) {
      case "store":
        this.#runStore(effect);
        break;
      case "author":
        this.#allowWrites(effect.fresh);
        break;
      case "outdated":
      case "outlier":
        // Holds new transactions, so that no more writes are acknowledged.
        this.#held ??= [];
        if (this.waits !== null) {
          this.waits.lifeCycle.faults.rebuild = "the node must be rebuilt";
          this.waits.lifeCycle.dueMs = 0;
        }
        if (effect.type === "outlier") this.#world.outdated(this, effect.peer, "outlier");
        else this.#world.outdated(this, effect.peers[0] as Address, "forgotten", effect.peers);
        break;
      case "handedOver":
        this.#moveRegion(effect.upTo);
        break;
      case "notify":
        this.#world.noticed(this, effect.notice);
        break;
      default:
        assert(false, "the host sends messages and sets timers");
    }
  }

  /** Other nodes now hold this node's regional data: drops it and moves, unless the node has written more since. */
  #moveRegion(upTo: number): void {
    const { store, region } = this;
    if (store === null || this.#held !== null) return;
    if (store.region === region || !store.mayLeaveRegion(now.wallMs, upTo)) return;
    this.#renewActor(store);
    store.enterRegion(region);
    const summary = store.summary();
    answers.push({ type: "author", actor: this.actor, region, summary });
    this.#world.moved(this, summary);
  }

  #renewActor(store: SimStore): void {
    const { actor: former } = this;
    do {
      const name = `fresh/${this.boot}/${this.#freshActors++}`;
      this.actor = actorId(randomHexId(this.#rng.fork(name)));
    } while (this.actor < former && this.#freshActors % 64 !== 0);
    store.renew(this.actor);
  }

  /** Lets the node write, and requeues the held transactions. @param fresh if set, switch to a new actor first */
  #allowWrites(fresh: FreshAuthor | null): void {
    const { store, actor: former } = this;
    if (fresh !== null && store !== null) {
      this.#renewActor(store);
      this.#world.renamed(this);
      answers.push({ type: "author", actor: this.actor });
      for (const again of writeAgain(store, former, fresh.sinceMs, now.wallMs)) {
        this.#world.writtenAgain(this, again.chunks, again.summary);
        answers.push({ type: "committed", ...again });
      }
    }
    this.doubt = "none";
    const held = this.#held ?? [];
    this.#held = null;
    for (const task of held) {
      if (!this.loop.addTask(task)) this.#world.writeFailed(this, task);
    }
  }

  #runStore(effect: Extract<Effect, { type: "store" }>): void {
    const { store } = this;
    if (store === null) return;
    const { request } = effect;
    const { followed } = store;
    const response = runStore(store, now.wallMs, request);
    // Reports the schema change first, because the response already reflects the new schema.
    if (store.followed !== followed) tellSchema(this.#replicaRunning(), store);
    this.loop.spend(cost.storeCost(request, response) + (this.processor?.storeCost(request) ?? 0));
    this.#world.stored(this, request, response);
    answers.push({ type: "stored", id: effect.id, response });
  }
}
