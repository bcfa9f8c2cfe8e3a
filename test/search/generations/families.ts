/** What is searched: families of random histories, and small spaces that are explored whole. */
import type { Setup, Step } from "./cluster.ts";
import type { Bounds, Budget } from "./exhaustive.ts";
import type { Family } from "./seeded.ts";
import { richKey, type Verb } from "./statements.ts";

function oldWrite(at: string, keys: readonly string[]): Step {
  const statements = keys.map((key) => ({ verb: "upsert" as const, key, value: 0 }));
  return { type: "write", at, scope: "shared", statements, clock: 0, needsSchema: false };
}

/**
 * The first node has written these rows under an earlier release, and all of `old` have them at the upgrade. The others
 * begin empty.
 */
export function withOldRows(nodes: string, keys: readonly string[], old = nodes): Setup {
  const from = nodes.charAt(0);
  const prelude: Step[] = [
    oldWrite(from, keys),
    ...old.split("").map((at): Step => ({ type: "pull", at, from })),
    ...old.split("").map((at): Step => ({ type: "upgrade", at })),
  ];
  return { nodes, old, prelude };
}

/** At the upgrade, B has overwritten one row and inserted another, and no other node has heard of that. */
function withUnsentOldRows(nodes: string): Setup {
  const { prelude = [], ...setup } = withOldRows(nodes, ["a"]);
  const at = prelude.findIndex(({ type }) => type === "upgrade");
  return { ...setup, prelude: prelude.toSpliced(at, 0, oldWrite("B", ["a", "b"])) };
}

const verbs: readonly Verb[] = [
  "upsert",
  "upsert",
  "upsert",
  "delete",
  "delete",
  "replace",
  "reset",
];
const named: Family = { setup: { nodes: "ABCD" }, verbs, scopes: ["shared"], extras: ["propose"] };

/** Those with a common slot have no proposals: that slot relies on CT04 while a round lasts, so a round is one step. */
export const families = {
  named,
  quarantine: {
    ...named,
    setup: { nodes: "ABCD", lackingSchema: "BD" },
    extras: ["propose", "release"],
  },
  regions: {
    ...named,
    setup: { nodes: "ABCD", inOtherRegion: "D" },
    scopes: ["regional", "regional", "shared"],
  },
  everything: {
    setup: { nodes: "ABCDE", inOtherRegion: "DE", lackingSchema: "BE" },
    verbs,
    scopes: ["shared", "regional"],
    extras: ["propose", "release"],
  },
  "old-rows": { ...named, setup: withOldRows("ABCD", ["a", "b", richKey]), extras: [] },
  "lone-node": { ...named, setup: withOldRows("ABCD", ["a", "b", richKey], "A"), extras: [] },
  "unsent-old-rows": { ...named, setup: withUnsentOldRows("ABCD"), extras: [] },
  "new-key": {
    ...named,
    setup: { nodes: "ABCD", hasOtherKey: true },
    extras: ["rekey", "rekey", "propose"],
  },
} satisfies Record<string, Family>;

function space(setup: Setup, key: string, some: readonly Verb[], budget: Budget): Bounds {
  return { setup, scope: "shared", transactions: some.map((verb) => [{ verb, key }]), budget };
}

const pair: Setup = { nodes: "AB" };
const trio: Setup = { nodes: "ABC" };
const basic: readonly Verb[] = ["upsert", "delete"];
/** Every space ends with one more return, of all the nodes that are in other eras. */
const onePurge: Budget = { pull: 1, round: 1, forget: 1 };

export const spaces = {
  tiny: space(pair, "a", basic, { ...onePurge, write: 3 }),
  "three-writes": space(trio, "a", [...basic, "replace"], { ...onePurge, write: 3 }),
  "single-versions": space(trio, "a", basic, { ...onePurge, write: 2, take: 1, rejoin: 1 }),
  "two-purges": space(trio, "a", basic, { write: 2, pull: 1, round: 2, forget: 2 }),
  "stale-snapshot": space(trio, "a", basic, { ...onePurge, write: 2, fetch: 1, install: 1 }),
  counters: space(pair, richKey, [...basic, "reset"], { ...onePurge, write: 4 }),
  "held-back": space({ ...pair, lackingSchema: "B" }, "a", basic, {
    ...onePurge,
    write: 3,
    shrink: 1,
    release: 1,
  }),
  "other-region": {
    ...space({ ...trio, inOtherRegion: "C" }, "a", basic, { ...onePurge, write: 2, rejoin: 1 }),
    scope: "regional",
  },
  "old-row": space(withOldRows("ABC", ["a"]), "a", basic, {
    write: 2,
    take: 1,
    round: 2,
    forget: 1,
  }),
  "old-row-joined": space(withOldRows("ABC", ["a"], "A"), "a", basic, {
    write: 2,
    pull: 2,
    round: 2,
    forget: 1,
  }),
  "two-key-changes": space({ ...trio, hasOtherKey: true }, "a", basic, {
    ...onePurge,
    write: 2,
    rekey: 2,
  }),
} satisfies Record<string, Bounds>;

/** Here a returning node may be in doubt about a row, which it then lists. No other difference is allowed. */
export const inexact: readonly string[] = ["unsent-old-rows"];
