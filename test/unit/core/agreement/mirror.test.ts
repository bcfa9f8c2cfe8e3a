import { expect, test } from "vitest";
import { checkpointKey, type MirrorRow } from "../../../../core/agreement/checkpoint.ts";
import { claimsOf, Mirror, parseGroup, withClaim } from "../../../../core/agreement/mirror.ts";
import {
  type Change,
  type Entry,
  type Group,
  noPosition,
} from "../../../../core/agreement/state.ts";

const group: Group = {
  id: 10,
  version: 12,
  voters: [],
  wanted: [],
  prefixes: ["a/"],
  longestTtlMs: 0,
};
const row = (text: string, flags = "0"): MirrorRow => ({ value: Buffer.from(text), flags });
const set = (name: string, text: string | null): Change => ({
  table: "key",
  name,
  value: text === null ? null : (row(text) as Entry),
});

function leading(shown: Record<string, string>, ...state: Change[]) {
  const rows = new Map(Object.entries(shown).map(([key, text]) => [key, row(text)]));
  const table = Object.assign(rows, { group: null as Group | null });
  const mirror = new Mirror(table);
  const commit = (changes: Change[], isWhole = false) =>
    mirror.handle({ type: "committed", stamp: noPosition, isWhole, changes });
  commit([{ table: "group", name: "", value: group }, ...state], true);
  /** @returns the keys of each batch */
  const drain = (): string[][] => {
    const batch = mirror.next();
    if (batch === null) return [];
    table.group = batch.group ?? table.group;
    for (const [key, one] of batch.rows)
      if (one) table.set(key, one);
      else table.delete(key);
    mirror.changed(batch.rows.keys());
    mirror.ended(batch);
    return [[...batch.rows.keys()], ...drain()];
  };
  return { table, mirror, commit, drain };
}

test("AG20: a new leader writes the group and the agreed keys that differ, and no others", () => {
  const shown = { "a/same": "1", "a/old": "1", "a/gone": "1", plain: "1" };
  const { table, drain } = leading(shown, set("a/same", "1"), set("a/old", "2"), set("a/new", "3"));
  expect(drain()).toEqual([["a/old", "a/gone", "a/new", checkpointKey]]);
  expect([...table].map(([key, { value }]) => `${key}=${String(value)}`)).toEqual([
    "a/same=1",
    "a/old=2",
    "plain=1",
    "a/new=3",
    expect.stringContaining(checkpointKey),
  ]);
  expect(table.group).toBe(group);
});

test("AG20: other writers' changes of values, flags and the reserved key are undone", () => {
  const { table, mirror, drain } = leading({}, set("a/1", "x"), set("a/2", "x"));
  drain();
  table.set("a/1", row("x", "7")).set("a/3", row("x")).set("plain", row("x")).delete("a/2");
  table.group = { ...group, version: 11 };
  mirror.changed(["a/1", "a/2", "a/3", "plain"]);
  expect(mirror.next()).toMatchObject({ group, repaired: ["a/1", "a/2", "a/3"] });
});

test("AG20: a key that is deleted while its write is on the way is deleted afterwards", () => {
  const { table, mirror, commit } = leading({}, set("a/1", "x"));
  const batch = mirror.next()!;
  commit([set("a/1", null)]);
  table.set("a/1", row("x"));
  mirror.changed(["a/1"]);
  mirror.ended(batch);
  const { rows, repaired } = mirror.next()!;
  expect([...rows]).toContainEqual(["a/1", undefined]);
  expect(repaired).toEqual([]);
});

test("AG21: a batch has all that differs, a failed one is repeated, and the backlog holds only keys that exist", () => {
  const large = "x".repeat(200_000);
  const { mirror, commit, drain } = leading(
    {},
    ...["a/1", "a/2", "a/3"].map((key) => set(key, large)),
  );
  mirror.ended(mirror.next()!);
  for (let i = 0; i < 100; i++) commit([set(`a/t${i}`, "x"), set(`a/t${i}`, null)]);
  expect(mirror.backlog).toBe(4);
  expect(drain()).toEqual([["a/1", "a/2", "a/3", checkpointKey]]);
});

test.each([{ id: 11, version: 11 }, { version: 13 }, null])(
  "AG22: a leader that sees a newer group, or is deposed, writes nothing (%j)",
  (newer) => {
    const { table, mirror } = leading({ "a/1": "x" });
    if (newer) table.group = { ...group, ...newer };
    else mirror.handle({ type: "deposed" });
    mirror.changed(["a/1"]);
    expect(mirror.next()).toBeNull();
  },
);

test("a malformed reserved key names no group", () => {
  expect(parseGroup(JSON.stringify(group))).toEqual(group);
  for (const text of ["", "null", "{}", "7"]) expect(parseGroup(text)).toBeNull();
  for (const wrong of [{ id: -1 }, { prefixes: "a/" }, { prefixes: [""] }, { voters: [null] }])
    expect(parseGroup(JSON.stringify({ ...group, ...wrong }))).toBeNull();
});

test("a claimed prefix is not yet agreed, but is stored among the prefixes", () => {
  const text = withClaim(withClaim(JSON.stringify(group), "b/"), "c/");
  expect([parseGroup(text), claimsOf(text), withClaim(text, "b/")]).toEqual([
    group,
    ["b/", "c/"],
    text,
  ]);
  expect(JSON.parse(text)).toMatchObject({ prefixes: ["a/", "b/", "c/"] });
});
