/**
 * Searches for a linearization: depth first with a cache, as Wing and Gong (1993) and Lowe (2017) do, which finds most at once;
 * then breadth first.
 *
 * Calls of unknown outcome (open calls) never end, so each would double the search. But of two prefixes that differ only in the
 * open calls that they have used, the one that has used a subset is as good. If several remain, only a few are kept. Dropping the
 * others can only lose linearizations, and merging them can only invent some. So dropping can prove a history right and merging
 * can prove it wrong. Both are repeated, keeping more prefixes, until one does.
 */
import type { Interval, Problem } from "./model.ts";
import { maxBytes, type Meter, Orders, OverBudget, type Prefix } from "./orders.ts";

/** `stuck` is the first call that no order gets past. */
export type Found = "ok" | "unknown" | { readonly stuck: Interval };

/** A depth-first search that backtracks this many calls has probably wasted open calls, which the breadth-first search does not. */
const maxRetreat = 64;

export function search(problem: Problem, meter: Meter): Found {
  try {
    const orders = new Orders(problem, meter);
    let isRight = dive(orders, meter);
    for (let width = 1; isRight === null; width *= 4)
      isRight = sweep(orders, meter, width, "drop") ?? sweep(orders, meter, width, "merge");
    return isRight ? "ok" : { stuck: orders.ended[orders.furthest] as Interval };
  } catch (error) {
    if (error instanceof OverBudget) return "unknown";
    throw error;
  }
}

/** The depth-first search. @returns whether there is a linearization; null if undecided */
function dive(orders: Orders, meter: Meter): boolean | null {
  const seen = new Table(orders, meter);
  const isNew = (prefix: Prefix): boolean => {
    const rivals = seen.rivalsOf(prefix);
    return rivals.length === 0 && rivals.push(prefix) > 0;
  };
  function* extensions(first: Prefix): Generator<Prefix, undefined> {
    const candidates = orders.candidates(first);
    const queue = [first];
    for (const prefix of queue) {
      const read = orders.withRead(prefix, candidates);
      if (read !== null) yield read;
      else {
        for (const i of candidates) yield* orders.withEnded(prefix, i);
        if (!orders.hasOpenCalls || prefix.chain === 2) continue;
        for (const longer of orders.withOpen(prefix)) if (isNew(longer)) queue.push(longer);
      }
    }
  }
  const stack: Iterator<Prefix, undefined>[] = [[orders.empty].values()];
  while (stack.length > 0 && meter.bytes < maxBytes * 0.75) {
    const prefix = stack.at(-1)?.next().value;
    if (prefix === undefined) stack.pop();
    else if (prefix.next === orders.ended.length) return true;
    else if (isNew(prefix)) stack.push(extensions(prefix));
    if (orders.hasOpenCalls && stack.length < orders.furthest - maxRetreat) break;
  }
  seen.release();
  return stack.length > 0 || orders.hasOpenCalls ? null : false;
}

/**
 * The breadth-first search. It keeps at most `width` rivals (see `Table`), and drops or merges the rest. Returns what `dive` does.
 */
function sweep(
  orders: Orders,
  meter: Meter,
  width: number,
  excess: "drop" | "merge",
): boolean | null {
  let isExact = true;
  orders.furthest = 0;
  // Merging lets a call be used again, so a state that grows, such as a list, may grow without end.
  const lastStep = excess === "merge" ? 4 * meter.steps : Infinity;
  const newLayer = () => ({ table: new Table(orders, meter), prefixes: new Set<Prefix>() });
  const add = (to: ReturnType<typeof newLayer>, prefix: Prefix): void => {
    const rivals = to.table.rivalsOf(prefix);
    meter.spend(rivals.length >> 2);
    if (rivals.some(({ used }) => (used & prefix.used) === used)) return;
    for (const rival of rivals.splice(0)) {
      if ((rival.used & prefix.used) === prefix.used) to.prefixes.delete(rival);
      else rivals.push(rival);
    }
    rivals.splice(rivals.findLastIndex(({ cost }) => cost <= prefix.cost) + 1, 0, prefix);
    to.prefixes.add(prefix);
    if (rivals.length <= width) {
      if (rivals.length > 1) to.table.grow();
      return;
    }
    isExact = false;
    const worst = rivals.pop() as Prefix;
    to.prefixes.delete(worst);
    const last = rivals.at(-1) as Prefix;
    const chain = Math.min(last.chain, worst.chain);
    if (excess === "merge") add(to, { ...last, used: last.used & worst.used, chain });
  };
  let layer = newLayer();
  add(layer, orders.empty);
  for (let left = orders.ended.length; left > 0 && layer.prefixes.size > 0; left--) {
    const next = newLayer();
    // The loop also visits the prefixes that it adds to this layer.
    for (const prefix of layer.prefixes) {
      if (meter.steps > lastStep) break;
      const candidates = orders.candidates(prefix);
      const read = orders.withRead(prefix, candidates);
      if (read !== null) {
        add(next, read);
        continue;
      }
      for (const i of candidates)
        for (const longer of orders.withEnded(prefix, i)) add(next, longer);
      if (excess === "drop" && prefix.chain > width + 1) isExact = false;
      else for (const longer of orders.withOpen(prefix)) add(layer, longer);
    }
    layer.table.release();
    layer = next;
  }
  layer.table.release();
  if (meter.steps > lastStep) return null;
  const isFound = layer.prefixes.size > 0;
  return isExact || isFound === (excess === "drop") ? isFound : null;
}

/** Groups prefixes into *rivals*, which have the same ended calls and the same state. */
class Table {
  readonly #slots = new Map<number, Prefix[]>();
  readonly #meter: Meter;
  readonly #prefixBytes: number;
  #bytes = 0;

  constructor({ prefixBytes }: Orders, meter: Meter) {
    this.#meter = meter;
    this.#prefixBytes = prefixBytes;
  }

  /** Returns the stored list of the prefix's rivals. If it is empty, the caller must add to it, since empty means a free slot. */
  rivalsOf({ next, ahead, state }: Prefix): Prefix[] {
    let hash = Math.imul(next, 0x9e3779b1) ^ Math.imul(state.id, 0x85ebca6b);
    for (const i of ahead) hash = Math.imul(hash ^ (hash >>> 15) ^ i, 0x9e3779b1);
    for (let slot = hash >> 2; ; slot++) {
      const rivals = this.#slots.get(slot) ?? [];
      const other = rivals[0];
      if (other === undefined) {
        this.grow(8 * ahead.length);
        this.#slots.set(slot, rivals);
        return rivals;
      }
      if (other.next !== next || other.state !== state || other.ahead.length !== ahead.length)
        continue;
      if (ahead.every((i, at) => other.ahead[at] === i)) return rivals;
    }
  }

  grow(moreBytes = 0): void {
    this.#bytes += this.#prefixBytes + moreBytes;
    this.#meter.spend(1, this.#prefixBytes + moreBytes);
  }

  release(): void {
    this.#meter.bytes -= this.#bytes;
  }
}
