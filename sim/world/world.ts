/**
 * The nodes of a run, the network between them, and the bookkeeping for both. Turns kernel events into calls, writes
 * the trace, and reports events to the checks.
 */
import type { DropReason, OutdatedReason } from "../../core/trace/trace-event.ts";
import { type Address, address } from "../../core/base/ids.ts";
import type { Rng } from "../../core/base/rng.ts";
import type { Notice, Plane, StoreRequest, StoreResponse } from "../../core/node/event.ts";
import { carryOver } from "../../core/rejoin/carry-over.ts";
import type { Chunk, Store, Op, StoreSummary } from "../../core/node/store.ts";
import { Directory } from "../../core/swim/directory.ts";
import type { Identity } from "../../core/swim/identity.ts";
import { ChunkPool } from "../../core/sync/chunk-pool.ts";
import type { Check, CheckContext, CheckName } from "../host/check.ts";
import { History } from "../host/history.ts";
import { Agreement } from "../measure/agreement.ts";
import { type NodeParts, SimNode } from "../host/node.ts";
import { Processor } from "../host/processor.ts";
import { alteredOps } from "../store/schema-edits.ts";
import type { ReplicaProfile } from "../host/replica-config.ts";
import type { SendEffect } from "../host/sender.ts";
import { notRun, type Task } from "../host/task.ts";
import { Addresses } from "./addresses.ts";
import { networkOf } from "./network-of.ts";
import { Rebuilds } from "./rebuilds.ts";
import { Summaries } from "./summaries.ts";
import { Transfers } from "./transfers.ts";
import { WallClock } from "../host/wall-clock.ts";
import type { World } from "../host/world-port.ts";
import type { Kernel } from "../kernel/kernel.ts";
import type { Network, NetworkPort } from "../network/network.ts";
import { type Packet, planeIndex, planes } from "../network/packet.ts";
import type { DiskFate, NodeSpec, Scenario, StepKind } from "../scenario/scenario.ts";
import type { StoreFactory } from "../store/store-factory.ts";
import { SqlErrors } from "../measure/sql-errors.ts";
import type { SimTrace } from "../measure/trace.ts";
import { Traffic } from "../network/traffic.ts";
import { silenceEvent } from "../../core/trace/silence-event.ts";

const maxViolations = 1000;

export interface Violation {
  readonly check: CheckName;
  readonly atMs: number;
  readonly node?: number;
  readonly nodeName?: string;
  readonly detail: string;
  /** The ids of the calls that conflict. */
  readonly calls?: readonly number[];
  /** The sort of failure, without values or times. */
  readonly kind?: string;
}

/** A random transaction that ran: the input for shrinking. */
export interface RanTask {
  readonly atUs: number;
  readonly node: number;
  readonly ops: readonly Op[];
}

/** Something that node `n` does, at which a trigger can inject a fault. */
export interface NodeStep {
  readonly n: number;
  readonly on: StepKind;
  readonly name: string;
  /** The other end of a message. */
  readonly peer?: number;
}

export class SimWorld implements World, NetworkPort, CheckContext {
  readonly kernel: Kernel;
  readonly network: Network;
  readonly trace: SimTrace;
  readonly scenario: Scenario;
  readonly nodes: SimNode[] = [];
  readonly busyUntilUs: number[] = [];
  readonly history = new History();
  readonly traffic = new Traffic();
  readonly agreement: Agreement;
  readonly addresses: Addresses;
  readonly summaries = new Summaries(this);
  readonly rebuilds: Rebuilds;
  /** The newest schema files. */
  schema: readonly string[];
  /** Null if snapshots arrive in one step. */
  readonly transfers: Transfers | null;
  services: World["transfers"] = null;
  readonly violations: Violation[] = [];
  readonly writes = { acked: 0, failed: 0 };
  /** Transactions that succeeded without making a version. They are not among `writes`. */
  unchanged = 0;
  readonly errors = new SqlErrors();
  /** A module's dissemination and failure detector; set before the first boot. */
  spreading: ReplicaProfile["spreading"];
  detector: ReplicaProfile["detector"];
  /** Replaced, before the first node is added, if a module has its own protocol. */
  makeNode = (...parts: NodeParts): SimNode => new SimNode(...parts);
  /** The random transactions that ran; null unless the run is recorded. */
  readonly ranTasks: RanTask[] | null;
  /** When the cluster was last disturbed: by a new version, a fault begun or lifted, a node's coming or going. */
  disturbedUs = 0;
  /** The groups of nodes that permanent faults keep apart, set when the phase with faults ends; null if there are none. */
  sides: readonly (readonly SimNode[])[] | null = null;
  meter: { sent(packet: Packet): void } | null = null;
  /** Called at each step of a node; null unless a trigger is armed. */
  stepped: ((step: NodeStep) => void) | null = null;
  /** Whether an event handler threw an exception, which ends the run. */
  broken = false;
  /** The real nodes for which the final checks wait. */
  readonly awaited = new Set<number>();
  /** Whether stored data was corrupted on purpose, and whether a hostile peer has been active. The checks allow for both. */
  rotted = false;
  hostile = false;
  hasClients = false;
  #checks: readonly Check[] = [];
  // The checks that subscribe to each high-volume event.
  #storedChecks: readonly Check[] = [];
  #noticedChecks: readonly Check[] = [];
  #sendingChecks: readonly Check[] = [];
  #receivedChecks: readonly Check[] = [];
  readonly #reported = new Set<string>();
  readonly #rng: Rng;
  readonly #stores: StoreFactory;
  readonly #shared = { directory: new Directory(), chunks: new ChunkPool() };
  /** Each node's boot number, −1 while it is down. A flat array, because every message reads two entries. */
  readonly #boots: number[] = [];
  readonly #leavers: SimNode[] = [];

