/**
 * Measures a run's coverage for the guided search, without knowing the protocol. The unit of coverage is a situation: a
 * combination of node states, or a node's reaction to an input. Numbers in states count only by how they compare, the names of
 * nodes are ignored, and each situation concerns few fields. The `kinds` of situation are a node's `reaction` to an input, the
 * `fall` of a number in its state, how a `pair` of nodes compare in a number, and a number that trails another's highest value on
 * a `majority` of nodes or on one (`behind`). A protocol thus has some hundred situations, and a rare one is an exception to
 * something that nearly always holds.
 */
import type { Faults } from "../faults/faults.ts";
import { OwnNode } from "../protocol/node.ts";
import type { NodeStep, SimWorld } from "../world/world.ts";

/** For each situation that a run has reached, its hash and the first whole millisecond after it. */
export type Reached = readonly (readonly [id: number, atMs: number])[];

/** These bound the work for each step. */
const maxNumbers = 6;
const maxNodes = 15;

const kinds = { reaction: 1, fall: 2, pair: 3, majority: 4, behind: 5 } as const;

interface Outline {
  /** A hash of the text and boolean fields of a node's state, such as its role. */
  readonly role: number;
  /** The other fields; a collection counts by its size. */
  readonly numbers: readonly number[];
}

interface Watched {
  outline: Outline;
  boot: number;
  /** A hash of the input that the node is handling. */
  input: number;
  latestUs: number;
}

export class SituationWatch {
  readonly #world: SimWorld;
  readonly #nodes: Watched[] = [];
  /** The highest value that each number has had on any node. */
  readonly #highest: number[] = [];
  readonly #hashes = new Map<string, number>();
  readonly #reached = new Map<number, number>();

  constructor(world: SimWorld, faults: Faults) {
    this.#world = world;
    faults.triggers.observe((step) => this.#take(step));
  }

  get reached(): Reached {
    return [...this.#reached];
  }

  #take({ n, on, name }: NodeStep): void {
    const node = this.#watched(n);
    const { nowUs } = this.#world.kernel;
    if (on === "receive" || on === "request") node.input = this.#hash(on === "receive" ? name : on);
    // Time passes within a handler only during a sync, so this step is a timer's.
    else if (nowUs > node.latestUs && on !== "sync") node.input = 0;
    node.latestUs = nowUs;
    if (on === "state") this.#lookAt(n, node);
    else if (on === "send" || on === "write")
      this.#reach(kinds.reaction, node.outline.role, node.input, this.#hash(name));
  }

  #watched(n: number): Watched {
    const node = (this.#nodes[n] ??= {
      outline: { role: 0, numbers: [] },
      boot: -1,
      input: 0,
      latestUs: 0,
    });
    const { boot = -1, live = false } = this.#world.nodes[n] ?? {};
    if (boot !== node.boot && live) {
      node.boot = boot;
      node.input = this.#hash("start");
      this.#lookAt(n, node);
    }
    return node;
  }

  #lookAt(n: number, node: Watched): void {
    const { nodes } = this.#world;
    const [before, host] = [node.outline, nodes[n]];
    const now = this.#outlineOf(host instanceof OwnNode ? host.state : undefined);
    if (now.role === before.role && now.numbers.every((one, i) => one === before.numbers[i]))
      return;
    node.outline = now;
    const all = nodes.length > maxNodes ? [now] : this.#nodes.flatMap(({ outline }) => outline);
    now.numbers.forEach((value, i) => {
      this.#highest[i] = Math.max(value, this.#highest[i] ?? value);
      if (value < (before.numbers[i] ?? value)) this.#reach(kinds.fall, node.input, i, 0);
      for (const other of all) {
        if (other !== now)
          this.#reach(kinds.pair, mix(now.role, other.role), i, order(value, other.numbers[i]));
      }
    });
    this.#compareWithHighest(now, all);
  }

  /** Records numbers that trail a maximum, such as a log shorter than the commit index on most nodes or on the leader. */
  #compareWithHighest({ role, numbers }: Outline, all: readonly Outline[]): void {
    let leads = role;
    numbers.forEach((value, i) => (leads = mix(leads, Number(value === this.#highest[i]))));
    numbers.forEach((value, i) => {
      this.#highest.forEach((highest, j) => {
        // Small counters pass each other by chance.
        if (highest < 8) return;
        const behind = all.reduce((sum, one) => sum + Number((one.numbers[i] ?? 0) < highest), 0);
        if (2 * behind > all.length) this.#reach(kinds.majority, i, j, 0);
        if (value < highest && i !== j) this.#reach(kinds.behind, leads, i, j);
      });
    });
  }

  #outlineOf(state: unknown): Outline {
    const numbers: number[] = [];
    let role = 0;
    const hasFields = typeof state === "object" && state !== null && sizeOf(state) === undefined;
    for (const value of hasFields ? Object.values(state) : [state]) {
      if (typeof value === "boolean" || typeof value === "string")
        role = mix(role, this.#hash(String(value)));
      else if (numbers.length < maxNumbers)
        numbers.push(typeof value === "number" ? value : (sizeOf(value) ?? -1));
    }
    return { role, numbers };
  }

  /** Digits are left out, because they are data. */
  #hash(text: string): number {
    let hash = this.#hashes.get(text);
    if (hash !== undefined) return hash;
    hash = 1;
    for (const letter of text.replace(/\d/g, "")) hash = mix(hash, letter.charCodeAt(0));
    this.#hashes.set(text, hash);
    return hash;
  }

  #reach(kind: number, a: number, b: number, c: number): void {
    const id = mix(mix(mix(kind, a), b), c);
    if (!this.#reached.has(id))
      this.#reached.set(id, Math.floor(this.#world.kernel.nowUs / 1000) + 1);
  }
}

function sizeOf(value: unknown): number | undefined {
  if (Array.isArray(value)) return value.length;
  return value instanceof Map || value instanceof Set ? value.size : undefined;
}

function order(a: number, b = a): number {
  return Math.sign(a - b);
}

/** Adds a number to a hash. The result has 29 bits, so that it is a small integer for V8. */
function mix(hash: number, more: number): number {
  const product = Math.imul(Math.imul(hash, 31) + more + 1, 0x9e3779b1);
  return (product ^ (product >>> 15)) & 0x1fff_ffff;
}
