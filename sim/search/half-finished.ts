/** A tactic of the `swarm` nemesis: isolates one leader after another, each when at most one node has heard its last broadcast. */
import { getOrAdd } from "../../core/base/get-or-add.ts";
import { shuffle } from "../../core/base/rng.ts";
import type { Arena, Moment, Tactic } from "../faults/tactic.ts";
import { pick } from "../kernel/rng.ts";
import { isBroadcast, isServed } from "./steps.ts";

/** A broadcast that is to be cut short. */
interface Exchange {
  readonly sender: number;
  readonly kind: string;
  /** Whether one more node may receive it. */
  isOpen: boolean;
}

/** Returns null if there are fewer than three nodes, or the action `isolate` is not allowed. */
export function halfFinished(arena: Arena): Tactic | null {
  const { rng, nodes, actions } = arena;
  if (nodes.length < 3 || !actions.includes("isolate")) return null;
  const minoritySize = (nodes.length - 1) >> 1;
  const phases = new Phases(arena);
  let exchange: Exchange | null = null;
  let formerSender = -1;
  /** How many more leaders to isolate in a row. The leader after them is left to serve clients, who then see the damage. */
  let left = 0;
  return (moment) => {
    const { step, outside } = moment;
    if (outside.includes(step.n)) return null;
    if (left === 0 && isServed(step) && rng.below(2) === 0) left = pick(rng, [2, 3, 3, 4]);
    if (phases.isLast(moment) && left > 0)
      exchange ??= { sender: step.n, kind: step.name, isOpen: rng.below(2) === 0 };
    if (exchange === null || step.on !== "receive") return null;
    const { sender, kind, isOpen } = exchange;
    const receives = step.peer === sender && step.name === kind;
    if (!receives && step.n !== sender) return null;
    exchange.isOpen = false;
    // In a larger minority the one receiver stays with the sender, and can still answer it.
    const first = receives && isOpen ? [sender, step.n] : [sender];
    if (first.length > minoritySize) return null;
    const others = nodes.filter((n) => n !== formerSender && !first.includes(n));
    shuffle(others, rng);
    [formerSender, exchange] = [sender, null];
    left--;
    phases.begin();
    const minority = [...first, ...others].slice(0, minoritySize);
    return { action: "isolate", nodes: minority, longestMs: 3000, heals: true };
  };
}

/** Guesses which broadcasts would decide something: one for a client, or one that follows those of an election. */
class Phases {
  readonly #arena: Arena;
  /** How many kinds of broadcast a new leader is taken to need. */
  readonly #count: number;
  /** By node: the kinds of broadcast that it has sent since the majority last changed. */
  readonly #kinds = new Map<number, Set<string>>();
  #askedNode = -1;

  constructor(arena: Arena) {
    this.#arena = arena;
    this.#count = pick(arena.rng, [2, 3]);
  }

  /** Call when the majority changes. */
  begin(): void {
    this.#kinds.clear();
  }

  /** Call at each step. Returns whether the step seems to be a deciding broadcast, which should be cut short. */
  isLast(moment: Moment): boolean {
    const { on, n, name } = moment.step;
    if (on === "request") this.#askedNode = n;
    if (on === "receive") this.#askedNode = -1;
    if (!isBroadcast(moment)) return false;
    const { size } = getOrAdd(this.#kinds, n, () => new Set<string>()).add(name);
    return (this.#askedNode === n || size >= this.#count) && this.#arena.rng.unit() < 0.8;
  }
}