  constructor(
    scenario: Scenario,
    kernel: Kernel,
    trace: SimTrace,
    stores: StoreFactory,
    rng: Rng,
    record: boolean,
  ) {
    this.scenario = scenario;
    this.kernel = kernel;
    this.trace = trace;
    this.ranTasks = record ? [] : null;
    this.#stores = stores;
    this.rebuilds = new Rebuilds(this, stores);
    this.schema = scenario.schema;
    this.#rng = rng;
    this.addresses = new Addresses(this.nodes, rng.fork("shared"));
    const bytes = scenario.collect?.snapshotBytes;
    this.transfers = bytes === undefined ? null : new Transfers(this, bytes, rng.fork("transfers"));
    this.agreement = new Agreement(kernel);
    this.network = networkOf(this, rng.fork("network"));
  }

  get checks(): readonly Check[] {
    return this.#checks;
  }

  set checks(checks: readonly Check[]) {
    this.#checks = checks;
    this.#storedChecks = checks.filter((check) => check.stored !== undefined);
    this.#noticedChecks = checks.filter((check) => check.noticed !== undefined);
    this.#sendingChecks = checks.filter((check) => check.sending !== undefined);
    this.#receivedChecks = checks.filter((check) => check.received !== undefined);
  }

  /** The CPU time that all nodes have used; 0 without finite processors. */
  get cpuUs(): number {
    return this.nodes.reduce((us, { processor }) => us + (processor?.usedUs ?? 0), 0);
  }

  /** Calls `work` in an event of its own. */
  after(us: number, work: () => void): void {
    this.kernel.callAt(this.kernel.nowUs + us, work);
  }

  apart(a: number, b: number): boolean {
    return this.network.cuts.apart(a, b);
  }

  /**
   * Creates a node without starting it.
   * @param twin the node whose address it shares; null for its own address
   * @param original the node whose disk it copies; null for an empty disk
   */
  addNode(spec: NodeSpec, twin: number | null = null, original: number | null = null): SimNode {
    const n = this.nodes.length;
    const rng = this.#rng.fork(`node/${n}`);
    const { skewMsMax, driftPpmMax, timerDriftPpmMax = 0 } = this.scenario.clocks;
    const clockRng = rng.fork("clock");
    const skew = (2 * clockRng.unit() - 1) * skewMsMax;
    const drift = (2 * clockRng.unit() - 1) * driftPpmMax;
    // Two clocks in three are at a bound, where a margin that is too small shows.
    const rate = 1 + (Math.max(-1, Math.min(1, 6 * clockRng.unit() - 3)) * timerDriftPpmMax) / 1e6;
    const disk =
      original === null
        ? this.#stores.disk(n)
        : this.rebuilds.copyDisk(this.nodes[original] as SimNode, n);
    this.busyUntilUs.push(0);
    const bytesPerSec = spec.bandwidthBytesPerSec ?? this.scenario.network.nodeBandwidthBytesPerSec;
    if (typeof bytesPerSec === "number") this.network.bandwidth.limitNode(n, bytesPerSec);
    const at = twin === null ? address(`n${n}`) : this.addressOf(twin);
    const node = this.makeNode(
      this,
      n,
      at,
      spec,
      disk,
      new WallClock(skew, drift, rate),
      this.schema,
      rng,
    );
    const { cpu } = this.scenario;
    if (cpu !== undefined) {
      const neighbour = this.nodes[n - (n % cpu.nodesPerMachine)]?.processor ?? null;
      node.processor = new Processor(this.kernel, cpu, this.scenario, neighbour);
    }
    this.nodes.push(node);
    this.addresses.add(node, twin !== null);
    this.#boots.push(-1);
    return node;
  }

