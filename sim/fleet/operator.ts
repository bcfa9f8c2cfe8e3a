/** Replaces the hosts of a fleet, oldest first, in all the ways that autoscalers, accidents and operators do. */
import { type Rng, shuffle } from "../../core/base/rng.ts";
import type { Faults } from "../faults/faults.ts";
import type { SimNode } from "../host/node.ts";
import { pick } from "../kernel/rng.ts";
import { type Backup, backUp, restore } from "./backups.ts";
import type { Handshakes } from "./handshakes.ts";
import { type Fleet, isReady, type Script } from "./fleet.ts";
import type { Locks } from "./locks.ts";
import type { Numbers } from "./numbers.ts";
import { strangersKey, type WriteHistory } from "./write-history.ts";
import type { Writers } from "./writers.ts";
import { type Address, address } from "../../core/base/ids.ts";
import { placeholderOf } from "../../core/swim/whereabouts.ts";

export interface FleetParts {
  readonly history: WriteHistory;
  readonly writers: Writers;
  readonly handshakes: Handshakes;
  readonly locks: Locks;
  readonly numbers: Numbers;
}

/** What Kubernetes allows between SIGTERM and SIGKILL. */
const graceMs = 30_000;

export class Operator {
  readonly #fleet: Fleet;
  readonly #faults: Faults;
  readonly #parts: FleetParts;
  readonly #rng: Rng;
  /** The hosts that were thrown away, and whether to forget them even if they are listed as left. */
  readonly #gone = new Map<SimNode, boolean>();
  /** Whether hosts only ever start empty and stop on SIGTERM. Such a fleet must get by without an operator. */
  readonly #isGentle: boolean;
  /** The addresses from which each host has moved. */
  readonly #movedFrom = new Map<SimNode, Address[]>();
  #backup: Backup | null = null;
  /** The hosts that are being removed. */
  #leaving: readonly SimNode[] = [];

  constructor(fleet: Fleet, faults: Faults, parts: FleetParts, rng: Rng) {
    this.#fleet = fleet;
    this.#faults = faults;
    this.#parts = parts;
    this.#rng = rng;
    this.#isGentle = rng.below(8) === 0;
  }

