/**
 * Starts and lifts faults, whether planned by the scenario or drawn by the nemesis. A fault that does not apply when it
 * is due, such as a crash of a node that is already down, is skipped.
 */
import { assert, unreachable } from "../../core/base/assert.ts";
import type { Address } from "../../core/base/ids.ts";
import type { Rng } from "../../core/base/rng.ts";
import type { SimNode } from "../host/node.ts";
import { Hostile } from "../world/hostile.ts";
import { createLatencyModel } from "../network/latency.ts";
import type { Fault, FaultKind, Swarm } from "../scenario/scenario.ts";
import { endedBy } from "../scenario/timeline.ts";
import { CallFaults } from "./call-faults.ts";
import type { Partitions } from "./partitions.ts";
import { SwarmNemesis } from "./swarm.ts";
import type { Tactician } from "./tactic.ts";
import { Triggers, watcherOf } from "./triggers.ts";
import { migrationSteps, schemaEdit } from "../store/schema-edits.ts";
import type { SimWorld } from "../world/world.ts";
import { type HostFault, isHostFault, lasts } from "../scenario/host-faults.ts";

export interface ActiveFault {
  readonly id: number;
  readonly fault: Fault;
  readonly fromUs: number;
  readonly lift: () => void;
}

/** A graceful leave that takes longer than this is cut short. */
export const leaveWithinUs = 10_000_000;
/** With up to this many other initial nodes, a node bootstraps from all of them; with more, from the first three and two others. */
const smallCluster = 8;

export class Faults {
  /** How many faults of each kind began. */
  readonly begun: Partial<Record<FaultKind, number>> = {};
  /** The faults that ran, with their actual times: the input for shrinking. */
  readonly ran: { readonly id: number; fault: Fault }[] = [];
  /** Notified when a partition ends. */
  watch: Partitions | null = null;
  /** The nodes that a starting node is told of, if not those of the scenario. */
  bootstrap: ReadonlySet<SimNode> | null = null;
  readonly triggers: Triggers;
  readonly calls: CallFaults;
  readonly #world: SimWorld;
  readonly #rng: Rng;
  readonly #active = new Map<number, ActiveFault>();
  #nextId = 1;
  /** How many node numbers are reserved for planned joins; the nemesis's joins come after them. */
  readonly #reserved: number;
  readonly #tactician: Tactician;
  readonly #nemeses: SwarmNemesis[] = [];

  constructor(world: SimWorld, rng: Rng, tactician: Tactician) {
    this.#tactician = tactician;
    this.#world = world;
    this.#rng = rng;
    this.triggers = new Triggers(world, {
      inject: (fault) => this.inject(fault),
      lift: (id) => this.lift(id),
      mayCrash: (node) => !this.#endsStaying({ kind: "crash", atMs: 0, node, disk: "kept" }),
      struck: () => this.#count("trigger"),
    });
    this.calls = new CallFaults(world, {
      inject: (fault) => this.inject(fault),
      begin: (fault, lifted) => this.#begin(fault, lifted),
      lift: (id) => this.lift(id),
      struck: () => this.#count("call"),
    });
    this.#reserved = world.scenario.faults.filter((fault) => fault.kind === "join").length;
  }

