/** Faults in force, nodes that are down, what a lost or torn disk takes away, marks to jump to. */
import { describe, expect, test } from "vitest";
import { Loaded } from "../../../../visualizer/app/loaded.ts";
import { freshState } from "../../../../visualizer/app/navigation.ts";
import { initialState } from "../../../../visualizer/app/state.ts";
import {
  buildHeld,
  heldSince,
  holds,
  lostAt,
  neverLost,
} from "../../../../visualizer/model/held.ts";
import { nextMark } from "../../../../visualizer/model/marks.ts";
import { MembershipMatrix, stateOf, viewOf } from "../../../../visualizer/model/members.ts";
import {
  bandsAt,
  buildTimeline,
  statusAt,
  statusesAt,
  type Timeline,
} from "../../../../visualizer/model/timeline.ts";
import { buildIndex } from "../../../../visualizer/model/trace-index.ts";
import type { Trace } from "../../../../visualizer/model/trace.ts";
import { actors, apply, commit, header, lines, readTrace, traceOf } from "../read.ts";

function state(
  t: number,
  n: number,
  hash: number,
  heads: readonly number[],
): Record<string, unknown> {
  return {
    t,
    k: "state",
    n,
    hash: hash.toString(16).padStart(16, "0"),
    heads: Object.fromEntries(heads.map((head, i) => [actors[i], head])),
    gaps: 0,
    rows: 1,
  };
}

describe("timeline", () => {
  const trace = traceOf(
    { t: 10, k: "fault", id: 1, fault: { kind: "partition", groups: [[0], [1, 2]] } },
    { t: 12, k: "fault", id: 2, fault: { kind: "slow", node: 1, factor: 20 } },
    { t: 15, k: "crash", n: 2, disk: "torn" },
    { t: 20, k: "lift", id: 1, fault: { kind: "partition", groups: [[0], [1, 2]] } },
    { t: 25, k: "restart", n: 2, actor: actors[4] },
    { t: 30, k: "pause", n: 0 },
    { t: 35, k: "resume", n: 0 },
    { t: 36, k: "leave", n: 1 },
    { t: 40, k: "join", n: 3, actor: actors[3], name: "n3", region: "syd" },
    { t: 50, k: "end", converged: true, hash: "0000000000000000" },
  );
  const timeline = buildTimeline(trace);

  test("a fault is in force from its begin to its lift, or to the end", () => {
    expect(timeline.bands.map(({ kind, from, to }) => [kind, from, to])).toEqual([
      ["partition", 10, 20],
      ["slow", 12, Infinity],
    ]);
    expect(bandsAt(timeline, 15).map(({ kind }) => kind)).toEqual(["partition", "slow"]);
    expect(bandsAt(timeline, 20).map(({ kind }) => kind)).toEqual(["slow"]);
    expect(bandsAt(timeline, 50).map(({ kind }) => kind)).toEqual(["slow"]);
    expect(timeline.bands[0]?.text).toBe("partition: n0 | n1 n2");
    expect(timeline.bands[1]?.text).toBe("n1 is sick: 20 times slower");
  });

  test("a node is crashed, paused, gone or not there yet for as long as it is", () => {
    const at = (t: number): string[] => statusesAt(timeline, 4, t);
    expect(at(5)).toEqual(["up", "up", "up", "absent"]);
    expect(at(16)).toEqual(["up", "up", "crashed", "absent"]);
    expect(at(25)).toEqual(["up", "up", "up", "absent"]);
    expect(at(34)).toEqual(["paused", "up", "up", "absent"]);
    expect(at(45)).toEqual(["up", "left", "up", "up"]);
    expect(at(50)).toEqual(["up", "left", "up", "up"]);
    expect(statusAt(timeline, 2, 24)).toBe("crashed");
    expect(timeline.spans.find(({ n }) => n === 2)?.disk).toBe("torn");
  });

  test("marks are jumped to in both directions, and nowhere past the last", () => {
    const { marks } = buildIndex(trace);
    expect(nextMark(marks, ["fault"], 0)?.t).toBe(10);
    expect(nextMark(marks, ["fault"], 10)?.t).toBe(12);
    expect(nextMark(marks, ["fault", "heal"], 12)?.text).toBe("end of partition: n0 | n1 n2");
    expect(nextMark(marks, ["node"], 26, -1)?.text).toBe("n2: restart");
    expect(nextMark(marks, ["violation"], 0)).toBeNull();
    expect(nextMark(marks, ["fault"], 12, 1)).toBeNull();
  });
});