  get #isDue(): boolean {
    return this.#fleet.nowMs < this.#fleet.world.scenario.durationMs;
  }

  #isUnlucky(oneIn: number): boolean {
    return !this.#isGentle && this.#rng.below(oneIn) === 0;
  }

  *replacements(): Script {
    const [fleet, rng] = [this.#fleet, this.#rng];
    for (yield 1000; this.#isDue; yield rng.below(2000)) {
      if (!this.#faults.joinerReady) continue;
      const ready = fleet.running.filter(isReady);
      if (ready.length > 0 && rng.below(3) === 0)
        this.#backup = backUp(fleet, this.#parts, pick(rng, ready));
      if (this.#isUnlucky(30) && this.#backup !== null) yield* this.#reseed(this.#backup);
      else if (this.#isUnlucky(12)) yield* this.#split();
      else if (this.#isUnlucky(11) && [...fleet.hosts].every(hasRows)) yield* this.#stranger();
      else if (rng.below(4) === 0) yield* this.#move();
      else yield* this.#replace();
    }
  }

  /** Partitions and restarts, some long enough for the others to purge without the absent hosts. */
  *accidents(): Script {
    const [fleet, rng] = [this.#fleet, this.#rng];
    for (yield rng.below(8000); this.#isDue && !this.#isGentle; yield rng.below(8000)) {
      const hosts = this.#some(fleet.running.filter((host) => !this.#leaving.includes(host)));
      const [node] = hosts;
      if (node === undefined) continue;
      const disk = pick(rng, ["kept", "torn", null, null] as const);
      const id =
        disk === null
          ? this.#cut(hosts)
          : this.#faults.inject({ kind: "crash", atMs: fleet.nowMs, node: node.n, disk });
      yield rng.below(pick(rng, [1000, 7000]));
      this.#faults.lift(id ?? 0);
    }
  }

  *#replace(): Script {
    const [fleet, rng] = [this.#fleet, this.#rng];
    const old = [...fleet.hosts].slice(0, 1 + rng.below(fleet.hosts.size - 1));
    const gone = [...this.#gone.keys()].at(-1)?.address;
    const isInUse = fleet.world.nodes.some(
      (one) => one.address === gone && (one.up || fleet.hosts.has(one)),
    );
    if (gone !== undefined && !isInUse && rng.below(3) === 0)
      fleet.world.addresses.reused.push(gone);
    const backups = old.map(() => (this.#isUnlucky(5) ? this.#backup : null));
    const added = backups.map((backup) => this.#add(backup));
    // Longer than a node with data waits for its bootstrap nodes (RD02).
    const leastMs = backups.some((backup) => backup !== null) ? 7000 : 0;
    if (this.#isUnlucky(4)) this.#cut(added, leastMs + rng.below(3000));
    yield rng.below(500);
    yield* fleet.until(() => this.#parts.locks.survives(old), 2000);
    // Even an autoscaler keeps one host that is ready.
    const stays = (host: SimNode) => !old.includes(host) && isReady(host);
    if (
      !(yield* fleet.until(
        () => old.every(({ live }) => live) && fleet.running.some(stays),
        graceMs,
      ))
    )
      return;
    this.#leaving = old;
    for (const host of old)
      fleet.run(this.#isUnlucky(3) ? this.#crash(host) : this.#terminate(host));
    yield* fleet.until(() => old.every((host) => !fleet.hosts.has(host)), 2 * graceMs);
  }

  /** Some or all hosts restart at once, at new addresses or each other's. A new host may take one first. */
  *#move(): Script {
    const [fleet, rng] = [this.#fleet, this.#rng];
    const hosts = rng.below(3) === 0 ? fleet.running : this.#some(fleet.running);
    const crashes = hosts.map(({ n }) =>
      this.#faults.inject({ kind: "crash", atMs: fleet.nowMs, node: n, disk: "kept", stays: true }),
    );
    const free = hosts.flatMap((host) => [host.address, address(`${host.name}.${host.boot}`)]);
    shuffle(free, rng);
    // The simulated network would deliver their last packets as coming from the new addresses.
    yield 500;
    for (const host of hosts) {
      this.#movedFrom.set(host, [...(this.#movedFrom.get(host) ?? []), host.address]);
      fleet.world.addresses.move(host, free.pop() as Address);
      // On another machine, it cannot tell itself from an image.
      if (this.#isUnlucky(4)) host.doubt = "moved";
    }
    if (this.#faults.joinerReady && fleet.running.some(isReady) && rng.below(2) === 0) {
      fleet.world.addresses.reused.push(...free.slice(0, 1));
      this.#add(null);
    }
    for (const id of crashes) {
      yield rng.below(1000);
      this.#faults.lift(id ?? 0);
    }
  }

  #add(backup: Backup | null): SimNode {
    const node = this.#start();
    if (backup !== null) restore(this.#fleet, this.#parts, node, backup);
    this.#parts.history.added(node);
    this.#fleet.hosts.add(node);
    return node;
  }

  #start(): SimNode {
    const { world, nowMs: atMs } = this.#fleet;
    const [name, region] = [`n${world.nodes.length}`, world.nodes[0]?.region ?? ""];
    this.#faults.inject({ kind: "join", atMs, name, region, bootstrap: null, address: null });
    return world.nodes.at(-1) as SimNode;
  }

  /** Stops a host with SIGTERM, and discards it. Its writes may be lost only if it reports that it could not hand them over. */
  *#terminate(node: SimNode): Script {
    const fleet = this.#fleet;
    if (this.#isUnlucky(3)) this.#cut([node], this.#rng.below(1000));
    this.#parts.writers.write(node);
    yield 1;
    let abandoned: number | undefined;
    const { waits } = node;
    if (waits === null) return this.#destroy([node]);
    this.#parts.history.stopping(node);
    waits.handOver((count) => (abandoned = count));
    if (!(yield* fleet.until(() => abandoned !== undefined || node.waits !== waits, graceMs)))
      fleet.report(`${node.name} does not stop within ${graceMs} ms of SIGTERM`);
    if (node.waits === waits) yield* this.#parts.numbers.resign(node);
    // The host was rebuilt meanwhile.
    if (node.waits !== waits) return yield* this.#terminate(node);
    fleet.hosts.delete(node);
    this.#faults.inject({ kind: "leave", atMs: fleet.nowMs, node: node.n });
    if (abandoned !== 0) this.#parts.history.lost(node);
    // As `patina leave` does. After a mere SIGTERM, the host counts as a member for a long time.
    this.#gone.set(node, this.#rng.below(8) > 0);
  }

  /** The host is lost, possibly while it sends a transaction. */
  *#crash(node: SimNode): Script {
    this.#parts.writers.write(node, this.#rng.below(3) === 0);
    yield this.#rng.below(20);
    this.#cut([node], 100);
    this.#destroy([node]);
  }

  #destroy(hosts: readonly SimNode[]): void {
    for (const node of hosts) {
      this.#faults.inject({
        kind: "crash",
        atMs: this.#fleet.nowMs,
        node: node.n,
        disk: "lost",
        stays: true,
      });
      this.#fleet.hosts.delete(node);
      this.#parts.history.lost(node);
      this.#gone.set(node, true);
    }
  }

  /** Runs `patina members forget` for the hosts that are gone. */
  *tidying(): Script {
    for (; !this.#isGentle; yield 500) {
      const { running, nowMs, world } = this.#fleet;
      if (nowMs > world.scenario.durationMs + graceMs) this.#forgetVacated(running);
      for (const [node, orLeft] of this.#gone) {
        this.#forget(
          running,
          [node],
          orLeft || !this.#isDue ? ["down", "left", "unlisted"] : ["down"],
        );
      }
    }
  }

  /**
   * Forgets the vacated addresses that hosts say they wait for. Without a complete peer, a new host waits for a bootstrap node at
   * such an address (RD06). After the loss of most witnesses (the members that confirm a claim to sequence numbers), a claim waits
   * for such an address if an old member list has brought it back (SQ03).
   */
  #forgetVacated(running: readonly SimNode[]): void {
    const vacated = new Set([...this.#movedFrom.values()].flat());
    for (const host of this.#fleet.hosts) vacated.delete(host.address);
    for (const host of running) {
      const awaited = running.some(isReady)
        ? this.#parts.numbers.unknownAwaited(host)
        : (host.waits?.lifeCycle.awaited ?? []).filter((one) => host.bootstrapNodes.includes(one));
      for (const one of awaited)
        if (vacated.has(one)) host.signal({ type: "retire", address: one });
    }
  }

  /** Forgets the hosts in `gone`, by name or by an address that a node says it waits for. */
  #forget(at: readonly SimNode[], gone: readonly SimNode[], states = ["down"]): void {
    for (const node of gone) {
      const addresses = [node.address, ...(this.#movedFrom.get(node) ?? [])];
      for (const one of addresses.flatMap((its) => [its, placeholderOf(its, node.name)])) {
        const isReused = [...this.#fleet.hosts].some(
          (host) => host !== node && host.address === one,
        );
        const told = at.find(({ replica }) => {
          const { state = "unlisted", name = node.name } = replica?.membership.memberOf(one) ?? {};
          return (
            replica?.retired.has(one) === false && name === node.name && states.includes(state)
          );
        });
        if (isReused || told === undefined) continue;
        if (countsOn(told, node) && this.#isStranded(told)) {
          this.#parts.numbers.strand(told);
          this.#mergeForks();
        }
        told.signal({ type: "retire", address: one });
      }
    }
  }

  /**
   * Whether the host is cut off from others, and knows none of them. Once it has forgotten those that they have replaced,
   * it cannot tell itself from the sole survivor, and claims numbers like one.
   */
  #isStranded(host: SimNode): boolean {
    const { hosts, world } = this.#fleet;
    const beyond = [...hosts].filter((other) => world.apart(host.n, other.n));
    const isKnown = ({ address: at, name }: SimNode) =>
      host.replica?.membership.memberOf(at)?.name === name;
    return beyond.length > 0 && !beyond.some(isKnown);
  }

  /** Sides that have claimed the same numbers refuse each other, until the operator orders the merge. */
  #mergeForks(): void {
    const [{ hosts }, { handshakes }] = [this.#fleet, this.#parts];
    handshakes.refused = (a, b) => {
      if (hosts.has(a) && hosts.has(b) && handshakes.haveForked(a, b))
        handshakes.mergeWith(a).push(b.address);
    };
  }

  /** Each side of a partition is told that the other is gone, so that both purge. */
  *#split(): Script {
    const fleet = this.#fleet;
    const one = this.#some([...fleet.hosts]);
    const other = [...fleet.hosts].filter((host) => !one.includes(host));
    this.#parts.numbers.split();
    this.#mergeForks();
    this.#cut(one, 5000);
    for (let i = 0; i < 10; i++) {
      this.#forget(one, other);
      this.#forget(other, one);
      yield 500;
    }
  }

  /** A node that has been a cluster of its own is restarted with this fleet's bootstrap nodes. */
  *#stranger(): Script {
    const [fleet, faults] = [this.#fleet, this.#faults];
    faults.bootstrap = new Set();
    const node = this.#start();
    faults.bootstrap = fleet.hosts;
    yield* fleet.until(() => isReady(node), graceMs);
    node.submit({ type: "ops", ops: [["insert", "kv", { k: strangersKey }]], planned: true });
    yield 10;
    faults.lift(
      faults.inject({ kind: "crash", atMs: fleet.nowMs, node: node.n, disk: "kept" }) ?? 0,
    );
    yield 1000;
    this.#destroy([node]);
  }

  /** All hosts go back to a backup: one is restored, and the others start empty. */
  *#reseed(backup: Backup): Script {
    const { hosts } = this.#fleet;
    yield* this.#fleet.until(() => [...hosts].every(({ live }) => live), graceMs);
    const old = [...hosts];
    hosts.clear();
    this.#add({ ...backup, isBackup: false });
    this.#destroy(old);
    this.#parts.numbers.given.clear();
    while (hosts.size < old.length) this.#add(null);
  }

  /** Up to half of the hosts. */
  #some(hosts: SimNode[]): SimNode[] {
    shuffle(hosts, this.#rng);
    return hosts.slice(0, 1 + this.#rng.below(Math.max(1, hosts.length >> 1)));
  }

  #cut(hosts: readonly SimNode[], forMs?: number): number | null {
    const { world, nowMs: atMs } = this.#fleet;
    if (!this.#isDue) return null;
    const groups = [world.nodes.filter((node) => !hosts.includes(node)), hosts].map((side) =>
      side.map(({ n }) => n),
    );
    const untilMs = forMs === undefined ? null : atMs + forMs;
    return this.#faults.inject({ kind: "partition", atMs, groups, oneway: false, untilMs });
  }
}

/** Whether the host lists the other, and has not heard that it left. */
function countsOn({ replica }: SimNode, other: SimNode): boolean {
  const members = replica?.membership.members() ?? [];
  return members.some(({ name, state }) => name === other.name && state !== "left");
}

/** Only a node with rows refuses a foreign node, since an empty node may join any cluster. */
function hasRows({ summary }: SimNode): boolean {
  return summary.rows > 0;
}
