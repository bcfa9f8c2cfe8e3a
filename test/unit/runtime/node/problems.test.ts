/** The rules of the node's list of problems. */
import { readFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { problem, problemKinds } from "../../../../runtime/engine/observe/problem.ts";
import type { MemberInfo, NodeStatus } from "../../../../runtime/engine/service/node-service.ts";
import { statusBody } from "../../../../runtime/front/http/routes/status.ts";
import type { LocalNode } from "../../../../runtime/node/local-node.ts";
import { Backlog } from "../../../../runtime/node/problems/backlog.ts";
import { voterProblems } from "../../../../runtime/node/problems/catalog.ts";
import { olderMemberProblems } from "../../../../runtime/node/problems/members.ts";
import { NodeProblems } from "../../../../runtime/node/problems/node-problems.ts";
import { Probe } from "../../../../runtime/node/problems/probe.ts";

const db = {
  conflicts: 0,
  quarantined: 0,
  walBytes: 0,
  failed: 0,
  leftOut: 0,
  waiting: [],
  unacceptedWrites: [],
};
const healthy = {
  addr: "n0",
  storeFailing: null,
  lag: [],
  gaps: 0,
  p99Lag: 0,
  counters: {},
  queues: [],
  stalledPeers: [],
  canaries: [],
  sequences: [],
  db,
  schema: { tables: [] },
};
const statusWith = (changes: object) => ({ ...healthy, ...changes }) as unknown as NodeStatus;

function completed(
  changes: object,
  states = ["alive", "alive"],
  unready: string | null = null,
  net = {},
) {
  const members = states.map(
    (state, i) =>
      ({ name: `n${i}`, addr: `n${i}`, actorId: `${i}`.repeat(32), state }) as MemberInfo,
  );
  const node = {
    unready,
    clockOffSeconds: null,
    catalogFailure: null,
    members: () => members,
    agreement: { group: null, catalog: null },
    migrationLock: { fences: { migrationLock: null } },
    live: { list: async () => [] },
  };
  return new NodeProblems(node as unknown as LocalNode).addTo(statusWith(changes), {
    retired: [],
    store: null,
    ...net,
  });
}

async function lines(...given: Parameters<typeof completed>): Promise<string[]> {
  const { problems = [] } = await completed(...given);
  return problems.map(({ code, message }) => `${code}: ${message}`);
}

test("the manual lists every code under its severity", () => {
  const page = readFileSync(
    new URL("../../../../docs/operate/troubleshooting.md", import.meta.url),
    "utf8",
  );
  const listed = [...page.matchAll(/^### `(\w+)`/gm)].map(
    ({ 1: code, index }) => `${code} ${index < page.indexOf("## Warnings") ? "error" : "warning"}`,
  );
  const known = Object.entries(problemKinds).map(([code, [severity]]) => `${code} ${severity}`);
  expect(listed.toSorted()).toEqual(known.toSorted());
});

test("a busy cluster, a past outage and a single node have no problem", async () => {
  const counters = { unshared_versions: 7 };
  expect(await lines({ gaps: 3, p99Lag: 60, counters })).toEqual([]);
  expect(await lines({ counters }, ["alive"])).toEqual([]);
});

test("errors come first, and absent members are named", async () => {
  const changes = { counters: { unshared_versions: 1 }, db: { ...db, failed: 1, leftOut: 2 } };
  expect(await lines(changes, ["alive", "down", "down", "left"])).toEqual([
    expect.stringMatching(/^merge_failed/),
    "member_down: members n1, n2 are down",
    "member_stopped: member n3 is stopped",
    "writes_unshared: no other member is known to hold 1 version of this node",
    "writes_left_out: 2 acknowledged writes were left out",
  ]);
});

test.each([
  ["the node is catching up: 3 are missing", null, "not_ready_yet"],
  ["the node cannot join through a", null, "not_ready"],
  ["could not store writes from clients: full", "full", "store_failing"],
])("a node that is not ready has one item: %s", async (why, storeFailing, code) => {
  expect(await lines({ storeFailing }, ["alive"], why)).toEqual([`${code}: ${why}`]);
});

test("a member that was down when the whole cluster started is named", async () => {
  const unlisted = [{ addr: "n3", name: "d", state: "down" }];
  expect(await lines({}, ["alive", "alive"], null, { unlisted })).toEqual([
    "member_down: member d is down",
  ]);
});

test.each([
  [5, "not_ready_yet"],
  [60, "not_ready"],
])("a node that has not joined after %i s has only the item %s", async (uptimeSeconds, code) => {
  const why = "the node has not joined yet";
  const counters = { sequence_reserve: 0 };
  expect(await lines({ uptimeSeconds, counters }, ["alive"], why)).toEqual([`${code}: ${why}`]);
});

test("versions that wait for an earlier one are a problem after ten seconds", async () => {
  const waitedFor = (ms: number) => {
    const wait = {
      actor: "1".repeat(32),
      versions: 2,
      what: "version 7",
      sinceMs: Date.now() - ms,
    };
    return lines({ db: { ...db, waiting: [wait] } });
  };
  expect(await waitedFor(0)).toEqual([]);
  expect(await waitedFor(10_000)).toEqual([
    "versions_waiting: 2 versions of n1 cannot be applied without version 7",
  ]);
});

test("a backlog is a problem only while it does not move", () => {
  const backlog = new Backlog();
  const lag = [{ actorId: "a", versionsBehind: 1 }];
  const found = [1, 2, 2, 3].map(
    (head, i) => backlog.look(statusWith({ lag, heads: { a: head } }), i * 10_000).length,
  );
  expect(found).toEqual([0, 0, 1, 0]);
});

test("only a token that may read all tables learns a sequence's name", async () => {
  const sequences = [{ name: "secret_id_seq", left: 0 }];
  const status = await completed({ sequences, counters: { sequence_reserve: 0 } });
  expect(statusBody(status, true).problems[0]?.message).toContain("secret");
  expect(statusBody(status, false).problems).toMatchObject([{ code: "sequence_exhausted" }]);
  expect(JSON.stringify(statusBody(status, false))).not.toContain("secret");
});

test("voters without a leader are an error that names the lost one", () => {
  const voters = [{ name: "a", addr: "a", id: "1", state: "lost" }];
  const group = { id: 1, prefixes: [], voters, state: null };
  expect([...voterProblems({ group, notes: [] })]).toMatchObject([
    { code: "no_leader", severity: "error", message: expect.stringContaining("a is lost") },
  ]);
});

test("callers share one question, and get the last answer while the next one hangs", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const found = [problem("no_leader", "", "")];
  const ask = vi.fn(() => new Promise<typeof found>(() => {})).mockResolvedValueOnce(found);
  const probe = new Probe(ask, 3_600_000);
  expect(await probe.problems()).toEqual(found);
  vi.advanceTimersByTime(2000);
  expect(await Promise.all([probe.problems(), probe.problems()])).toEqual([found, found]);
  expect(ask).toHaveBeenCalledTimes(2);
});

test("members that cannot be rebuilt are named", () => {
  expect([...olderMemberProblems([])]).toEqual([]);
  expect([...olderMemberProblems(["b", "a"])]).toMatchObject([
    { code: "member_too_old", message: expect.stringContaining("members a, b run release 0.6.0") },
  ]);
});
