/** What a run opens on: the sides of a cut, the drift, the meeting; and what a module adds. */
import { describe, expect, test } from "vitest";
import { csvOf, seriesTable } from "../../../../visualizer/app/csv.ts";
import { Loaded } from "../../../../visualizer/app/loaded.ts";
import { freshState, hasView } from "../../../../visualizer/app/navigation.ts";
import { initialState } from "../../../../visualizer/app/state.ts";
import { fieldsOf, titleOf } from "../../../../visualizer/model/words/describe.ts";
import { localAt } from "../../../../visualizer/model/module-events.ts";
import { buildIndex } from "../../../../visualizer/model/trace-index.ts";
import { detailOf } from "../../../../visualizer/views/space-time/detail.ts";
import { lineOf } from "../../../../visualizer/views/space-time/draw-messages.ts";
import { Geometry } from "../../../../visualizer/views/space-time/geometry.ts";
import { apply, commit, header, lines, readTrace } from "../read.ts";

const s = 1_000_000;

function load(head: object, ...events: readonly object[]): Loaded {
  const trace = readTrace(lines(head, ...events));
  expect([trace.problem, trace.unknownKinds]).toEqual([null, []]);
  return new Loaded(trace, buildIndex(trace), { type: "file", name: "test" }, "test");
}

const cut = (t: number, ...groups: number[][]) => ({
  t,
  k: "fault",
  id: 1,
  fault: { kind: "partition", groups },
});
const lift = (t: number) => ({ t, k: "lift", id: 1, fault: {} });
const end = (t: number) => ({ t, k: "end", converged: true, hash: "" });
const send = (t: number, m: number, n: number, to: number) => ({
  t,
  k: "send",
  n,
  m,
  to,
  plane: "gossip",
  msg: "push",
  bytes: 50,
});

/** n1 is cut off from 1 s to 5 s and misses two versions. */
const apart = [
  cut(1 * s, [0, 2], [1]),
  commit(2 * s, 0, 1),
  apply(2 * s + 10, 2, 0, 1),
  commit(3 * s, 0, 2),
  apply(3 * s + 10, 2, 0, 2),
  lift(5 * s),
];

describe("the story", () => {
  test("has the cut, the largest drift, and when the last node caught up; later writes do not count", () => {
    const { index, lanes, told } = load(
      header(),
      ...apart,
      apply(5.2 * s, 1, 0, 1),
      apply(5.5 * s, 1, 0, 2),
      commit(6 * s, 0, 3),
      end(9 * s),
    );
    expect(index.story).toEqual([
      {
        from: 1 * s,
        to: 5 * s,
        faults: ["partition: n0 n2 | n1"],
        peak: { n: 1, versions: 2, t: 5.2 * s },
        metAt: 5.5 * s,
      },
    ]);
    expect([lanes, told]).toEqual([
      [0, 2, 1],
      [0, 1, 2],
    ]);
  });

  test("says so if a node never catches up, or the cut stays; a node that is gone is not waited for", () => {
    expect(load(header(), ...apart, end(9 * s)).index.story).toMatchObject([{ metAt: Infinity }]);
    expect(load(header(), ...apart.slice(0, -1), end(9 * s)).index.story).toMatchObject([
      { to: Infinity, peak: { versions: 2 }, metAt: null },
    ]);
    const gone = { t: 6 * s, k: "crash", n: 1, disk: "kept" };
    expect(
      load(header(), ...apart, gone, end(9 * s)).index.story.map(({ metAt }) => metAt),
    ).not.toContain(Infinity);
  });

  test("of real nodes has a cut where they suspect each other, and none for a node that is silent", () => {
    const member = (t: number, n: number, about: number, state: string) => ({
      t,
      k: "member",
      n,
      about,
      state,
      inc: 0,
      epoch: 1,
    });
    const live = header(3, { source: "live" });
    const silent = [
      member(0, 1, 0, "alive"),
      member(1 * s, 0, 1, "suspect"),
      member(1 * s, 2, 1, "suspect"),
    ];
    expect(load(live, ...silent).index.timeline.bands).toEqual([]);
    const { bands } = load(
      live,
      ...silent,
      member(2 * s, 1, 0, "suspect"),
      member(3 * s, 1, 2, "down"),
      member(7 * s, 0, 1, "alive"),
      member(8 * s, 2, 1, "alive"),
    ).index.timeline;
    expect(bands).toMatchObject([{ from: 2 * s, to: 8 * s, groups: [[0, 2], [1]] }]);
  });

  test("of a recording has a node that stopped, from when its trace broke off until it speaks again", () => {
    const member = { k: "member", inc: 0, epoch: 1 };
    const { index } = load(
      header(2, { source: "live" }),
      { t: 1 * s, n: 1, about: 0, state: "alive", ...member },
      { t: 1.1 * s, n: 0, about: 1, state: "left", ...member },
      { t: 1.2 * s, k: "note", n: 1, text: "recording interrupted" },
      send(1.3 * s, 1, 1, 0),
      { t: 9 * s, n: 1, about: 0, state: "alive", ...member },
    );
    expect(index.story).toMatchObject([{ from: 1.2 * s, to: 9 * s, faults: ["n1 left"] }]);
  });

  test("as CSV has a row for each step, with the lag of each node and the traffic", () => {
    const loaded = load(header(), ...apart, send(5 * s, 1, 0, 1), end(9 * s));
    const [head = "", ...rows] = csvOf(seriesTable(loaded, 0, 9 * s))
      .trimEnd()
      .split("\n");
    const cells = rows[500]?.split(",");
    expect(rows).toHaveLength(901);
    expect(Object.fromEntries(head.split(",").map((name, i) => [name, cells?.[i]]))).toMatchObject({
      time_s: "5",
      network_faults: "0",
      running: "3",
      behind_n1: "2",
      behind_n2: "0",
      gossip_messages_per_s: "100",
      gossip_bytes_per_s: "5000",
    });
  });
});

