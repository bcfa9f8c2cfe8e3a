/**
 * Speeds up the linearizability check by rewriting the history of a built-in model into an easier one with the same verdict. What
 * was read later tells which calls of unknown outcome took effect, and which states no call can tell apart.
 */
import { countBefore } from "../../core/base/bisect.ts";
import type { Interval, Model, Problem, Transition } from "./model.ts";
import { groupBy, isEqual, textOf } from "./operation.ts";

/** Stands for all values that no call has seen. */
const unseen = Symbol("unseen");

export function isEmpty(value: unknown): boolean {
  return (value ?? "") === "" || (Array.isArray(value) && value.length === 0);
}

export function elementsOf(list: unknown): unknown[] {
  return [...((list ?? []) as Iterable<unknown>)];
}

const isOk = ({ outcome }: Interval): boolean => outcome === "ok";

function earliest(calls: readonly Interval[], time: "start" | "end"): number {
  return calls.reduce((least, call) => Math.min(least, call[time]), Infinity);
}

/** A call of unknown outcome that must have taken effect between two times. */
function proven(call: Interval, from: number, until: number): Interval {
  const [start, end] = [Math.max(call.start, from), Math.min(call.end, until)];
  if (start > end || until === Infinity) return call;
  return { ...call, client: "", outcome: "ok", start, end };
}

const wanted = (call: Interval): unknown => (call.op === "cas" ? call.value[0] : call.result);
const written = (call: Interval): unknown => (call.op === "cas" ? call.value[1] : call.value);

export function simplifyRegister({ model, calls }: Problem): Problem {
  const isWrite = ({ op }: Interval) => op === "write" || op === "cas";
  const readers = calls.filter(({ op }) => op === "read" || op === "cas");
  if (calls.some(({ op }) => op === "append"))
    return { model: withPrefixes(model, readers.map(wanted)), calls };
  if (calls.every(isOk)) return { model, calls };
  const from = earliest(calls.filter(isOk), "start");
  const readersOf = groupBy(
    readers.filter(({ end }) => end >= from),
    wanted,
  );
  const writersOf = groupBy(calls.filter(isWrite), written);
  // A compare that fails may be due to any write, even one whose value nobody saw.
  const hasMismatch = calls.some(({ op, result }) => op === "cas" && result === false);
  const simplified = calls.flatMap((call): Interval | [] => {
    if (isOk(call) || !isWrite(call) || isEmpty(written(call))) return call;
    const text = textOf(written(call));
    const seenBy = readersOf.get(text);
    if (seenBy === undefined) {
      if (!hasMismatch) return [];
      return { ...call, value: call.op === "cas" ? [wanted(call), unseen] : unseen };
    }
    const isSole = writersOf.get(text)?.length === 1 && text !== textOf(model.initial);
    if (hasMismatch || !isSole || call.end < Infinity) return call;
    // Nothing can come between a write and the first call that sees it.
    return proven(call, earliest(seenBy, "start"), earliest(seenBy.filter(isOk), "end"));
  });
  return { model, calls: withoutPast(simplified, from) };
}

/**
 * An explanation asks about histories that begin with many calls which may or may not take effect. One write of each of
 * their values allows at least the same states, which keeps a violation a proof.
 */
function withoutPast(calls: Interval[], from: number): Interval[] {
  const first = earliest(calls, "start");
  const past = calls.filter(({ end }) => end < from);
  const valueOf = (call: Interval) => (call.op === "delete" ? null : written(call));
  const writes = Array.from(groupBy(past, valueOf).values(), ([call], i): Interval => {
    const times = { start: first - 1 - i, end: first - 1 - i };
    return { ...(call as Interval), ...times, op: "write", value: valueOf(call as Interval) };
  });
  return [...writes, ...calls.filter(({ end }) => end >= from)];
}

/** Merges the states that cannot grow into a value that is read. Otherwise each order of appends is a state. */
function withPrefixes(model: Model, read: readonly unknown[]): Model {
  const open = (value: unknown) => (typeof value === "string" ? value : textOf(value).slice(0, -1));
  const texts = read.map(open).sort();
  return {
    ...model,
    step(before, call) {
      if (call.op !== "append") return model.step(before, call);
      if (before === unseen) return { state: unseen };
      const { state } = model.step(before, call) as Partial<Transition>;
      if (state === undefined) return [];
      const prefix = open(state);
      const next = texts[countBefore(texts, (text) => text < prefix)];
      return { state: next?.startsWith(prefix) === true ? state : unseen };
    },
  };
}

/** An explanation simplifies the same reads many times. */
const seenCache = new WeakMap<Interval, string[]>();

/** The elements that a call has found in a set. */
function foundBy(call: Interval): string[] {
  const { op, value, result } = call;
  if (op !== "read") return op === "contains" && result === true ? [textOf(value)] : [];
  if (!seenCache.has(call)) seenCache.set(call, elementsOf(result).map(textOf));
  return seenCache.get(call) as string[];
}

