import { expect, test } from "vitest";
import type { Member, Status } from "../../../../runtime/client/client.ts";
import { problemsOf } from "../../../../visualizer/console/cluster/problems.ts";
import { whySilent } from "../../../../visualizer/console/cluster/silence.ts";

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
  const members = states.map((state, i) => ({ name: `n${i}`, state }) as Member);
  return sentencesAbout(status, members);
}

function sentencesAbout(status: Partial<Status>, members: Member[]): string[] {
  return problemsOf({
    status: { ...healthy, ...status } as Status,
    members,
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

test("WA10: silent members are one problem, and each names its judges", () => {
  const silence = { cause: "host", watcher: "a:1", witness: "z:1" };
  const members = [
    { name: "n0", addr: "a:1", state: "alive" },
    { name: "n1", addr: "b:1", state: "alive", silence },
    { name: "n2", addr: "c:1", state: "suspect", silence: { ...silence, cause: "region" } },
  ] as Member[];
  expect(sentencesAbout({}, members)).toEqual(["n1 and n2 are silent."]);
  expect(members.map((member) => whySilent(member, members))).toEqual([
    null,
    "it did not answer n0, and z:1 agreed",
    "nobody in its region answered n0, and z:1 agreed",
  ]);
});
