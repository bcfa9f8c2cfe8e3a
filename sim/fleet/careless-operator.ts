/**
 * Simulates an operator who takes documented actions on any hosts at any moment, without taking care that one stays ready. Every
 * host always starts with the same arguments. When a node refuses or waits, the operator follows the remedy that it names.
 */
import { type Rng, shuffle } from "../../core/base/rng.ts";
import type { Faults } from "../faults/faults.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import { pick } from "../kernel/rng.ts";
import { type Backup, backUp, restore } from "./backups.ts";
import { type Fleet, isReady, type Script } from "./fleet.ts";
import type { Handshakes } from "./handshakes.ts";
import type { KeptRows } from "./kept-rows.ts";
import type { Numbers } from "./numbers.ts";

export interface CarelessParts {
  readonly rows: KeptRows;
  readonly handshakes: Handshakes;
  readonly numbers: Numbers;
}

const fates = ["stopped", "stopped", "killed", "wiped", "wiped", "copied"] as const;
/** A supervisor restarts a host at once. */
const soonMs = 100;
/** By then bootstrap nodes with `gossip.new_cluster` have founded a cluster without the host (RD07). */
const lateMs = 15_000;
const anyPauseMs = [soonMs, soonMs, 3000, lateMs];
const wrongClocksMs = [-12 * 86_400_000, -60_000, 60_000, 12 * 86_400_000];
const graceMs = 30_000;

export class CarelessOperator implements Check {
  readonly #fleet: Fleet;
  readonly #faults: Faults;
  readonly #parts: CarelessParts;
  readonly #rng: Rng;
  readonly #backups: Backup[] = [];
  /** The hosts that are being stopped, or are yet to be started. */
  readonly #busy = new Set<SimNode>();
  readonly #lost = new Set<SimNode>();
  /** The faults of the clocks that are wrong until the next boot. */
  readonly #clocks = new Map<SimNode, number>();
  /** The crash of each host that is down; lifting it starts the host. */
  readonly #crashes = new Map<SimNode, number>();
  /** The separately founded clusters ("sides") to which clients have written, each named by its origin (its founder's node id). */
  readonly #written = new Set<string | undefined>();
  #refused: readonly SimNode[] = [];
  /** If the hosts join by token: the one that has no bootstrap nodes, and remembers some members when its database is lost. */
  #founder: SimNode | undefined;

  constructor(fleet: Fleet, faults: Faults, parts: CarelessParts, rng: Rng) {
    this.#fleet = fleet;
    this.#faults = faults;
    this.#parts = parts;
    this.#rng = rng;
    parts.handshakes.refused = (...hosts) => this.#noteRefusal(hosts);
  }

  get isIdle(): boolean {
    return this.#busy.size === 0 && this.#refused.length === 0;
  }