describe("messages", () => {
  test("appear as one zooms in", () => {
    const messages = Array.from({ length: 2000 }, (_, m) => [
      send(m * 5000, m, 0, 1),
      { t: m * 5000 + 900, k: "recv", n: 1, m, from: 0, plane: "gossip", msg: "push" },
    ]);
    const loaded = load(header(), ...messages.flat(), end(10 * s));
    const shown = (to: number): number =>
      detailOf(loaded, { ...initialState, from: 0, to }, 800).messages.outcomes.length;
    expect([shown(10 * s), shown(6 * s), shown(1 * s)]).toEqual([0, 0, 200]);
  });

  test("are lost at the wall of a cut, or on the lane of a dead receiver", () => {
    const drop = (m: number, why: string) => ({ t: 5, k: "drop", n: 0, m, to: 4, why });
    const loaded = load(
      header(5),
      cut(1, [0], [1, 2, 3, 4]),
      send(2, 1, 0, 4),
      send(2, 2, 0, 4),
      drop(1, "partition"),
      drop(2, "dead"),
    );
    const g = new Geometry(loaded, { ...initialState, to: 10 }, { width: 800, height: 500 }, 50);
    expect(lineOf(loaded, 3, g)?.y1).toBeCloseTo((g.y(0) + g.y(1)) / 2);
    expect(lineOf(loaded, 4, g)?.y1).toBeCloseTo(g.y(4));
  });
});

describe("a failure", () => {
  const violation = (t: number) => ({ t, k: "violation", check: "converge", detail: "" });
  const pings = Array.from({ length: 200 }, (_, m) => send(2 * s + m * 50_000, m, 0, 1));
  const writes = [commit(0, 2, 1), commit(1 * s, 0, 1), apply(1 * s + 2000, 1, 0, 1)];

  test.each([
    ["at once", [...writes, violation(1 * s + 2000), ...pings]],
    ["after 12 idle seconds", [...writes, ...pings, violation(13 * s)]],
  ])("that is reported %s opens on the 2 ms that led to it", (_, events) => {
    const { from, to } = freshState(initialState, load(header(), ...events, end(13 * s)));
    expect([from, to]).toEqual([1 * s - 160, 1 * s + 2160]);
  });

  test("of progress opens on the last success and the fault, not on the final client's tries", () => {
    const call = (t: number, id: number, client: string) => [
      { t, k: "call", n: 0, id, client, op: "request", statements: [], data: { op: "acquire" } },
      { t: t + 10, k: "answer", n: 0, id, client, status: 200, value: id === 0 },
    ];
    const { failure, trace } = load(
      header(3, { module: { clients: ["c0", "final"], protocol: true } }),
      ...call(1 * s, 0, "c0"),
      cut(2 * s, [0], [1]),
      ...call(32 * s, 1, "final"),
      { ...violation(33 * s), check: "finally:progress", calls: [1] },
    );
    expect(failure).toMatchObject({ from: 1 * s, to: 2 * s });
    expect(titleOf(trace, 4)).toBe("n0 answers the final client: false");
  });
});

describe("a module", () => {
  test("has its calls, answers, notes and violations in words, each call linked with its answer", () => {
    const call = {
      k: "call",
      n: 0,
      client: "buyer",
      op: "execute",
      statements: [{ sql: "DELETE FROM t WHERE a = ?", params: ["x"] }],
    };
    const { trace, index } = load(
      header(3, { module: { clients: ["buyer"] } }),
      { t: 1, id: 7, ...call },
      { t: 2, id: 8, ...call },
      { t: 3, k: "answer", n: 0, id: 7, client: "buyer", status: 409, error: "no row changed" },
      { t: 4, k: "note", text: "gives up", client: "buyer" },
      { t: 5, k: "fail", n: 1, code: "sql", error: "no such table: t" },
      { t: 6, k: "violation", check: "always:sold-once", detail: "twice" },
    );
    expect([0, 2, 3, 4, 5].map((i) => titleOf(trace, i))).toEqual([
      "buyer calls n0: DELETE FROM t WHERE a = ? -- 'x'",
      "n0 answers buyer: 409 no row changed",
      "buyer: gives up",
      "a transaction fails on n1: no such table: t",
      "violation of always:sold-once",
    ]);
    expect([...index.module.otherEnd]).toEqual([
      [0, 2],
      [2, 0],
    ]);
  });

  test("with a protocol has the nodes' states and the messages' data, and no views of members and rows", () => {
    const loaded = load(
      header(3, { module: { clients: [], protocol: true } }),
      { t: 0, k: "local", n: 0, state: { term: 1, role: "follower" } },
      { ...send(1, 1, 0, 1), data: { kind: "vote" } },
      { t: 2, k: "recv", n: 1, m: 1, from: 0, plane: "gossip", msg: "push" },
      { t: 3, k: "local", n: 0, state: { term: 2, role: "leader" } },
      { t: 4, k: "crash", n: 0, disk: "kept" },
    );
    const { trace, index } = loaded;
    expect([2, 3, 4].map((event) => localAt(trace, index.module, 0, event)?.text)).toEqual([
      "term 1, role follower",
      "term 2, role leader",
      undefined,
    ]);
    expect(index.module.phases).toEqual(["follower", "leader"]);
    expect(fieldsOf(trace, 2)).toContainEqual({
      name: "data",
      value: '{"kind":"vote"}',
      mono: true,
    });
    expect([
      hasView(loaded, "cluster"),
      hasView(loaded, "members"),
      hasView(loaded, "data"),
    ]).toEqual([true, false, false]);
  });
});
