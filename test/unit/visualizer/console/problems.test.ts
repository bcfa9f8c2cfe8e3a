import { expect, test } from "vitest";
import type { Member, Status } from "../../../../runtime/client/client.ts";
import { problemsOf } from "../../../../visualizer/console/cluster/problems.ts";

const healthy = {
  name: "n0",
  ready: true,
  store_failing: null,
  lag: [],
  gaps: 3,
  p99_lag: 0.1,
  counters: {},
  db: { conflicts: 0, quarantined: 0 },
};

function sentences(status: Partial<Status>, ...states: Member["state"][]): string[] {
  return problemsOf({
    status: { ...healthy, ...status } as Status,
    members: states.map((state, i) => ({ name: `n${i}`, state }) as Member),
    token: { name: null, admin: true, reads_all: true },
    tables: [],
    subscriptions: [],
  }).map(({ text }) => text);
}

test("a few versions on their way are no problem", () => {
  expect(sentences({}, "alive", "alive")).toEqual([]);
});

test("failures come before warnings, and name the members", () => {
  const status = { gaps: 1200, counters: { backup_failing: 1, backup_timestamp_seconds: 0 } };
  expect(sentences(status, "alive", "suspect", "down", "down", "left")).toEqual([
    "n2 and n3 are down.",
    "The last backup failed; none has been made.",
    "n1 is not answering.",
    "n4 is stopped.",
    "n0 is 1,200 versions behind.",
  ]);
});

test("differences from the schema files are one problem, which hides no other", () => {
  const lacking = ["a", "b", "c"].map((table) => `the files lack table ${table}`);
  expect(sentences({ schema_trouble: [...lacking, "the disk is full"] })).toEqual([
    "On n0, the files lack table a (and 2 more differences).",
    "On n0, the disk is full.",
  ]);
});