/** Leaves out each remove of unknown outcome whose element is not missed afterwards. */
function withoutIdleRemoves(calls: readonly Interval[]): Interval[] {
  const readers = calls.filter(({ op }) => op === "read" || op === "contains").reverse();
  return calls.filter((call) => {
    if (isOk(call) || call.op !== "remove") return true;
    const text = textOf(call.value);
    const asks = ({ op, value }: Interval) => op === "read" || isEqual(value, call.value);
    return readers.some(
      (read) => read.end >= call.start && asks(read) && !foundBy(read).includes(text),
    );
  });
}

/** Represents the set as a bit mask. An add of unknown outcome takes effect only at the first call that sees its element. */
export function simplifySet({ model, calls: all }: Problem): Problem {
  const calls = withoutIdleRemoves(all);
  const bits = new Map<string, bigint>();
  const bitOf = (text: string): bigint =>
    1n << (bits.get(text) ?? (bits.set(text, BigInt(bits.size)).get(text) as bigint));
  const bitsOf = (texts: string[]) => texts.reduce((all, text) => all | bitOf(text), 0n);
  const initial = elementsOf(model.initial).map(textOf);
  const firstSeen = new Map(initial.map((text) => [text, -Infinity]));
  for (const call of calls) {
    for (const text of foundBy(call))
      firstSeen.set(text, Math.min(call.end, firstSeen.get(text) ?? Infinity));
  }
  const changes = groupBy(
    calls.filter((call) => model.readOnly?.(call) !== true),
    ({ value }) => value,
  );
  const pendingSince = new Map<string, number>();
  const kept = calls.flatMap((call): Interval | [] => {
    if (isOk(call) || call.op !== "add") return call;
    const text = textOf(call.value);
    const seen = firstSeen.get(text);
    if (seen === undefined) return [];
    if (changes.get(text)?.length !== 1 || seen < call.start) return call;
    if (call.end < Infinity) return proven(call, call.start, seen);
    pendingSince.set(text, call.start);
    return [];
  });
  const pending = bitsOf([...pendingSince.keys()]);
  const step: Model<bigint>["step"] = (before, { op, value, result }) => {
    if (op === "read") {
      const state = before | ((value as bigint) & pending);
      return state === value ? { state } : [];
    }
    const bit = bitOf(value);
    if (op !== "contains") return { state: op === "add" ? before | bit : before & ~bit };
    const state = result === true ? before | (bit & pending) : before;
    return { state, result: (state & bit) !== 0n };
  };
  const simplified = kept.map((call) => {
    const seen = foundBy(call);
    const start = seen.reduce((at, text) => Math.max(at, pendingSince.get(text) ?? at), call.start);
    if (call.op !== "read") return { ...call, start, value: textOf(call.value) };
    // No state is negative, so a read that has an element twice never fits.
    return { ...call, start, value: new Set(seen).size < seen.length ? -1n : bitsOf(seen) };
  });
  return { model: { ...model, initial: bitsOf(initial), step }, calls: simplified };
}

/** If all values differ, they must be enqueued in the order in which they are dequeued, so the search can reject others at once. */
export function simplifyQueue({ model, calls }: Problem): Problem {
  const enqueues = calls.filter(({ op }) => op === "enqueue");
  const values = new Set(enqueues.map(({ value }) => textOf(value)));
  if (values.size < enqueues.length || values.has("null") || !isEqual(model.initial, []))
    return { model, calls };
  const takers = calls.filter(({ op }) => op !== "enqueue");
  const exits = new Map<string, { start: number; end: number; place: number }>();
  for (const { op, result, start, end } of takers) {
    (op === "drain" ? elementsOf(result) : [result]).map(textOf).forEach((text, place) => {
      if (values.has(text)) exits.set(text, { start, end, place });
    });
  }
  const ends = Array.from(exits.values(), ({ end }) => end).sort((a, b) => a - b);
  const lost = {
    start: earliest(
      takers.filter((call) => !isOk(call)),
      "start",
    ),
    end: Infinity,
    place: 0,
  };
  const exitOf = (value: unknown) => exits.get(textOf(value)) ?? lost;
  // `entered` counts the values so far that are seen to leave, and `latest` is when the last of them begins to.
  const step: Model<[unknown[], number, number]>["step"] = ([items, entered, latest], call) => {
    const next = model.step(items, call) as Transition;
    if (call.op !== "enqueue") return { ...next, state: [next.state, entered, latest] };
    const exit = exitOf(call.value);
    const ahead = countBefore(ends, (end) => end < exit.start) + exit.place;
    if (entered < ahead || exit.end < latest) return [];
    return { state: [next.state, entered + Number(exit !== lost), Math.max(latest, exit.start)] };
  };
  const simplified = calls.flatMap((call): Interval | [] => {
    if (call.op !== "enqueue") return call;
    const exit = exitOf(call.value);
    if (exit === lost) return isOk(call) ? { ...call, value: unseen } : [];
    return isOk(call) ? call : proven(call, call.start, exit.end);
  });
  return { model: { ...model, initial: [[], 0, -Infinity], step }, calls: simplified };
}