  get active(): readonly ActiveFault[] {
    return [...this.#active.values()];
  }

  /** The fault of this kind in force on a node. */
  on(kind: FaultKind, node: number): ActiveFault | undefined {
    return this.active.find(
      ({ fault }) => fault.kind === kind && "node" in fault && fault.node === node,
    );
  }

  /** Applies a fault from the scenario or the nemesis. Returns false if it does not apply now. */
  carryOut(fault: Fault): boolean {
    const before = this.#nextId;
    if (!this.#carryOut(fault)) return false;
    if (fault.kind === "random" || fault.kind === "swarm") return true;
    const atMs = this.#world.kernel.nowUs / 1000;
    // Records the id of a fault that started, so that its end time can be filled in later.
    const id = this.#nextId > before ? before : 0;
    this.ran.push({ id, fault: { ...fault, atMs } });
    return true;
  }

  /**
   * Applies a fault of a module. It is not recorded for shrinking, since the module would add it again.
   * @returns the id that lifts it; 0 if it has no id; null if it does not apply now
   */
  inject(fault: Fault): number | null {
    if (fault.kind === "join" && !this.joinerReady) return null;
    const before = this.#nextId;
    if (!this.#carryOut(fault)) return null;
    return this.#nextId > before ? before : 0;
  }

  #carryOut(fault: Fault): boolean {
    const world = this.#world;
    switch (fault.kind) {
      case "partition":
        return this.#beginCut(fault, (id) =>
          world.network.cuts.partition(id, fault.groups, fault.oneway),
        );
      case "link": {
        const rng = this.#rng.fork("link");
        const latency =
          fault.latencyMs === null ? null : createLatencyModel(fault.latencyMs, () => 0);
        const delayUs = latency === null ? null : () => latency.sampleUs(fault.from, fault.to, rng);
        return this.#beginCut(fault, (id) =>
          world.network.cuts.link(id, fault.from, fault.to, {
            loss: fault.loss,
            cut: fault.cut,
            delayUs,
            typicalUs: latency?.typicalUs(fault.from, fault.to),
          }),
        );
      }
      case "heal":
        for (const { id, fault: cut } of this.active) {
          if ((cut.kind === "partition" || cut.kind === "link") && !cut.stays) this.lift(id);
        }
        return true;
      case "join":
        this.#join(fault);
        return true;
      case "call":
        this.calls.arm(this.#nextId++, fault);
        return true;
      case "trigger":
        this.triggers.messages.keepsCopies ||= fault.action === "replay";
        this.triggers.arm(this.#nextId++, watcherOf(fault));
        return true;
      case "swarm":
        this.#beginSwarm(fault);
        return true;
      case "random":
        return false;
      default:
        return this.#carryOutOn(fault, world.nodes[fault.node]);
    }
  }

  /** Call at the point where this run diverges from the earlier run that it has replayed so far. */
  branch(): void {
    for (const nemesis of this.#nemeses) nemesis.vary();
  }

  #beginSwarm(plan: Swarm): void {
    const id = this.#nextId++;
    const nemesis = new SwarmNemesis(plan, this.#world, this.#tactician, {
      rng: this.#rng.fork(`swarm/${id}`),
      lateKinds: (action, n) => this.triggers.messages.late[action].kindsFor(n),
    });
    this.#nemeses.push(nemesis);
    this.triggers.arm(id, (step, inForce) => {
      try {
        const fault = nemesis.consider(step, inForce);
        if (fault !== null) this.ran.push({ id: 0, fault });
        return fault;
      } catch (error) {
        // Within a handler, the protocol would get the blame for a mistake in the strategy.
        this.#world.after(0, () => {
          throw error;
        });
        return null;
      }
    });
  }

  #carryOutOn(fault: Extract<Fault, { node: number }>, node: SimNode | undefined): boolean {
    if (node === undefined || this.#endsStaying(fault)) return false;
    if (isHostFault(fault)) return this.#afflict(fault, node);
    if (fault.stays === true) this.#makeRoomFor(fault, node);
    const { up } = node;
    switch (fault.kind) {
      case "crash":
        if (!up) return false;
        this.#crash(fault, node);
        return true;
      case "restart": {
        if (up) return false;
        const crash = this.on("crash", node.n);
        if (crash === undefined) this.#restart(node);
        else this.lift(crash.id);
        return true;
      }
      case "move":
        if (node.runState !== "running" || node.leaving) return false;
        this.#move(node, fault);
        return true;
      case "pause":
        if (node.runState !== "running") return false;
        return this.#beginOn(
          fault,
          node,
          "pause",
          () => node.pause(),
          () => {
            if (node.runState === "paused") node.resume();
          },
        );
      case "resume":
        return this.#liftOn("pause", node);
      case "block":
        if (!up || node.blocked) return false;
        return this.#beginOn(
          fault,
          node,
          null,
          () => node.block(),
          () => {
            if (node.up && node.blocked) node.unblock();
          },
        );
      case "unblock":
        return this.#liftOn("block", node);
      case "clock":
        return this.#beginOn(
          fault,
          node,
          null,
          () => node.clock.jump(fault.jumpMs),
          () => node.clock.jump(-fault.jumpMs),
        );
      case "slow":
        this.#liftOn("slow", node);
        if (fault.factor === 1) return true;
        return this.#beginOn(
          fault,
          node,
          null,
          () => (node.slowFactor = fault.factor),
          () => (node.slowFactor = 1),
        );
      case "leave":
        if (node.runState !== "running" || node.leaving) return false;
        this.#leave(node);
        return true;
      case "schema":
        this.#recordInstant(fault);
        this.#world.deploy(node, fault.schema);
        return true;
      case "alter":
        if (!alter(node, fault.change)) return false;
        this.#recordInstant(fault);
        this.#world.writeAltered(fault.change);
        return true;
      case "canary":
        if (!node.orderCanary(fault.seconds)) return false;
        this.#count("canary");
        this.#traceFault("fault", this.#nextId, fault);
        this.#traceFault("lift", this.#nextId++, fault);
        return true;
      case "hostile":
        if (!up) return false;
        return this.#beginHostile(fault, node);
      case "forget": {
        const { address } = node.identity;
        const told = this.#world.nodes.find(
          ({ runState, replica }) =>
            runState === "running" && replica?.membership.stateOf(address) !== "alive",
        );
        if (up || told === undefined) return false;
        this.#recordInstant(fault);
        told.signal({ type: "retire", address });
        return true;
      }
      case "bitrot":
        if (node.store === null || !rot(node)) return false;
        this.#world.summaries.lookedOver(node);
        this.#world.rotted = true;
        this.#recordInstant(fault);
        this.#world.disturbed();
        return true;
      default:
        return unreachable(fault);
    }
  }

  #afflict(fault: Fault & HostFault, node: SimNode): boolean {
    const earlier = this.on(fault.kind, node.n);
    if (earlier !== undefined) {
      if (fault.stays !== true || earlier.fault.stays === true) return false;
      this.lift(earlier.id);
    }
    const lift = node.afflict(fault);
    if (lift === null) return false;
    if (lasts(fault.kind)) this.#begin(fault, lift);
    else this.#recordInstant(fault);
    return true;
  }

  /** Whether the fault would end a permanent one, as the nemesis and modules may request. */
  #endsStaying({ kind, node }: Extract<Fault, { node: number }>): boolean {
    return this.active.some(
      ({ fault }) =>
        fault.stays === true &&
        "node" in fault &&
        fault.node === node &&
        endedBy[fault.kind]?.includes(kind) === true,
    );
  }

  /**
   * Clears the way for a permanent fault, which must not be skipped because the nemesis already has a fault on its
   * node.
   */
  #makeRoomFor(fault: Fault, node: SimNode): void {
    if (fault.kind === "clock") return;
    const passing = this.on("crash", node.n) ?? this.on(fault.kind, node.n);
    if (passing !== undefined && passing.fault.stays !== true) this.lift(passing.id);
  }

  lift(id: number): void {
    this.triggers.disarm(id);
    this.calls.disarm(id);
    const active = this.#active.get(id);
    if (active === undefined) return;
    const { fault, fromUs } = active;
    if (fault.kind === "partition") this.watch?.ends(fault, fromUs);
    this.#active.delete(id);
    this.#recordEnd(id, fault);
    this.#traceFault("lift", id, active.fault);
    active.lift();
    this.#world.disturbed();
  }

  /** Records the end time in `ran`, if this kind of fault has a field for it. */
  #recordEnd(id: number, fault: Fault): void {
    const entry = this.ran.find((ran) => ran.id === id);
    if (entry === undefined) return;
    const nowMs = this.#world.kernel.nowUs / 1000;
    if ("untilMs" in fault) entry.fault = { ...entry.fault, untilMs: nowMs } as Fault;
    else if (fault.kind === "hostile") entry.fault = { ...entry.fault, toMs: nowMs } as Fault;
  }

  /** Lifts all faults except the permanent ones. */
  liftAll(): void {
    this.triggers.stop();
    this.calls.stop();
    for (const { id, fault } of this.active) if (fault.stays !== true) this.lift(id);
  }

  /** The bootstrap addresses of a starting node. */
  seedsOf(node: SimNode): Address[] {
    const { nodes, scenario } = this.#world;
    if (node.contacts !== undefined) return [...node.contacts];
    if (this.bootstrap !== null)
      return [...this.bootstrap].flatMap((other) => (other === node ? [] : other.address));
    if (scenario.seeds !== undefined) {
      return scenario.seeds.filter((n) => n !== node.n).map((n) => (nodes[n] as SimNode).address);
    }
    // Indexes the other initial nodes without building a list: there may be ten thousand.
    const initial = scenario.nodes.length;
    const count = node.n < initial ? initial - 1 : initial;
    const other = (i: number): Address => (nodes[i < node.n ? i : i + 1] as SimNode).address;
    if (count <= smallCluster) return Array.from({ length: count }, (_, i) => other(i));
    const bootstrapNodes = new Set([other(0), other(1), other(2)]);
    const rng = this.#rng.fork(`seeds/${node.n}/${node.boot}`);
    while (bootstrapNodes.size < 5) bootstrapNodes.add(other(rng.below(count)));
    return [...bootstrapNodes];
  }

  #begin(fault: Fault, lift: () => void): number {
    const id = this.#nextId++;
    const { kernel } = this.#world;
    this.#active.set(id, { id, fault, fromUs: kernel.nowUs, lift });
    const untilMs =
      fault.kind === "hostile" ? fault.toMs : "untilMs" in fault ? fault.untilMs : null;
    if (untilMs != null) kernel.callAt(untilMs * 1000, () => this.lift(id));
    this.#count(fault.kind);
    this.#traceFault("fault", id, fault);
    this.#world.disturbed();
    return id;
  }

  #recordInstant(fault: Fault): void {
    const id = this.#nextId++;
    this.#count(fault.kind);
    this.#traceFault("fault", id, fault);
    this.#traceFault("lift", id, fault);
  }

  #beginCut(fault: Fault, begin: (id: number) => void): boolean {
    const { cuts } = this.#world.network;
    const id: number = this.#begin(fault, () => assert(cuts.lift(id), "the cut was in force"));
    begin(id);
    return true;
  }

  #beginOn(
    fault: Fault,
    node: SimNode,
    line: "pause" | null,
    begin: () => void,
    end: () => void,
  ): boolean {
    this.#begin(fault, () => {
      if (line === "pause" && node.runState === "paused") this.#traceLifecycle(node, "resume");
      end();
    });
    begin();
    if (line !== null) this.#traceLifecycle(node, line);
    return true;
  }

  #liftOn(kind: FaultKind, node: SimNode): boolean {
    const active = this.on(kind, node.n);
    if (active !== undefined) this.lift(active.id);
    return active !== undefined;
  }

  #crash(fault: Extract<Fault, { kind: "crash" }>, node: SimNode): void {
    // Faults on the process end with the process.
    for (const kind of ["pause", "block", "hostile"] as const) this.#discard(kind, node);
    this.#begin(fault, () => this.#restart(node));
    const t = this.#world.kernel.nowUs;
    this.#world.crash(node, fault.disk);
    this.#world.trace.write({ t, k: "crash", n: node.n, disk: fault.disk });
  }

  /** Drops an active fault whose process is going away. */
  #discard(kind: FaultKind, node: SimNode): void {
    const active = this.on(kind, node.n);
    if (active === undefined) return;
    this.#active.delete(active.id);
    this.#traceFault("lift", active.id, active.fault);
    if (kind === "hostile") active.lift();
  }

  #restart(node: SimNode): void {
    const world = this.#world;
    world.boot(node);
    const t = world.kernel.nowUs;
    world.trace.write({ t, k: "restart", n: node.n, actor: node.actor });
    world.begin(node, this.seedsOf(node), []);
  }

  #move(node: SimNode, fault: Extract<Fault, { kind: "move" }>): void {
    const world = this.#world;
    for (const kind of ["block", "hostile"] as const) this.#discard(kind, node);
    this.#recordInstant(fault);
    world.crash(node, "kept");
    world.trace.write({ t: world.kernel.nowUs, k: "crash", n: node.n, disk: "kept" });
    node.region = fault.region;
    this.#restart(node);
  }

  #join(fault: Extract<Fault, { kind: "join" }>): void {
    const { name, region, bootstrap, address, copyOf = null, unnoticed } = fault;
    const world = this.#world;
    const node = world.addNode({ name, region }, address, copyOf);
    if (copyOf !== null) node.beganMs = world.nodes[copyOf]?.beganMs ?? 0;
    if (copyOf !== null && unnoticed !== true) node.doubt = "moved";
    world.boot(node);
    this.#count("join");
    world.trace.write({
      t: world.kernel.nowUs,
      k: "join",
      n: node.n,
      actor: node.actor,
      name: node.name,
      region: node.identity.region,
      ...(address === null ? {} : { address }),
    });
    world.begin(node, bootstrap === null ? this.seedsOf(node) : [world.addressOf(bootstrap)], []);
  }

  #leave(node: SimNode): void {
    for (const kind of ["block", "hostile"] as const) this.#liftOn(kind, node);
    this.#count("leave");
    this.#traceLifecycle(node, "leave");
    this.#world.leave(node);
  }

  #beginHostile(fault: Extract<Fault, { kind: "hostile" }>, node: SimNode): boolean {
    if (this.on("hostile", node.n) !== undefined) return false;
    const rng = this.#rng.fork(`hostile/${this.#nextId}`);
    const hostile = new Hostile(this.#world, node, fault.ratePerSec, rng);
    this.#world.hostile = true;
    this.#begin(fault, () => hostile.stop());
    hostile.start();
    return true;
  }

  #traceLifecycle(node: SimNode, k: "pause" | "resume" | "leave"): void {
    this.#world.trace.write({ t: this.#world.kernel.nowUs, k, n: node.n });
  }

  #traceFault(k: "fault" | "lift", id: number, fault: Fault): void {
    this.#world.trace.write({ t: this.#world.kernel.nowUs, k, id, fault });
  }

  #count(kind: FaultKind): void {
    this.begun[kind] = (this.begun[kind] ?? 0) + 1;
  }

  /** Whether the nemesis may add a node: only after all planned joiners have taken their node numbers. */
  get joinerReady(): boolean {
    const planned = this.#world.scenario.nodes.length + this.#reserved;
    return this.#world.nodes.length >= planned;
  }
}

/** A store that can corrupt its own data, for tests. */
interface Rotting {
  rot(): boolean;
}

function rot(node: SimNode): boolean {
  const store = node.store as unknown as Partial<Rotting>;
  return typeof store.rot === "function" && store.rot();
}

/** One schema change in four is a migration. */
function alter(node: SimNode, change: number): boolean {
  const edit = schemaEdit(change);
  if (change % 4 !== 2) return node.alter(edit);
  return node.runMigration(edit, (tables) => migrationSteps(tables, change));
}