  /**
   * Gives a node new schema files. They become the newest schema, which joiners get, and all nodes after the faults
   * end.
   */
  deploy(node: SimNode, schema: readonly string[]): void {
    this.schema = schema;
    if (node.schema === schema) return;
    node.schema = schema;
    if (node.replica === null) return;
    node.reload();
    if (!this.broken) this.summaries.lookedOver(node);
    this.disturbed();
  }

  deployAll(): void {
    for (const node of this.nodes) if (!this.broken) this.deploy(node, this.schema);
  }

  /** Opens a node's disk and gives it an identity; `begin` must follow. */
  boot(node: SimNode): void {
    try {
      const { scenario, spreading, detector } = this;
      node.boots(
        (spreading ?? detector) === undefined ? scenario : { ...scenario, spreading, detector },
        this.#shared,
      );
    } catch (error) {
      this.broke(node, error);
      return;
    }
    this.#boots[node.n] = node.boot;
    this.agreement.changed(node);
    for (const check of this.checks) check.booted?.(node);
  }

  begin(node: SimNode, bootstrapNodes: readonly Address[], known: readonly Identity[]): void {
    this.disturbed();
    if (!node.up) return;
    // A node that lost its disk while moving to another region starts in the new region.
    this.#tellRegion(node);
    node.begin(bootstrapNodes, known);
  }