describe("a live trace", () => {
  const belief = (t: number, n: number, about: number, state: string): Record<string, unknown> => ({
    t: t * 1e6,
    k: "member",
    n,
    about,
    state,
    inc: 0,
    epoch: 1,
  });
  const live = (...events: readonly Record<string, unknown>[]): Timeline =>
    buildTimeline(readTrace(lines(header(3, { source: "live" }), ...events)));

  test("shows an untraced node as the followed node sees it", () => {
    const timeline = live(
      state(1e6, 0, 1, [1]),
      belief(1, 0, 2, "alive"),
      belief(3, 0, 2, "suspect"),
      belief(6, 0, 2, "down"),
      belief(9, 0, 2, "alive"),
      belief(12, 0, 1, "left"),
      state(13e6, 0, 1, [1]),
    );
    const at = (seconds: number): string[] => statusesAt(timeline, 3, seconds * 1e6);
    expect(at(2)).toEqual(["up", "up", "up"]);
    expect(at(4)).toEqual(["up", "up", "suspect"]);
    expect(at(7)).toEqual(["up", "up", "down"]);
    expect(at(10)).toEqual(["up", "up", "up"]);
    expect(at(12.5)).toEqual(["up", "left", "up"]);
  });

  test("shows at its end, where it is followed, who is down then, though nothing is written", () => {
    const text = lines(
      header(3, { source: "live" }),
      belief(0, 0, 0, "alive"),
      belief(0, 0, 1, "alive"),
      belief(0, 0, 2, "down"),
      { t: 5e6, k: "send", n: 0, m: 1, to: 2, plane: "swim", msg: "ping", bytes: 9 },
    );
    const trace = readTrace(text);
    const index = buildIndex(trace);
    expect(statusesAt(index.timeline, 3, 5e6)).toEqual(["up", "up", "down"]);
    const loaded = new Loaded(trace, index, { type: "live", url: "x", keep: null }, "live");
    expect(loaded.told).toEqual([0]);
    // What the only one who tells believes is what is shown.
    expect(freshState(initialState, loaded).observer).toBe(0);
  });

  test("trusts a followed node while it reports, and the others once it is silent", () => {
    const timeline = live(
      state(1e6, 0, 1, [1]),
      state(1e6, 1, 1, [1]),
      belief(2, 0, 1, "down"),
      state(3e6, 1, 1, [1]),
      belief(9, 0, 1, "down"),
      state(10e6, 0, 1, [1]),
    );
    expect(statusAt(timeline, 1, 2.5e6)).toBe("up");
    expect(statusAt(timeline, 1, 9.5e6)).toBe("down");
  });
});

describe("membership of a run that began warm", () => {
  test("holds everybody alive from the start, but for those who join or have restarted", () => {
    const trace = readTrace(
      lines(
        header(3, { options: { start: "warm" } }),
        { t: 5, k: "join", n: 3, actor: actors[3], name: "n3", region: "syd" },
        { t: 7, k: "restart", n: 1, actor: actors[4] },
      ),
    );
    const { known, byNode, memberEvents } = buildIndex(trace);
    const own = byNode.event.subarray(byNode.start[1], byNode.start[2]);
    const at = (event: number): string[] =>
      [...viewOf(trace, { known, own, observer: 1 }, event)].map((one) => stateOf(trace, one));
    expect(at(0)).toEqual(["alive", "alive", "alive", "unknown"]);
    expect(at(1)).toEqual(["unknown", "unknown", "unknown", "unknown"]);
    const matrix = new MembershipMatrix(trace, memberEvents, known);
    expect(stateOf(trace, matrix.last[2] as number)).toBe("alive");
    expect(stateOf(trace, matrix.last[3] as number)).toBe("unknown");
  });
});

