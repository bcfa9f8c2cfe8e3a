/** The search space of the linearizability checker (`search.ts`): prefixes of a linearization, and how each extends by one call. */
import { countBefore } from "../../core/base/bisect.ts";
import { describeError } from "../protocol/user-code.ts";
import { CallError, type Interval, type Model, type Problem, type Transition } from "./model.ts";
import { brief, groupBy, isEqual, textOf } from "./operation.ts";

/** Counts work and estimates memory, so that a verdict does not depend on the machine. */
export class Meter {
  steps = 0;
  bytes = 0;
  readonly maxSteps: number;

  constructor(maxSteps: number) {
    this.maxSteps = maxSteps;
  }

  spend(steps: number, bytes = 0): void {
    this.steps += steps;
    this.bytes += bytes;
    if (this.steps > this.maxSteps || this.bytes > maxBytes) throw new OverBudget();
  }
}

export const maxBytes = 400e6;

export class OverBudget extends Error {}

/** The beginning of a linearization: which calls it has, and the state after them. */
export interface Prefix {
  /** The prefix contains all calls of `Orders.ended` before index `next`, and those whose indices the sorted list `ahead` has. */
  readonly next: number;
  readonly ahead: readonly number[];
  readonly state: State;
  /** A bit for each open call (a call with no known end) in the prefix. `cost` weighs them, to rank rival prefixes. */
  readonly used: bigint;
  readonly cost: number;
  /** How many open calls it ends with. */
  readonly chain: number;
}

interface State {
  readonly id: number;
  readonly value: unknown;
  /** Caches the transitions that open calls can make from this state of the model. */
  moves?: Move[];
  /** Caches the moves of groups that are not blind (see `Group.target`), with the number of blind groups at that time. */
  sighted?: readonly [blind: number, Move[]];
}

type Move = readonly [Group, State];

/** Open calls with the same effect. They are used in the order in which they began, and have adjacent bits in `Prefix.used`. */
interface Group {
  readonly calls: readonly Interval[];
  readonly firstBit: bigint;
  /** A group is *blind* if it has so far led to this same state from every state, as a blind write does. Null if it is not. */
  target?: State | null;
}

const none: readonly never[] = [];

export class Orders {
  /** The calls that take effect by a known time, sorted by it. The others are *open*. */
  readonly ended: readonly Interval[];
  readonly empty: Prefix;
  /** The estimated memory that a search needs to keep one prefix. */
  readonly prefixBytes: number;
  /** The largest `next` so far. */
  furthest = 0;
  readonly #model: Model;
  readonly #meter: Meter;
  readonly #groups: Group[] = [];
  readonly #states = new Map<unknown, State>();
  /** For each ended call, the indices from its own on of the calls that began before it ended. */
  readonly #overlaps: number[][] = [];
  readonly #notBegun: number[];
  readonly #isRead: boolean[];
  /** Equal times count as concurrent, but a client's call follows the one at whose end it began. */
  readonly #follows = new Map<number, number>();
  #blind: number;