  /** Writes a node's `move` line, if its region differs from the last one in the trace. */
  #tellRegion(node: SimNode): void {
    const { n, actor, regionTold } = node;
    const { region } = node.identity;
    node.regionTold = region;
    if (regionTold === null || regionTold === region) return;
    this.trace.write({ t: this.kernel.nowUs, k: "move", n, region, actor });
  }

  crash(node: SimNode, fate: DiskFate): void {
    for (const check of this.checks) check.dying?.(node, fate);
    this.markDown(node);
    node.crash(fate);
    this.agreement.gone(node);
    this.disturbed();
  }

  /** Call when a node's process ends: messages no longer reach it, and its pending `state` line is dropped. */
  markDown(node: SimNode): void {
    this.#boots[node.n] = -1;
    node.statePending = false;
  }

  leave(node: SimNode): void {
    node.leave();
    this.agreement.gone(node);
    this.disturbed();
  }

  disturbed(): void {
    this.disturbedUs = this.kernel.nowUs;
  }

  // Called by the network (`NetworkPort`).

  bootOf(n: number): number {
    return this.#boots[n] as number;
  }

  isStalled(n: number): boolean {
    const { runState, blocked } = this.nodes[n] as SimNode;
    return runState === "paused" || blocked;
  }

  sent(packet: Packet): void {
    this.traffic.count(packet.plane, packet.kind, packet.bytes.length);
    this.meter?.sent(packet);
    this.trace.send(this.kernel.nowUs, packet);
  }

  arrived(packet: Packet): void {
    (this.nodes[packet.to] as SimNode).arrived(packet);
  }

  backlog(packet: Packet, ended: boolean): void {
    const node = this.nodes[packet.to] as SimNode;
    const plane = planes[packet.plane] as Plane;
    if (plane === "swim" || node.replica === null || node.boot !== packet.toBoot) return;
    node.signal({ type: "backlog", from: this.addressOf(packet.from), plane, ended });
  }

  dropped(packet: Packet, why: DropReason): void {
    this.traffic.dropped[why]++;
    this.trace.drop(this.kernel.nowUs, packet, why);
  }

  unreachable(from: number, to: number, plane: number): void {
    const planeName: Plane = plane === 0 ? "swim" : plane === 1 ? "gossip" : "sync";
    (this.nodes[from] as SimNode).signal({
      type: "unreachable",
      to: this.addressOf(to),
      plane: planeName,
    });
  }

  // Called by the nodes (`World`).

  numberOf(at: Address): number {
    return this.addresses.numberOf(at);
  }

  addressOf(n: number): Address {
    return this.addresses.addressOf(n);
  }

  receiverOf(at: Address, from: SimNode): number {
    return this.addresses.receiverOf(at, from);
  }

  sending(node: SimNode, effect: SendEffect): void {
    for (const check of this.#sendingChecks) check.sending?.(node, effect);
    // A module's protocol reports its own steps, while its handler runs.
    if (node.replica !== null)
      this.stepped?.({ n: node.n, on: "send", name: effect.kind, peer: this.numberOf(effect.to) });
  }

  received(packet: Packet): void {
    for (const check of this.#receivedChecks) check.received?.(packet);
    this.trace.recv(this.kernel.nowUs, packet);
  }

  nobodyAt(node: SimNode, to: Address, plane: Plane): void {
    // Treats an address that belongs to no node like a node that is down.
    const n = this.numberOf(to);
    if (n >= 0) this.network.sendNowhere(node.n, n, planeIndex[plane]);
    else node.signal({ type: "unreachable", to, plane });
  }

  renamed(node: SimNode): void {
    const t = this.kernel.nowUs;
    this.trace.write({ t, k: "restart", n: node.n, actor: node.actor });
  }

  committed(node: SimNode, task: Task, chunks: readonly Chunk[], summary: StoreSummary): void {
    if (task.type === "ops" && task.planned !== true) {
      this.ranTasks?.push({ atUs: this.kernel.nowUs, node: node.n, ops: task.ops });
    }
    if (chunks.length === 0) {
      this.unchanged++;
      return;
    }
    this.writes.acked++;
    this.disturbed();
    this.#recordVersion(node, chunks, summary, false, task.type === "ops" ? task.ops : undefined);
  }

  /** After a schema change, every node writes to the added columns and tables that it has. */
  writeAltered(change: number): void {
    for (const node of this.nodes) {
      const ops = node.store === null ? [] : alteredOps(node.store.tables, change + node.n);
      // `planned`, so not recorded for shrinking: replaying the schema change repeats these writes.
      if (ops.length > 0) node.submit({ type: "ops", ops, planned: true });
    }
  }

  altered(node: SimNode, chunks: readonly Chunk[], summary: StoreSummary): void {
    this.disturbed();
    this.#recordVersion(node, chunks, summary, false);
  }

  writtenAgain(node: SimNode, chunks: readonly Chunk[], summary: StoreSummary): void {
    this.#recordVersion(node, chunks, summary, true);
  }

  carryOver(node: SimNode, former: Store, snapshot: Store, wallMs: number): void {
    const checks = this.checks.map((check) => check.rebuilding?.(node, former, snapshot));
    const carried = carryOver(former, snapshot, wallMs);
    for (const { chunks, summary } of carried.versions) this.writtenAgain(node, chunks, summary);
    for (const check of checks) check?.(carried);
  }

  #recordVersion(
    node: SimNode,
    chunks: readonly Chunk[],
    summary: StoreSummary,
    again: boolean,
    ops?: readonly Op[],
  ): void {
    this.trace.commit(this.kernel.nowUs, node.n, chunks);
    this.stepped?.({ n: node.n, on: "write", name: "" });
    if (this.#checks.length > 0) this.history.record(node.n, this.kernel.nowUs, chunks);
    for (const check of this.checks) check.committed?.(node, chunks, again, ops);
    node.dirtied();
    this.summaries.update(node, summary);
  }

  moved(node: SimNode, summary: StoreSummary): void {
    this.#tellRegion(node);
    node.dirtied();
    this.summaries.update(node, summary);
  }

  writeFailed(node: SimNode, task?: Task, failure = notRun): void {
    const t = this.kernel.nowUs;
    const { code, error } = failure;
    this.writes.failed++;
    this.errors.add(failure, node.name, t);
    if (task?.type === "work") task.done(false);
    if (task?.type !== "sql") return;
    // A failed transaction of a module's client is traced as that client's answer instead.
    if (task.done === undefined) this.trace.write({ t, k: "fail", n: node.n, code, error });
    else task.done(failure);
  }

  stored(node: SimNode, request: StoreRequest, response: StoreResponse): void {
    for (const check of this.#storedChecks) check.stored?.(node, request, response);
    if (response.type === "receive" && request.type === "receive") {
      const t = this.kernel.nowUs;
      for (const outcome of [...response.versions, ...(response.late ?? [])]) {
        const { actor, version } = outcome;
        if (outcome.type === "applied") {
          this.trace.apply(t, node.n, actor, version, request.via, outcome.won, outcome.lost);
        } else if (outcome.type === "buffered") {
          this.trace.buffer(t, node.n, actor, version, outcome.have, outcome.of);
        }
      }
      node.dirtied();
      this.summaries.update(node, response.summary);
    } else if (request.type === "keepCollection" && response.type === "keepCollection") {
      this.history.era = Math.max(this.history.era, request.collection.era);
      const event = node.rareEvents.kept(request.collection);
      if (event !== null) this.trace.write({ t: this.kernel.nowUs, ...event, n: node.n });
      node.dirtied();
    } else if (response.type === "mergeRows") {
      node.dirtied();
      this.summaries.update(node, response.summary);
    }
  }

  noticed(node: SimNode, notice: Notice): void {
    for (const check of this.#noticedChecks) check.noticed?.(node, notice);
    const t = this.kernel.nowUs;
    switch (notice.type) {
      case "member": {
        const about = this.addresses.numberByNodeId(notice.about, notice.nodeId);
        if (about < 0) return;
        this.trace.member(t, node.n, about, notice.state, notice.incarnation, notice.epoch);
        return;
      }
      case "silence": {
        const numberOf = (member: Address): number => {
          const known = node.replica?.membership.identityOf(member);
          return known === undefined ? -1 : this.addresses.numberByNodeId(member, known.nodeId);
        };
        if (numberOf(notice.about) >= 0)
          this.trace.write(silenceEvent(t, node.n, notice, numberOf));
        return;
      }
      case "need":
        this.trace.need(t, node.n, notice.actor, notice.from, notice.to);
        return;
      case "renewed":
        node.epoch = notice.epoch;
        node.disk.saveEpoch(notice.epoch);
        return;
      case "left":
        this.#leavers.push(node);
        return;
      default:
        return;
    }
  }

  outdated(
    node: SimNode,
    peer: Address,
    why: OutdatedReason,
    peers: readonly Address[] = [peer],
  ): void {
    const event = node.rareEvents.outdated(why);
    if (event !== null) this.trace.write({ t: this.kernel.nowUs, ...event, n: node.n });
    if (this.transfers === null) this.rebuilds.askFor(node, peer);
    else this.transfers.needs(node, peers);
  }

  checkpointed(node: SimNode): void {
    for (const check of this.checks) check.checkpointed?.(node);
  }

  broke(node: SimNode, error: unknown): void {
    const text =
      error instanceof Error ? `${error.message} (${sourceFileOf(error)})` : String(error);
    this.broken = true;
    this.report("no-crash", node.n, text);
  }

  /** Stops the nodes that have finished leaving. Called between events. */
  stopLeavers(): void {
    if (this.#leavers.length === 0) return;
    for (const node of this.#leavers.splice(0)) if (node.leaving) this.stop(node);
  }

  stop(node: SimNode): void {
    for (const check of this.checks) check.dying?.(node, "left");
    this.markDown(node);
    node.stop();
  }

  /** Records a violation and writes it to the trace. Only the first for each check and node is kept. */
  report(
    check: CheckName,
    node: number | null,
    detail: string,
    more: Pick<Violation, "calls" | "kind"> = {},
  ): void {
    // One check of a run with whole nodes can find several sorts of failure, and a known one must not hide another.
    const key = `${check}/${node}/${this.scenario.wholeNodes === true ? more.kind : ""}`;
    if (this.#reported.has(key) || this.violations.length >= maxViolations) return;
    this.#reported.add(key);
    const atMs = this.kernel.nowUs / 1000;
    const nodeName = node === null ? "" : (this.nodes[node]?.name ?? "");
    this.violations.push(
      node === null
        ? { check, atMs, detail, ...more }
        : { check, atMs, node, nodeName, detail, ...more },
    );
    const t = this.kernel.nowUs;
    const calls = more.calls === undefined ? {} : { calls: more.calls };
    this.trace.write(
      node === null
        ? { t, k: "violation", check, detail, ...calls }
        : { t, k: "violation", n: node, check, detail, ...calls },
    );
  }
}

/** The source file that an error came from, as a relative path, so the text is the same on every machine. */
function sourceFileOf(error: Error): string {
  const line = (error.stack ?? "").split("\n").find((l) => /\/(core|sim|runtime)\//.test(l)) ?? "";
  const match = /\/((?:core|sim|runtime)\/[^:)]+)/.exec(line);
  return match?.[1] ?? "unknown place";
}