describe("versions held", () => {
  const heldAt = (trace: Trace, n: number, event: number): number[] => {
    const since = heldSince(buildHeld(trace), n, event);
    return Array.from({ length: trace.versions.count }, (_, v) => v).filter((v) =>
      holds(since, v, event),
    );
  };

  test("a version is held from its commit or apply on", () => {
    const trace = traceOf(commit(1, 0, 1), apply(2, 1, 0, 1), commit(3, 0, 2));
    expect(heldAt(trace, 0, 0)).toEqual([0]);
    expect(heldAt(trace, 1, 0)).toEqual([]);
    expect(heldAt(trace, 1, 1)).toEqual([0]);
    expect(heldAt(trace, 0, 2)).toEqual([0, 1]);
    expect(heldAt(trace, 2, 2)).toEqual([]);
  });

  test("a crash with its disk kept takes nothing away", () => {
    const trace = traceOf(
      commit(1, 0, 1),
      { t: 2, k: "crash", n: 0, disk: "kept" },
      { t: 3, k: "restart", n: 0, actor: actors[0] },
    );
    expect(heldAt(trace, 0, 2)).toEqual([0]);
  });

  test("a lost disk takes everything away; before the crash it was there", () => {
    const trace = traceOf(
      commit(1, 0, 1),
      { t: 2, k: "crash", n: 0, disk: "lost" },
      { t: 3, k: "restart", n: 0, actor: actors[4] },
      commit(4, 0, 1, { actor: actors[4] as string }),
    );
    expect(heldAt(trace, 0, 0)).toEqual([0]);
    expect(heldAt(trace, 0, 2)).toEqual([]);
    expect(heldAt(trace, 0, 3)).toEqual([1]);
    expect([...lostAt(trace, buildHeld(trace))]).toEqual([1, neverLost]);
  });

  test("a torn disk falls back to the state that the node reports when it is back", () => {
    const trace = traceOf(
      commit(1, 0, 1),
      state(2, 0, 0xaa, [1]),
      commit(3, 0, 2),
      state(4, 0, 0xbb, [2]),
      commit(5, 0, 3),
      state(6, 0, 0xcc, [3]),
      { t: 7, k: "crash", n: 0, disk: "torn" },
      { t: 8, k: "restart", n: 0, actor: actors[4] },
      state(9, 0, 0xbb, [2]),
      apply(10, 0, 1, 1),
    );
    expect(heldAt(trace, 0, 5)).toEqual([0, 1, 2]);
    expect(heldAt(trace, 0, 8)).toEqual([0, 1]);
    expect(heldAt(trace, 0, 9)).toEqual([0, 1, 3]);
  });

  test("a torn disk whose state was never reported falls back by count", () => {
    const trace = traceOf(
      commit(1, 0, 1),
      commit(3, 0, 2),
      commit(5, 0, 3),
      { t: 7, k: "crash", n: 0, disk: "torn" },
      { t: 8, k: "restart", n: 0, actor: actors[4] },
      state(9, 0, 0xdd, [1]),
    );
    expect(heldAt(trace, 0, 5)).toEqual([0]);
  });

  test("a snapshot brings every version that its heads cover", () => {
    const trace = traceOf(commit(1, 0, 1), commit(2, 1, 1), commit(3, 0, 2), {
      t: 4,
      k: "snapshot",
      n: 2,
      from: 0,
      heads: { [actors[0] as string]: 1, [actors[1] as string]: 1 },
    });
    expect(heldAt(trace, 2, 3)).toEqual([0, 1]);
  });
});
