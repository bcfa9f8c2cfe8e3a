/**
 * Runs `core/sequence`, by which hosts claim disjoint ranges of a sequence's numbers, on every simulated host. Checks that no
 * number is given out twice, and that no host floods the others with messages.
 */
import type { Address } from "../../core/base/ids.ts";
import { type History, historyWith } from "../../core/lineage/greeting.ts";
import { IntervalSet } from "../../core/base/interval-set.ts";
import type { Rng } from "../../core/base/rng.ts";
import type { Replica } from "../../core/node/replica.ts";
import { Allocator } from "../../core/sequence/allocator.ts";
import type { Envelope, AllocatorView } from "../../core/sequence/peers.ts";
import { Ranges, type SavedRanges } from "../../core/sequence/ranges.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import type { DiskFate } from "../scenario/scenario.ts";
import { type Fleet, isReady, type Script } from "./fleet.ts";
import type { Handshakes, Histories } from "./handshakes.ts";
import type { Claim } from "../../core/sequence/claims.ts";

const max = 2 ** 40;
const stepMs = 100;
/** Each number is followed by a jump of up to this, so that a short run uses up many ranges. */
const maxJump = 50_000;
/** Far more messages than a host needs to send in a second. */
const floodPerSec = 2000;

export class Numbers implements Check, Histories {
  /** The hosts that have given a number since this was last cleared. */
  readonly served = new Set<SimNode>();
  /** The numbers that `script` has taken. */
  readonly given = new Set<number>();
  /** Numbers that two sides may both have claimed, since an operator has made one forget the other (`docs/develop/sequences.md`). */
  readonly #contested = new IntervalSet();
  /** The numbers that had been claimed before such a split. Null once the sides have met again. */
  #uncontested: IntervalSet | null = null;
  readonly #fleet: Fleet;
  readonly #handshakes: Handshakes;
  readonly #rng: Rng;
  /** Each host's ranges of numbers. A real node syncs every change of them, so this map also represents the disks. */
  readonly #ranges = new Map<SimNode, Ranges>();
  readonly #replaced = new Map<SimNode, Ranges>();
  readonly #allocators = new Map<SimNode, Allocator>();
  /** The hosts that are stopping, and whether they have resigned. */
  readonly #leavers = new Map<SimNode, boolean>();
  readonly #dueMs = new Map<SimNode, number>();
  readonly #positions = new Map<SimNode, number>();
  readonly #sent = new Map<SimNode, { readonly second: number; readonly count: number }>();

  constructor(fleet: Fleet, handshakes: Handshakes, rng: Rng) {
    this.#handshakes = handshakes;
    this.#fleet = fleet;
    this.#rng = rng;
  }

