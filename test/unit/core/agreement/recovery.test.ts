import { expect, test } from "vitest";
import { checkpointKey, checkpointRow, hashRow } from "../../../../core/agreement/checkpoint.ts";
import { chooseSource, type Copy, nextGroupId } from "../../../../core/agreement/recovery.ts";
import { isNewerGroup } from "../../../../core/agreement/state.ts";
import { Cluster, outcome, set } from "./cluster.ts";

const { status } = new Cluster(1).node(0);
const group = { id: 1000, version: 1000, voters: [], wanted: [], prefixes: ["k"], longestTtlMs: 0 };
const row = { value: Buffer.from("v"), flags: "7" };
const at = (index: number, term = 1) => ({ group: group.id, term, index });
const copy = (kind: Copy["kind"], index: number, term = 1): Copy => ({
  kind,
  address: "a",
  at: at(index, term),
});

test("AG23: the checkpoint keeps its format", () => {
  const { value } = checkpointRow({ ...at(1005), digest: String(hashRow("k", row)) });
  expect(Buffer.from(value).toString()).toMatchInlineSnapshot(
    `"{"group":1000,"term":1,"index":1005,"digest":"11025436234258184652"}"`,
  );
});

test.each([
  ["whole", "an older voter", "mirror", [copy("voter", 1004)], undefined],
  ["whole", "an equal voter", "voter", [copy("voter", 1005)], undefined],
  [
    "whole",
    "a voter with more rounds of an older term",
    "mirror",
    [copy("voter", 1009, 0)],
    undefined,
  ],
  [
    "whole",
    "a newer mirror elsewhere",
    "behind",
    [copy("mirror", 1006), copy("voter", 1005)],
    undefined,
  ],
  ["whole", "an older voter that the operator wants", "voter", [copy("voter", 1004)], "voter"],
  ["whole", "no voter, although the operator wants one", "noVoter", [], "voter"],
  ["torn", "an older voter", "torn", [copy("voter", 1004)], undefined],
  ["torn", "an equal voter", "voter", [copy("voter", 1005)], undefined],
  ["torn", "the operator's word", "mirror", [copy("voter", 1005)], "mirror"],
  ["from an older release", "a voter", "voter", [copy("voter", 1004)], undefined],
  ["from an older release", "no voter", "mirror", [], undefined],
] as const)(
  "AG23: with a mirror that is %s and %s, the choice is %s",
  (mirror, _, expected, copies, forced) => {
    const table = Object.assign(
      new Map([[checkpointKey, checkpointRow({ ...at(1005), digest: String(hashRow("k", row)) })]]),
      { group },
    );
    table.set("k", mirror === "torn" ? { ...row, flags: "8" } : row).set("plain", row);
    if (mirror === "from an older release") table.delete(checkpointKey);
    expect(chooseSource(group, copies, table, forced).is).toBe(expected);
  },
);

test("AG23: a mirror without a checkpoint must be empty if the group has an origin", () => {
  const own = { ...group, origin: group.id };
  const table = Object.assign(new Map([["plain", row]]), { group: own });
  expect(chooseSource(own, [], table)).toEqual({ is: "mirror", keys: [] });
  table.set("k", row);
  expect(chooseSource(own, [], table).is).toBe("torn");
  expect(chooseSource(own, [], table, "mirror")).toMatchObject({ keys: [{ key: "k" }] });
});

test("AG24: ids rise by the clock alone, also above a group that an older release has recovered", () => {
  let nowMs = 1.8e12;
  const backup = 20 * nowMs + 3.3e10;
  let last = backup;
  for (const remembers of [false, true, false, false]) {
    const { id, waitMs } = nextGroupId(nowMs, remembers ? 1500 : 0, remembers ? last : backup, []);
    expect(id).toBeGreaterThan(last);
    [last, nowMs] = [id + 100, nowMs + waitMs + 10];
  }
});

test("AG24: with a clock that is behind, an id is far above every index that a node reports", () => {
  const index = 5e13;
  for (const more of [
    { voidIndex: index },
    { fence: index },
    { mirror: at(index) },
    { stamp: at(index) },
  ]) {
    const next = nextGroupId(1.8e12, 0, 0, [{ ...status, ...more }]);
    expect(next).toMatchObject({ isAhead: true, waitMs: 0 });
    expect(next.id).toBeGreaterThan(index + 1e9);
  }
});

test.each([
  [{ origin: 500 }, { origin: 500 }, true],
  [{ origin: 2000 }, { origin: 500 }, false],
  [{ origin: 400 }, { origin: 500 }, false],
  [{ origin: 2000 }, {}, false],
  [{}, { origin: 500 }, true],
])("AG25: a higher id with %j supersedes a group with %j: %s", (newer, older, expected) => {
  expect(isNewerGroup({ ...group, id: 2000, ...newer }, { ...group, ...older })).toBe(expected);
});

test("AG25: a group from another init silences no voter, and diverts no request", () => {
  const cluster = new Cluster();
  cluster.found(2000, [4], { origin: 2000 });
  expect(outcome(cluster.ask(set("k"), 3))).toBe("ok");
  expect([0, 4].map((n) => cluster.node(n).status.keys)).toEqual([1, 0]);
});
