/**
 * Runs `core/lineage`, the check that a peer is of the same cluster, on every simulated host: a message gets through only if its
 * two ends admit each other.
 */
import type { Address } from "../../core/base/ids.ts";
import type { History } from "../../core/lineage/greeting.ts";
import { Lineage, type LineageHost, type SavedLineage } from "../../core/lineage/lineage.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import type { Packet } from "../network/packet.ts";
import type { DiskFate } from "../scenario/scenario.ts";
import { type Fleet, isReady } from "./fleet.ts";
import { type Claim, claimsConflict, unionOfClaims } from "../../core/sequence/claims.ts";

/** What a real node's writer process does for its lineage. */
export interface Histories {
  historyOf(node: SimNode): History;
  claimsOf(node: SimNode): readonly Claim[];
  yieldTo(node: SimNode, peer: Address): void;
}

interface Process {
  readonly lineage: Lineage;
  readonly connected: Set<Process>;
}

/** How long a host takes to give up its cluster for a peer's. Now and then a client takes a sequence number meanwhile. */
const yieldTakesUs = 20_000;

export class Handshakes implements Check {
  /** Each host's saved lineage, which a real node keeps on disk. */
  readonly saved = new Map<SimNode, SavedLineage | undefined>();
  /** Called when two hosts refuse each other. */
  refused: (one: SimNode, other: SimNode) => void = () => {};
  readonly #mergeWith: Address[][] = [];
  readonly #fleet: Fleet;
  readonly #histories: () => Histories;
  /** By host and boot. */
  readonly #processes: (Process | undefined)[][] = [];

  constructor(fleet: Fleet, histories: () => Histories) {
    this.#fleet = fleet;
    this.#histories = histories;
  }

  dying(node: SimNode, fate: DiskFate | "left", isRebuild = false): void {
    if (fate === "lost" && !isRebuild) this.saved.delete(node);
  }

  adopting(node: SimNode, source: SimNode): void {
    this.saved.set(node, this.saved.get(source));
  }

  committed(node: SimNode, _chunks: unknown, again?: boolean): void {
    if (again !== true) this.#processOf(node);
  }

  lineageOf(node: SimNode): Lineage {
    return this.#processOf(node).lineage;
  }

  /** The host's `gossip.merge_with`, which the caller may extend. */
  mergeWith(node: SimNode): Address[] {
    return (this.#mergeWith[node.n] ??= []);
  }

  /** Whether the two hosts have accepted conflicting claims to one sequence number. */
  haveForked(one: SimNode, other: SimNode): boolean {
    const claimsOf = (node: SimNode) =>
      unionOfClaims(this.saved.get(node)?.claims, this.#histories().claimsOf(node));
    return claimsConflict(claimsOf(one), claimsOf(other));
  }

  /** Whether the packet reaches the host. A process that has ended makes no more handshakes. */
  passes({ from, fromBoot }: Packet, to: SimNode): boolean {
    const sender = this.#fleet.world.nodes[from] as SimNode;
    if (sender.up && sender.boot === fromBoot) return this.admits(sender, to);
    const ended = this.#processes[from]?.[fromBoot];
    return ended !== undefined && this.#processOf(to).connected.has(ended);
  }

  admits(from: SimNode, to: SimNode): boolean {
    const [a, b] = [this.#processOf(from), this.#processOf(to)];
    if (a.connected.has(b) && b.connected.has(a)) return true;
    const isAdmitted =
      b.lineage.admit(from.address, a.lineage.greeting(to.address)) &&
      a.lineage.admit(to.address, b.lineage.greeting(from.address));
    if (!isAdmitted) this.refused(from, to);
    if (!isAdmitted || !a.lineage.hears(to.address) || !b.lineage.hears(from.address)) return false;
    a.connected.add(b);
    b.connected.add(a);
    return true;
  }

  #processOf(node: SimNode): Process {
    const boots = (this.#processes[node.n] ??= []);
    const own = (boots[node.boot] ??= this.#start(node));
    if (isReady(node)) own.lineage.ready();
    node.waits?.lifeCycle.noteLineage(own.lineage, node.contacts !== undefined);
    return own;
  }

  #start(node: SimNode): Process {
    const { address: self, nodeId, bootstrapNodes, formerMembers: former, replica, waits } = node;
    const { world } = this.#fleet;
    const histories = this.#histories();
    const connected = new Set<Process>();
    const host: LineageHost = {
      self,
      nodeId,
      former,
      actors: () => replica?.ledger.holdings().map(({ actor }) => actor) ?? [],
      bootstrap: node.place === "unlisted" ? bootstrapNodes : [self, ...bootstrapNodes],
      mergeWith: this.mergeWith(node),
      bootstrapNodes: () => bootstrapNodes,
      knows: (address) =>
        replica?.membership.memberOf(address) !== undefined ||
        former.some((one) => one.address === address),
      history: () => histories.historyOf(node),
      claims: () => histories.claimsOf(node),
      save: (saved) => {
        if (this.saved.get(node)?.stage === "new") connected.clear();
        this.saved.set(node, saved);
      },
      yieldTo: (peer, saved, done) => {
        connected.clear();
        world.after(yieldTakesUs, () => {
          if (node.replica !== replica) return;
          if (host.history() === "exclusive") return done(false);
          histories.yieldTo(node, peer);
          this.saved.set(node, saved);
          done(true);
        });
      },
      joinAgain: (peer) => {
        waits?.lifeCycle.joinAgain(node.clock.monotonicMs(world.kernel.nowUs), peer);
        waits?.handled();
      },
    };
    return { lineage: new Lineage(host, this.saved.get(node) ?? null), connected };
  }
}