  constructor({ model, calls }: Problem, meter: Meter) {
    this.#model = model;
    this.#meter = meter;
    const ended = calls.filter(({ end }) => end < Infinity);
    this.ended = ended.sort((a, b) => a.end - b.end || a.start - b.start || a.id - b.id);
    this.#notBegun = ended.map((_, i) => i).sort((a, b) => this.#at(b).start - this.#at(a).start);
    this.#isRead = ended.map((call) => model.readOnly?.(call) === true);
    const lastOf = new Map<string, number>();
    ended.forEach(({ client, start, outcome }, i) => {
      if (!client || outcome !== "ok") return;
      const last = lastOf.get(client);
      if (last !== undefined && this.#at(last).end === start) this.#follows.set(i, last);
      lastOf.set(client, i);
    });
    const open = calls.filter(({ end }) => end === Infinity).sort((a, b) => a.start - b.start);
    const alike = groupBy(open, ({ op, key, value }) => [op, key, value]).values();
    let firstBit = 0n;
    for (const group of model.anonymous === true ? alike : open.map((call) => [call])) {
      this.#groups.push({ calls: group, firstBit });
      firstBit += BigInt(group.length);
    }
    this.#blind = this.#groups.length;
    this.prefixBytes = 300 + (open.length >> 3);
    const state = this.#intern(model.initial);
    this.empty = { next: 0, ahead: none, state, used: 0n, cost: 0, chain: 0 };
  }

  get hasOpenCalls(): boolean {
    return this.#groups.length > 0;
  }

  /** The indices of the ended calls that may come next, the most urgent first. */
  candidates({ next, ahead }: Prefix): readonly number[] {
    while (this.#overlaps.length <= next) {
      const { end } = this.#at(this.#overlaps.length);
      const begun = this.#overlaps.at(-1)?.slice(1) ?? [];
      while (this.#notBegun.length > 0 && this.#at(this.#notBegun.at(-1) as number).start <= end)
        begun.push(this.#notBegun.pop() as number);
      this.#meter.spend(begun.length >> 3, 8 * begun.length);
      this.#overlaps.push(begun.sort((a, b) => a - b));
    }
    const all = this.#overlaps[next] as number[];
    if (ahead.length === 0 && this.#follows.size === 0) return all;
    this.#meter.spend((all.length * (1 + ahead.length)) >> 8);
    const has = (i: number): boolean => i < next || ahead.includes(i);
    return all.filter((i) => !has(i) && has(this.#follows.get(i) ?? -1));
  }

  /** Extends the prefix by a read that fits its state, or returns null. A read changes nothing, so no alternative need be tried. */
  withRead(prefix: Prefix, candidates: readonly number[]): Prefix | null {
    for (const i of candidates) {
      if (this.#isRead[i] === true && this.#step(prefix.state, this.#at(i))[0] === prefix.state)
        return this.#extend(prefix, i, prefix.state);
    }
    return null;
  }

  withEnded(prefix: Prefix, i: number): Prefix[] {
    let states = this.#step(prefix.state, this.#at(i));
    if (this.#at(i).outcome !== "ok") {
      // The call may also have no effect, which need not be decided until its time is up.
      states = states.filter((state) => state !== prefix.state);
      if (i === prefix.next) states.push(prefix.state);
    }
    return states.map((state) => this.#extend(prefix, i, state));
  }

  /** Returns every extension of the prefix by one open call that has begun in time and changes the state. */
  withOpen({ next, ahead, state: from, used, cost, chain }: Prefix): Prefix[] {
    from.moves ??= this.#movesFrom(from);
    // A blind call would undo the open call before it.
    if (from.sighted?.[0] !== this.#blind)
      from.sighted = [this.#blind, from.moves.filter(([{ target }]) => target === null)];
    const { end } = this.#at(next);
    const longer: Prefix[] = [];
    for (const [{ calls, firstBit, target }, state] of chain > 0 ? from.sighted[1] : from.moves) {
      const begun = countBefore(calls, ({ start }) => start <= end);
      if (begun === 0) break;
      this.#meter.spend(1);
      const bit = BigInt.asUintN(begun, (used >> firstBit) + 1n) << firstBit;
      // A blind call fits anywhere, so it is worth more than another.
      const worth = target === null ? 2 : 3;
      if (bit !== 0n)
        longer.push({ next, ahead, state, used: used | bit, cost: cost + worth, chain: chain + 1 });
    }
    return longer;
  }

  #movesFrom(from: State): Move[] {
    return this.#groups.flatMap((group) => {
      const states = this.#step(from, group.calls[0] as Interval);
      if (group.target !== null) {
        const isBlind = states.length === 1 && states[0] === (group.target ?? states[0]);
        group.target = isBlind ? (states[0] as State) : null;
        if (!isBlind) this.#blind--;
      }
      const moves = states.filter((state) => state !== from).map((state): Move => [group, state]);
      this.#meter.spend(0, 80 * moves.length);
      return moves;
    });
  }

  #extend({ next: first, ahead: before, used, cost }: Prefix, i: number, state: State): Prefix {
    let [next, ahead] = [first, before];
    if (i > first)
      ahead = before.toSpliced(
        countBefore(before, (other) => other < i),
        0,
        i,
      );
    else {
      for (next++; before[next - first - 1] === next; ) next++;
      if (next > first + 1) ahead = before.slice(next - first - 1);
      this.furthest = Math.max(this.furthest, next);
    }
    return { next, ahead, state, used, cost, chain: 0 };
  }

  /** The states in which the call may leave the model, given its result. */
  #step(from: State, call: Interval): State[] {
    this.#meter.spend(1);
    let made: unknown;
    try {
      made = this.#model.step(from.value, call);
    } catch (cause) {
      throw new CallError(call, `the model's step failed: ${describeError(cause)}`, { cause });
    }
    const states: State[] = [];
    for (const one of (Array.isArray(made) ? made : [made]) as (Transition | null)[]) {
      if (typeof one !== "object" || one === null || !isTransition(one)) {
        const form = "{ state, result } or a list of these";
        throw new CallError(
          call,
          `the model's step must return ${form}, not ${made === undefined ? made : brief(made)}`,
        );
      }
      if (call.outcome === "ok" && "result" in one && !isEqual(one.result, call.result)) continue;
      states.push(one.state === from.value ? from : this.#intern(one.state));
    }
    return states;
  }

  #intern(value: unknown): State {
    // Decimal digits of a large number take long to compute.
    const key =
      typeof value === "number"
        ? value
        : typeof value === "bigint"
          ? `#${value.toString(32)}`
          : textOf(value);
    const size = typeof key === "string" ? key.length : 0;
    let state = this.#states.get(key);
    const isObject = typeof value === "object";
    this.#meter.spend(size >> (isObject ? 4 : 7), state === undefined ? 150 + 3 * size : 0);
    if (state === undefined) {
      state = { id: this.#states.size, value };
      freeze(value);
      this.#states.set(key, state);
    }
    return state;
  }

  #at(i: number): Interval {
    return this.ended[i] as Interval;
  }
}

/** The search returns to earlier states, so a model that modified one would get wrong verdicts. */
function freeze(value: unknown): void {
  if (Object.isFrozen(value) || ArrayBuffer.isView(value)) return;
  if (value instanceof Map || value instanceof Set) {
    for (const method of ["add", "set", "delete", "clear"])
      Object.defineProperty(value, method, { value: refuseChange });
    for (const inner of value.values()) freeze(inner);
  }
  Object.values(Object.freeze(value) as object).forEach(freeze);
}

function refuseChange(): never {
  throw new TypeError("a state is read-only; return a changed copy");
}

/** Any other key is probably a misspelt `result`, and would let every result pass. */
function isTransition(made: object): boolean {
  for (const key in made) if (key !== "state" && key !== "result") return false;
  return "state" in made;
}
