/**
 * Small CRDTs, each with switches for bugs that were reported against real libraries. They model the mistakes that the
 * reports describe, and share no code with those libraries. Without a bug, all of them keep the laws.
 *
 *     BUG=dominating-clock patina sim --use crdt-zoo.ts --seed 1
 */
import type { CustomPolicy } from "patina/sim";

/** Each bug, with its report. */
export const bugs = {
  "dominating-clock": "https://github.com/basho/riak_dt/pull/78",
  "present-on-both-sides": "https://github.com/basho/riak_dt/pull/82",
  "tied-timestamps": "https://github.com/CBaquero/delta-enabled-crdts/issues/7",
  "or-of-registers": "https://github.com/hideo55/cpp-HyperLogLog/issues/14",
  "early-promotion": "https://github.com/addthis/stream-lib/issues/31",
};
export type Bug = keyof typeof bugs;

const union = (a: number[], b: number[]): number[] =>
  [...new Set([...a, ...b])].sort((x, y) => x - y);

/** Keeps a state as JSON text. */
function asJson<State>(
  empty: State,
  join: (a: State, b: State) => State,
  edit: (state: State, pick: (count: number) => number, id: number) => State,
): CustomPolicy<string> {
  return {
    join: (a, b) => JSON.stringify(join(JSON.parse(a), JSON.parse(b))),
    edit: (value, pick, id) =>
      JSON.stringify(edit(value === null ? empty : JSON.parse(value), pick, id)),
  };
}

/** An observed-remove set of two elements. `dots` has the adds that keep each one present, and `seen` all adds. */
function orSet(bug?: Bug): CustomPolicy<string> {
  return asJson<{ dots: number[][]; seen: number[] }>(
    { dots: [[], []], seen: [] },
    (a, b) => {
      const seen = union(a.seen, b.seen);
      // A remove adds no dot, so the side that has seen every add may still lack one.
      if (bug === "dominating-clock" && seen.length === a.seen.length) return a;
      if (bug === "dominating-clock" && seen.length === b.seen.length) return b;
      const dots = a.dots.map((ours, element) => {
        const theirs = b.dots[element] ?? [];
        const all = union(ours, theirs);
        // Each side may have removed the add that the other still has.
        if (bug === "present-on-both-sides" && ours.length > 0 && theirs.length > 0) return all;
        return all
          .filter((dot) => ours.includes(dot) || !a.seen.includes(dot))
          .filter((dot) => theirs.includes(dot) || !b.seen.includes(dot));
      });
      return { dots, seen };
    },
    ({ dots, seen }, pick, id) => {
      const added = pick(2) === 0 ? [id] : [];
      return { dots: dots.with(pick(2), added), seen: union(seen, added) };
    },
  );
}

/** A register in which the last write wins. */
function register(bug?: Bug): CustomPolicy<string> {
  return asJson(
    { time: 0, value: 0 },
    (a, b) => {
      const tieBreak = bug === "tied-timestamps" ? 0 : b.value - a.value;
      return (b.time - a.time || tieBreak) > 0 ? b : a;
    },
    ({ time }, pick) => ({ time: time + 1, value: pick(10) }),
  );
}

type Sketch = { hashes: number[] } | { registers: number[] };

const maxHashes = 200;
const registerCount = 16;

function registersOf(sketch: Sketch): number[] {
  if ("registers" in sketch) return sketch.registers;
  const registers = Array.from({ length: registerCount }, () => 0);
  for (const hash of sketch.hashes) {
    const i = hash % registerCount;
    registers[i] = Math.max(registers[i] ?? 0, Math.clz32(hash) + 1);
  }
  return registers;
}

/** A HyperLogLog sketch that lists its hashes while they are few. Only large values meet its bugs. */
function hyperLogLog(bug?: Bug): CustomPolicy<string> {
  return asJson<Sketch>(
    { hashes: [] },
    (a, b) => {
      if ("hashes" in a && "hashes" in b) {
        const hashes = union(a.hashes, b.hashes);
        // The sum counts twice what both sides have.
        const count = bug === "early-promotion" ? a.hashes.length + b.hashes.length : hashes.length;
        if (count <= maxHashes) return { hashes };
      }
      const others = registersOf(b);
      const registers = registersOf(a).map((ours, i) => {
        const theirs = others[i] ?? 0;
        return bug === "or-of-registers" && ours < theirs ? ours | theirs : Math.max(ours, theirs);
      });
      return { registers };
    },
    (_sketch, _pick, id) => ({ hashes: [Math.imul(id, 0x9e3779b1) >>> 0] }),
  );
}

export function policiesWith(bug?: Bug): Record<string, CustomPolicy<string>> {
  if (bug !== undefined && !Object.hasOwn(bugs, bug))
    throw new Error(`no such bug: ${bug}; use ${Object.keys(bugs).join(", ")}`);
  return { or_set: orSet(bug), register: register(bug), sketch: hyperLogLog(bug) };
}

export default {
  schema: [
    `CREATE TABLE zoo (
      id INTEGER PRIMARY KEY,
      items TEXT /* patina: merge or_set */,
      latest TEXT /* patina: merge register */,
      visitors TEXT /* patina: merge sketch */
    )`,
  ],
  policies: policiesWith(process.env["BUG"] as Bug | undefined),
};