  historyOf(node: SimNode): History {
    return historyWith((node.store?.holdings().length ?? 0) > 0, this.#rangesOf(node));
  }

  claimsOf(node: SimNode): readonly Claim[] {
    return this.#ranges.get(node)?.claims ?? [];
  }

  yieldTo(node: SimNode, peer: Address): void {
    this.#ranges.set(node, this.#rangesOf(node).yieldTo(peer));
    this.#allocators.delete(node);
    this.#dueMs.delete(node);
  }

  backUp(node: SimNode): SavedRanges {
    return this.#rangesOf(node).toSave();
  }

  restore(node: SimNode, saved: SavedRanges): void {
    this.#ranges.set(node, new Ranges(node.actor, saved));
  }

  /** The absent addresses that the host waits for before it can get numbers, and whose former holders it does not know. */
  unknownAwaited(node: SimNode): Address[] {
    const { away = [], ranges } = this.#allocators.get(node)?.peers ?? {};
    return away.filter((one) => ranges?.holders.has(one) === false);
  }

  /** Call when the sides of a partition are told to forget each other. */
  split(): void {
    this.#uncontested ??= this.#owned();
  }

  /** Call when a host must forget members whose replacements it does not know. It may then claim numbers that those have claimed. */
  strand(node: SimNode): void {
    const [before, { granted }] = [this.#uncontested ?? this.#owned(), this.#rangesOf(node)];
    this.#uncontested = IntervalSet.of(granted.ranges().flatMap((one) => before.within(...one)));
  }

  #owned(): IntervalSet {
    const sets = [...this.#ranges.values()].flatMap(({ spare, used }) => [spare, used]);
    return IntervalSet.of(sets.flatMap((set) => set.ranges()));
  }

  /** Only what is claimed before all hosts have each other in their member lists again may be given twice. */
  #noteContested(uncontested: IntervalSet): void {
    const hosts = [...this.#fleet.hosts];
    for (const host of hosts)
      for (const range of this.#rangesOf(host).granted.ranges())
        for (const part of uncontested.gaps(...range)) this.#contested.add(...part);
    const hasAll = (host: SimNode) =>
      hosts.every(
        (other) =>
          other === host ||
          (!this.#fleet.world.apart(host.n, other.n) &&
            this.#rangesOf(host).roster.has(other.address)),
      );
    if (hosts.every(hasAll)) this.#uncontested = null;
  }

  dying(node: SimNode, fate: DiskFate | "left", isRebuild = false): void {
    if (fate === "lost" && !isRebuild) {
      this.#ranges.delete(node);
      this.#positions.delete(node);
    }
    this.#dueMs.delete(node);
    this.#allocators.delete(node);
    this.#leavers.delete(node);
  }

  noticed(node: SimNode): void {
    this.#dueMs.delete(node);
  }

  adopting(node: SimNode, source: SimNode): void {
    this.#replaced.set(node, this.#rangesOf(node));
    this.#ranges.set(node, this.#rangesOf(source));
  }

  booted(node: SimNode): void {
    const former = this.#replaced.get(node);
    if (former !== undefined) this.#rangesOf(node).inherit(former);
    this.#replaced.delete(node);
  }

  /** Steps every host's allocator periodically. @param takes whether to take numbers as well, as clients would */
  *script(takes = true): Script {
    for (; ; yield stepMs) {
      if (this.#uncontested !== null) this.#noteContested(this.#uncontested);
      for (const node of this.#fleet.running) {
        if (takes && this.#rng.below(8) === 0 && isReady(node)) this.#takeUnique(node);
        else if (this.#fleet.nowMs >= (this.#dueMs.get(node) ?? 0)) this.#step(node, []);
      }
    }
  }

  /** What a node does before it announces that it leaves. */
  *resign(node: SimNode): Script {
    if (!this.#allocators.has(node)) return;
    this.#leavers.set(node, false);
    for (this.#step(node, []); this.#leavers.get(node) === false; ) yield 50;
  }

  #takeUnique(node: SimNode): void {
    const number = this.take(node, this.#rng.below(maxJump));
    if (number === null) return;
    if (this.#uncontested !== null) this.#noteContested(this.#uncontested);
    if (this.given.has(number) && !this.#contested.has(number))
      this.#fleet.report(`${node.name} gives the sequence number ${number} a second time`);
    this.given.add(number);
  }

  /** Null if the host has no number now. @param jump how many numbers to skip afterwards */
  take(node: SimNode, jump = 0): number | null {
    const [allocator, ranges] = [this.#step(node, []), this.#rangesOf(node)];
    const need = { from: this.#positions.get(node) ?? 1, max, count: 1 };
    const free = allocator.isAlone ? ranges.free(need, 1) : null;
    if (free !== null) ranges.claimAlone(free);
    const number = ranges.take(need.from, max, 1);
    if (number === null) {
      allocator.lacks(need);
      this.#dueMs.delete(node);
      return null;
    }
    this.served.add(node);
    this.#positions.set(node, number + 1 + jump);
    return number;
  }

  #rangesOf(node: SimNode): Ranges {
    const known = this.#ranges.get(node);
    if (known?.actor === node.actor) return known;
    const ranges = new Ranges(node.actor, known?.toSave());
    this.#ranges.set(node, ranges);
    this.#allocators.delete(node);
    return ranges;
  }

  #step(node: SimNode, heard: Envelope[]): Allocator {
    const ranges = this.#rangesOf(node);
    const { isInCluster, claims } = this.#handshakes.lineageOf(node);
    const view = {
      ...viewOf(node, isInCluster, [
        ...ranges.roster,
        ...(this.#allocators.get(node)?.peers.struck ?? []),
      ]),
      claims,
      isLeaving: this.#leavers.has(node),
    };
    const allocator = this.#allocators.get(node) ?? new Allocator(ranges, this.#rng, view);
    this.#allocators.set(node, allocator);
    const from = this.#positions.get(node) ?? 1;
    const monoMs = this.#fleet.nowMs + node.clock.originMs;
    const { sends, delayMs, hasLeft } = allocator.step(monoMs, { view, heard }, [[from, max]]);
    this.#dueMs.set(node, this.#fleet.nowMs + (delayMs ?? Infinity));
    if (hasLeft) this.#leavers.set(node, true);
    for (const [to, message] of sends)
      if (this.#maySend(node))
        this.#fleet.send(node, to, "ranges", (peer) => this.#step(peer, [[view.self, message]]));
    return allocator;
  }

  /** A flood is reported and cut off, since it would keep the run from ending. */
  #maySend(node: SimNode): boolean {
    const [second, before] = [Math.floor(this.#fleet.nowMs / 1000), this.#sent.get(node)];
    const count = before?.second === second ? before.count + 1 : 1;
    this.#sent.set(node, { second, count });
    if (count === floodPerSec)
      this.#fleet.report(`${node.name} sends ${count} messages about sequence numbers in a second`);
    return count < floodPerSec;
  }
}

function viewOf(node: SimNode, isInCluster: boolean, away: readonly Address[]): AllocatorView {
  const { address: self, bootstrapNodes, contacts, waits } = node;
  const replica = node.replica as Replica;
  const bootstrapCount =
    contacts !== undefined && waits?.lifeCycle.isComplete === true ? 0 : bootstrapNodes.length;
  const { membership } = replica;
  const hasPeers =
    !membership.joining && membership.size > 1 && waits?.lifeCycle.hasOnlyBackup !== true;
  return {
    self,
    bootstrapNodes: bootstrapCount,
    hasJoined: bootstrapCount === 0 || (hasPeers && isInCluster),
    ...replica.members.addressLists(away),
    unheard: waits?.lifeCycle.restoredWithout,
  };
}
