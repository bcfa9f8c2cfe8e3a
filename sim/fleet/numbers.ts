/** Runs `core/sequence` on every host, with the replica's member list. No number may be given twice. */
import type { Rng } from "../../core/base/rng.ts";
import type { Replica } from "../../core/node/replica.ts";
import { Allocator } from "../../core/sequence/allocator.ts";
import type { Envelope, MemberView } from "../../core/sequence/peers.ts";
import { Ranges } from "../../core/sequence/ranges.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import { type Fleet, isReady, type Script } from "./fleet.ts";
import type { Handshakes } from "./handshakes.ts";

const max = 2 ** 40;
const stepMs = 100;
/** Each number is followed by a jump of up to this, so that a short run uses up many ranges. */
const maxJump = 50_000;

export class Numbers implements Check {
  /** The hosts that have given a number since this was last cleared. */
  readonly served = new Set<SimNode>();
  /** The numbers given. Null once an operator has done what voids the guarantee (`core/sequence/DESIGN.md`). */
  given: Set<number> | null = new Set();
  readonly #fleet: Fleet;
  readonly #handshakes: Handshakes;
  readonly #rng: Rng;
  /** Every change is synced, so these stand for the disks too. */
  readonly #ranges = new Map<SimNode, Ranges>();
  readonly #replaced = new Map<SimNode, Ranges>();
  readonly #allocators = new Map<SimNode, Allocator>();
  /** The hosts that are stopping, and whether they have resigned. */
  readonly #leavers = new Map<SimNode, boolean>();
  readonly #dueMs = new Map<SimNode, number>();
  readonly #positions = new Map<SimNode, number>();

  constructor(fleet: Fleet, handshakes: Handshakes, rng: Rng) {
    this.#handshakes = handshakes;
    this.#fleet = fleet;
    this.#rng = rng;
  }

  dying(node: SimNode): void {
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

  *script(): Script {
    for (; ; yield stepMs) {
      for (const node of this.#fleet.running) {
        if (this.#rng.below(8) === 0 && isReady(node)) this.#take(node);
        else if (this.#fleet.nowMs >= (this.#dueMs.get(node) ?? 0)) this.#step(node, []);
      }
    }
  }

  /** What a node does before it announces that it leaves. */
  *resign(node: SimNode): Script {
    this.#leavers.set(node, false);
    for (this.#step(node, []); this.#leavers.get(node) === false; ) yield 50;
  }

  #take(node: SimNode): void {
    const [allocator, ranges] = [this.#step(node, []), this.#rangesOf(node)];
    const need = { from: this.#positions.get(node) ?? 1, max, count: 1 };
    const free = allocator.isAlone ? ranges.free(need, 1) : null;
    if (free !== null) ranges.gain(free);
    const number = ranges.take(need.from, max, 1);
    if (number === null) {
      allocator.lacks(need);
      this.#dueMs.delete(node);
      return;
    }
    if (this.given?.has(number) === true)
      this.#fleet.report(`${node.name} gives the sequence number ${number} a second time`);
    this.given?.add(number);
    this.served.add(node);
    this.#positions.set(node, number + 1 + this.#rng.below(maxJump));
  }

  #rangesOf(node: SimNode): Ranges {
    const known = this.#ranges.get(node);
    if (known?.author === node.actor) return known;
    const ranges = new Ranges(node.actor, known?.toSave());
    this.#ranges.set(node, ranges);
    this.#allocators.delete(node);
    return ranges;
  }

  #step(node: SimNode, heard: Envelope[]): Allocator {
    const [ranges, view] = [
      this.#rangesOf(node),
      { ...viewOf(node), isLeaving: this.#leavers.has(node) },
    ];
    view.hasJoined &&=
      this.#handshakes.isInCluster(node) && node.waits?.life.hasOnlyBackup !== true;
    const allocator = this.#allocators.get(node) ?? new Allocator(ranges, this.#rng, view);
    this.#allocators.set(node, allocator);
    const from = this.#positions.get(node) ?? 1;
    const monoMs = this.#fleet.nowMs + node.clock.originMs;
    const { sends, delayMs, hasLeft } = allocator.step(monoMs, { view, heard }, [[from, max]]);
    this.#dueMs.set(node, this.#fleet.nowMs + (delayMs ?? Infinity));
    if (hasLeft) this.#leavers.set(node, true);
    for (const [to, message] of sends)
      this.#fleet.send(node, to, "ranges", (peer) => this.#step(peer, [[view.self, message]]));
    return allocator;
  }
}

function viewOf({ address: self, replica, seeds }: SimNode): MemberView {
  const { membership, retired } = replica as Replica;
  const members = membership.members();
  const others = members.filter(({ address }) => address !== self && !retired.has(address));
  const inState = (...states: string[]) =>
    others.flatMap(({ state, address }) => (states.includes(state) ? address : []));
  return {
    self,
    seeds: seeds.length,
    hasJoined: seeds.length === 0 || (!membership.joining && membership.size > 1),
    members,
    up: inState("alive", "suspect"),
    down: inState("down"),
    left: inState("left"),
    forgotten: retired.list().map(({ address }) => address),
  };
}