  get #isDue(): boolean {
    return this.#fleet.nowMs < this.#fleet.world.scenario.durationMs;
  }

  *actions(): Script {
    const [fleet, rng] = [this.#fleet, this.#rng];
    this.#install();
    yield 2000 + rng.below(6000);
    // Some runs open with one of three scripted sequences, which independent draws for each host would seldom produce.
    const opening = rng.fork("story").below(8);
    if (opening === 0) yield* this.#wipeAllButOne();
    else if (opening === 1) yield* this.#goBackWithoutOne();
    else if (opening === 2) yield* this.#stopAllInTurn();
    for (; this.#isDue; yield rng.below(7000)) {
      const ready = fleet.running.filter(isReady);
      if (ready.length > 0) this.#backups.push(backUp(fleet, this.#parts, pick(rng, ready)));
      const action = pick(rng, ["outage", "outage", "outage", "add", "cut"] as const);
      if (action === "add") this.#add();
      else if (action === "cut") this.#cut(this.#choose());
      else for (const host of this.#choose()) fleet.run(this.#outage(host));
    }
  }

  /** Gives all hosts one list of bootstrap nodes: the first of them, some, or all. */
  #install(): void {
    const { nodes } = this.#fleet.world;
    const bootstrapNodes = nodes.slice(0, pick(this.#rng, [1, 2, 3, nodes.length]));
    this.#faults.bootstrap = new Set(bootstrapNodes);
    if (bootstrapNodes.length === 1 && this.#rng.fork("founder").below(2) === 0)
      this.#founder = bootstrapNodes[0];
    // Without the setting, the hosts wait for each other. With it left in place, they found second clusters.
    const newCluster = this.#rng.fork("new cluster").below(3) === 0 ? "unset" : "forgotten";
    for (const node of nodes) {
      node.newCluster = newCluster;
      this.#fleet.hosts.add(node);
      node.place =
        node === bootstrapNodes[0]
          ? "first"
          : bootstrapNodes.includes(node)
            ? "listed"
            : "unlisted";
      this.#kill(node, "lost");
      this.#start(node);
    }
  }

  /** A whole region, or any number of hosts. */
  #choose(): SimNode[] {
    const hosts = this.#fleet.running.filter((host) => !this.#busy.has(host));
    shuffle(hosts, this.#rng);
    if (this.#rng.below(4) === 0) return hosts.filter(({ region }) => region === hosts[0]?.region);
    return hosts.slice(0, 1 + this.#rng.below(hosts.length + 1));
  }

  /** The emptied hosts are back long before the one that has kept its disk. */
  *#wipeAllButOne(): Script {
    const survivor = pick(this.#rng, this.#fleet.running);
    for (const host of this.#fleet.running)
      if (host !== survivor) this.#fleet.run(this.#outage(host, "wiped", [soonMs]));
    yield* this.#outage(survivor, "killed", [lateMs]);
    yield this.#rng.below(8000);
  }

  /** The host that stops last runs alone for a while, and is stopped again. */
  *#stopAllInTurn(): Script {
    const last = pick(this.#rng, this.#fleet.running);
    for (const host of this.#fleet.running)
      if (host !== last) this.#fleet.run(this.#outage(host, "stopped", [lateMs]));
    for (const runsMs of [3000, 8000]) {
      yield runsMs;
      if (this.#fleet.hosts.has(last)) yield* this.#outage(last, "stopped", [soonMs]);
    }
  }

  /** All hosts go back to a backup, and so claim new sequence numbers. They do it again without one, whose disk turns up later. */
  *#goBackWithoutOne(): Script {
    const fleet = this.#fleet;
    const hosts = fleet.running;
    const survivor = pick(this.#rng, hosts);
    const others = hosts.filter((host) => host !== survivor);
    for (const host of hosts.filter(isReady)) this.#backups.push(backUp(fleet, this.#parts, host));
    for (const restored of [hosts, others]) {
      for (const host of hosts) this.#kill(host, restored.includes(host) ? "lost" : "kept");
      for (const host of restored) {
        this.#start(host);
        this.#arrives(host, true);
      }
      yield 1000;
      if (!survivor.up) this.#forget(survivor);
      yield* fleet.until(() => restored.every(isReady), lateMs);
      yield this.#rng.below(5000);
    }
    this.#start(survivor);
  }

  *#outage(host: SimNode, wanted?: (typeof fates)[number], pausesMs = anyPauseMs): Script {
    const rng = this.#rng;
    const fate = wanted ?? pick(rng, fates);
    const keepsDisk = fate === "stopped" || fate === "killed";
    this.#busy.add(host);
    const hasHandedOver = fate === "stopped" && (yield* this.#terminate(host));
    if (fate !== "stopped") this.#kill(host, keepsDisk ? "kept" : "lost");
    // `patina leave` is a complete hand-over, after which the host is forgotten and thrown away.
    const isBootstrapNode = host.place !== "unlisted" || host === this.#founder;
    if ((fate === "wiped" || hasHandedOver) && !isBootstrapNode && rng.below(3) === 0) {
      if (hasHandedOver) this.#parts.rows.dying(host, "lost");
      this.#fleet.hosts.delete(host);
      this.#lost.add(host);
    } else {
      const pauseMs = pick(rng, pausesMs) + rng.below(500);
      yield pauseMs / 2;
      // The operator takes the host for lost, and then starts its old disk after all.
      if (rng.below(8) === 0) this.#forget(host);
      yield pauseMs / 2;
      if (rng.below(8) === 0) this.#setClockWrong(host);
      this.#start(host);
      if (!keepsDisk) this.#arrives(host, fate === "copied");
    }
    this.#busy.delete(host);
  }

  #add(): void {
    const { world, hosts, nowMs: atMs } = this.#fleet;
    if (!this.#faults.joinerReady) return;
    const { region } = pick(this.#rng, world.nodes);
    const name = `n${world.nodes.length}`;
    this.#faults.inject({ kind: "join", atMs, name, region, bootstrap: null, address: null });
    const host = world.nodes.at(-1) as SimNode;
    host.place = "unlisted";
    hosts.add(host);
    this.#arrives(host, this.#rng.below(2) === 0);
    if (this.#rng.below(2) === 0) this.#cut([host]);
  }

  /** Sets up a host on a new disk. With `isCopy` it gets a backup, which a node treats like an old copy of its folder (RD12). */
  #arrives(host: SimNode, isCopy: boolean): void {
    const backups = this.#backups.filter(({ of }) => of.region === host.region);
    if (isCopy && backups.length > 0)
      restore(this.#fleet, this.#parts, host, pick(this.#rng, backups));
    this.#parts.rows.arrives(host);
  }

  /** @returns whether staying members have confirmed all that the host holds */
  *#terminate(host: SimNode): Script<boolean> {
    const fleet = this.#fleet;
    const { waits } = host;
    if (waits === null) return false;
    waits.handOver(() => {
      if (waits.lifeCycle.handedOver?.abandoned === 0) this.#parts.rows.stopsInSilence(host);
    });
    if (
      !(yield* fleet.until(
        () => waits.lifeCycle.handedOver !== null || host.waits !== waits,
        graceMs,
      ))
    )
      fleet.report(`${host.name} does not stop within ${graceMs} ms of SIGTERM`);
    // The host was rebuilt meanwhile.
    if (host.waits !== waits) return yield* this.#terminate(host);
    yield* this.#parts.numbers.resign(host);
    this.#faults.inject({ kind: "leave", atMs: fleet.nowMs, node: host.n });
    yield* fleet.until(() => !host.up, 2000);
    this.#kill(host, "kept");
    return waits.lifeCycle.handedOver?.unconfirmed === 0;
  }

  #kill(host: SimNode, disk: "kept" | "lost"): void {
    const atMs = this.#fleet.nowMs;
    if (host === this.#founder) this.#rememberContacts(host);
    const id = this.#faults.inject({ kind: "crash", atMs, node: host.n, disk, stays: true });
    if (id !== null) this.#crashes.set(host, id);
    this.#faults.lift(this.#clocks.get(host) ?? 0);
  }

  #rememberContacts(founder: SimNode): void {
    const alive = founder.replica?.membership.aliveAddresses() ?? [];
    if (alive.length === 0 || this.#fleet.nowMs === 0) return;
    founder.contacts = [...new Set([...alive, ...(founder.contacts ?? [])])];
    founder.place = "unlisted";
  }

  #start(host: SimNode): void {
    this.#faults.lift(this.#crashes.get(host) ?? 0);
    this.#faults.inject({ kind: "restart", atMs: this.#fleet.nowMs, node: host.n });
  }

  #setClockWrong(host: SimNode): void {
    if (!this.#isDue) return;
    const [atMs, jumpMs] = [this.#fleet.nowMs, pick(this.#rng, wrongClocksMs)];
    this.#clocks.set(
      host,
      this.#faults.inject({ kind: "clock", atMs, node: host.n, jumpMs, untilMs: null }) ?? 0,
    );
  }

  #cut(hosts: readonly SimNode[]): void {
    const { world, nowMs: atMs } = this.#fleet;
    const others = world.nodes.filter((node) => !hosts.includes(node));
    const groups = [others, hosts].map((side) => side.map(({ n }) => n));
    const untilMs = atMs + this.#rng.below(12_000);
    this.#faults.inject({ kind: "partition", atMs, groups, oneway: false, untilMs });
  }

  #forget(host: SimNode): void {
    for (const node of this.#fleet.running) {
      if (node.replica?.retired.has(host.address) === true) continue;
      this.#parts.rows.forgotten(host);
      node.signal({ type: "retire", address: host.address });
    }
  }

  committed(host: SimNode): void {
    this.#written.add(this.#originOf(host));
  }

  /** Records that two hosts refuse each other as different clusters. That is a violation unless clients have written to both. */
  #noteRefusal(hosts: readonly SimNode[]): void {
    this.#refused = hosts;
    // A host may take a write just before it learns its side's origin.
    for (const host of this.#fleet.running)
      if ((host.store?.holdings().length ?? 0) > 0) this.#written.add(this.#originOf(host));
    // A host that is switching sides already names its new side in handshakes, before its disk says so.
    const greetsFor = (host: SimNode) =>
      this.#parts.handshakes.lineageOf(host).greeting(host.address).origins?.[0];
    for (const host of hosts)
      if (!this.#written.has(greetsFor(host)))
        this.#fleet.report(
          `${hosts.map(({ name }) => name).join(" and ")} refuse each other, although no client has written to the side of ${host.name}`,
        );
  }

  #originOf(host: SimNode): string | undefined {
    return this.#parts.handshakes.saved.get(host)?.origins?.[0];
  }

  /** The hosts that `other` refuses for the same reason as `one`. */
  #sideOf(one: SimNode, other: SimNode): SimNode[] {
    const { handshakes } = this.#parts;
    // A cluster that does not know its origin is identified by its marks instead (LN01).
    const idOf = (host: SimNode) => this.#originOf(host) ?? handshakes.saved.get(host)?.marks[0];
    const isFork = idOf(one) === idOf(other) && handshakes.haveForked(one, other);
    return this.#fleet.running.filter((host) =>
      isFork ? handshakes.haveForked(host, other) : idOf(host) === idOf(one),
    );
  }

  /** Forgets the hosts that are lost, and empties one of two sides that refuse each other. */
  *remedies(): Script {
    for (; ; yield 3000) {
      for (const host of this.#lost) this.#forget(host);
      const refused = this.#refused;
      this.#refused = [];
      if (refused.length === 0 || this.#busy.size > 0) continue;
      const emptied = pick(this.#rng, refused);
      const side = this.#sideOf(emptied, refused.find((host) => host !== emptied) as SimNode);
      for (const host of side) this.#kill(host, "lost");
      for (const host of side) this.#start(host);
    }
  }
}
