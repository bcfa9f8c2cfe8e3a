/** The page on clusters that live with change: it shows no difference that is not there, and names what happened. */
import { describe, expect, test } from "vitest";
import { markOf } from "../../../../core/node/region.ts";
import { createRun } from "../../../../sim/run/run.ts";
import {
  type BuiltIn,
  buildScenario,
  builtIns,
  findBuiltIn,
} from "../../../../sim/built-in/built-in.ts";
import { behind } from "../../../../visualizer/model/convergence.ts";
import { titleOf } from "../../../../visualizer/model/words/describe.ts";
import {
  comparisonAt,
  diffTables,
  nodeVision,
  type Reference,
} from "../../../../visualizer/model/diff.ts";
import { LiveMerge } from "../../../../core/trace/live-merge.ts";
import { RowReader } from "../../../../visualizer/model/row-reader.ts";
import type { Trace } from "../../../../visualizer/model/trace.ts";
import { buildIndex } from "../../../../visualizer/model/trace-index.ts";
import { actors, apply, commit, header, lines, readTrace, traceOf } from "../read.ts";

/** What the page shows as wrong after an event, a line for each node and table. */
function shownApart(
  trace: Trace,
  event = trace.count - 1,
  reference: Reference = "written",
): string[] {
  const index = buildIndex(trace);
  const all = trace.nodes.map(({ n }) => n).filter((n) => index.told[n] === 1);
  const { nodes, visions, references } = comparisonAt(trace, index, all, reference, event);
  const diffs = diffTables(new RowReader(trace), references, visions);
  return nodes.flatMap((n, k) => [
    ...(behind(index.heldSteps, n, event) > 0 ? [`n${n} is behind`] : []),
    ...diffs.flatMap(({ missing, differs, extra }, table) =>
      [missing, differs, extra].some((counts) => counts[k] !== 0)
        ? [`n${n} differs in ${trace.rows.tables[table]?.name}`]
        : [],
    ),
  ]);
}

function titles(trace: Trace): string[] {
  return Array.from({ length: trace.count }, (_, i) => titleOf(trace, i));
}

function state(t: number, n: number, heads: object, more: object = {}): Record<string, unknown> {
  return { t, k: "state", n, hash: "0", heads, gaps: 0, rows: 1, ...more };
}

describe("built-in scenarios", () => {
  const changing = builtIns
    .map((builtIn) => ({ name: builtIn.name, scenario: buildScenario(builtIn) }))
    // A node that stays down ends behind.
    .filter(({ scenario }) => !scenario.fleet && !scenario.faults.some(({ stays }) => stays))
    .filter(({ scenario }) =>
      /"(alter|canary|move|forgetAfterMs)"|patina: regional/.test(JSON.stringify(scenario)),
    );
  const expected: Readonly<Record<string, readonly string[]>> = {
    "schema-changes": ["schema"],
    "forgotten-rows": ["collect"],
    everything: ["schema", "collect", "outdated", "snapshot"],
    "region-moves": ["move"],
  };

  test("SI37: those with schema changes, regions, canaries, purging or snapshots are searched", () => {
    expect(changing.map(({ name }) => name)).toEqual(expect.arrayContaining(Object.keys(expected)));
  });

  test.each(changing)(
    "SI37: $name ends with nobody behind and no row that differs",
    ({ name, scenario }) => {
      // With seed 12 a node loses its disk on its way to another region.
      const seed = name === "region-nemesis" ? "12" : "5";
      const parts: string[] = [];
      const run = createRun(scenario, { seed, checks: [], trace: (line) => parts.push(line) });
      run.step(Infinity);
      expect(run.result().converged).toBe(true);
      const trace = readTrace(parts.join(""));
      expect(trace.unknownKinds).toEqual([]);
      expect(shownApart(trace)).toEqual([]);
      expect(shownApart(trace, trace.count - 1, "end")).toEqual([]);
      const kinds = buildIndex(trace).marks.map(({ kind }) => kind);
      expect(kinds).toEqual(expect.arrayContaining([...(expected[name] ?? [])]));
    },
  );

  test("SI37, CT25: after three parts have purged apart, the page shows the rows that the stores have", () => {
    const parts: string[] = [];
    const scenario = buildScenario(findBuiltIn("reused-keys") as BuiltIn);
    const run = createRun(scenario, { seed: "2", checks: [], trace: (line) => parts.push(line) });
    run.step(Infinity);
    expect(parts.join("")).toContain('"census":');
    const trace = readTrace(parts.join(""));
    const [reader, vision] = [
      new RowReader(trace),
      nodeVision(buildIndex(trace).held, 0, trace.count - 1),
    ];
    const shown = trace.rows.key.flatMap((_, row) => {
      const { alive, cells } = reader.state(row, vision);
      const values = Object.fromEntries(cells.map(({ column, value }) => [column, value]));
      const table = trace.rows.tables[trace.rows.table[row] as number]?.name;
      return alive ? { table, k: reader.key(row)[0], ...values } : [];
    });
    const store = run.world.nodes[0]?.store;
    const stored = store?.tables.flatMap(({ name, columns }) =>
      Array.from(store.rows(name), (row) => ({
        table: name,
        ...Object.fromEntries(columns.map((column, i) => [column.name, row[i]])),
      })),
    );
    expect(new Set(shown)).toEqual(new Set(stored));
  });
});

describe("differences", () => {
  const heads = { [actors[0] as string]: 1 };

  test("SI37: a version without an apply is held once a state has it, unless versions wait or are missing", () => {
    const apart = (more: object): string[] =>
      shownApart(traceOf(commit(1, 0, 1), apply(2, 2, 0, 1), state(3, 1, heads, more)));
    expect(apart({})).toEqual([]);
    expect(apart({ waiting: 1 })).toEqual(["n1 differs in kv"]);
    expect(apart({ gaps: 1 })).toEqual(["n1 is behind", "n1 differs in kv"]);
  });

  test("SI37: in a trace that does not say that versions wait, a later apply does", () => {
    const trace = traceOf(
      commit(1, 0, 1),
      apply(2, 2, 0, 1),
      state(3, 1, heads),
      apply(4, 1, 0, 1),
    );
    expect(shownApart(trace, 2)).toEqual(["n1 differs in kv"]);
    expect(shownApart(trace, 3)).toEqual([]);
  });

  test("SI37: others lack a write only until its last copy is lost", () => {
    const trace = traceOf(commit(1, 0, 1), { t: 2, k: "crash", n: 0, disk: "lost" });
    expect(shownApart(trace, 0)).toEqual([
      "n1 is behind",
      "n1 differs in kv",
      "n2 is behind",
      "n2 differs in kv",
    ]);
    expect(shownApart(trace, 1)).toEqual([]);
  });

  test.each(["sim", "live"])(
    "SI37: a node lacks what its present region has, and no more (%s)",
    (source) => {
      const actor = "a".repeat(20) + markOf("iad");
      const trace = readTrace(
        lines(
          header(3, { source }),
          state(0, 1, {}),
          state(0, 2, {}),
          commit(1, 0, 1, { actor }),
          { ...apply(2, 2, 0, 1), actor },
          { t: 3, k: "move", n: 1, region: "iad", actor: actors[3] },
          { t: 4, k: "move", n: 2, region: "fra", actor: actors[4] },
        ),
      );
      expect(shownApart(trace, 2)).toEqual(["n2 is behind", "n2 differs in kv"]);
      expect(shownApart(trace, 3)).toEqual([]);
      expect(shownApart(trace, 5)).toEqual(["n1 is behind", "n1 differs in kv"]);
    },
  );
});

describe("words", () => {
  test("SI38: a rebuild is no crash, and a purge of all members is one mark", () => {
    const trace = traceOf(
      { t: 1, k: "collect", n: 0, era: 7 },
      { t: 2, k: "collect", n: 1, era: 7 },
      { t: 3, k: "outdated", n: 2, why: "forgotten" },
      { t: 4, k: "crash", n: 2, disk: "lost" },
      { t: 4, k: "snapshot", n: 2, from: 1, heads: {} },
      commit(4, 2, 1, { actor: actors[3] as string }),
      { t: 4, k: "restart", n: 2, actor: actors[3] },
    );
    const { marks, startAndStopEvents } = buildIndex(trace);
    expect(marks.map(({ kind, text }) => [kind, text])).toEqual([
      ["collect", "n0 purges tombstones: all members know of these deletes"],
      ["outdated", "n2 needs a snapshot: the others have purged tombstones without it"],
      ["snapshot", "n2 is rebuilt from a snapshot of n1"],
    ]);
    expect([...startAndStopEvents]).toEqual([]);
    expect(titles(trace).join()).not.toMatch(/crash|restart/);
  });

  test("SI38: a schema change says what it does, by the names of its time", () => {
    const whole = (name: string): object => ({ name, sql: "", place: 1, gone: 0, dropped: 0 });
    const changes: (readonly [string, object])[][] = [
      [
        ["table  kv", whole("kv")],
        ["column kv v", whole("v")],
        ["column kv note", whole("note")],
      ],
      [["column kv note", { name: "remark" }]],
      [["column kv note", { sql: "INTEGER" }]],
      [["column kv note", { dropped: 1 }]],
      [
        ["column log id", whole("id")],
        ["table  log", whole("log")],
      ],
      [["canary  kv", whole("n1\nn2")]],
      [["late kv 1", whole("")]],
    ];
    const commits = changes.map((rows, i) => ({
      ...commit(i, 0, i + 1),
      changes: rows.map(([key, cells]) => [
        "patina_schema",
        key.split(" "),
        1,
        Object.entries(cells),
      ]),
    }));
    expect(titles(traceOf(...commits, apply(9, 1, 0, 1)))).toEqual([
      "n0 changes the schema: adds column note to kv",
      "n0 changes the schema: renames column note of kv to remark",
      "n0 changes the schema: changes column remark of kv",
      "n0 changes the schema: drops column remark of kv",
      "n0 changes the schema: adds table log",
      "n0 changes the schema: has kv applied first on n1, n2",
      "n0 commits n0:7",
      "n1 applies a schema change: adds column note to kv",
    ]);
  });

  test("SI38: a schema that several real nodes report is one mark", () => {
    const hashes = ["a", "a", "b", "b"];
    const trace = traceOf(...hashes.map((hash, t) => ({ t, k: "schema", n: t % 2, hash })));
    expect(buildIndex(trace).marks.map(({ t }) => t)).toEqual([0, 2]);
  });

  test("SI38: a followed node that is back in another region has moved", () => {
    const merge = new LiveMerge(1);
    for (const [now, region] of ["ams", "ams", "iad"].entries()) {
      merge.connect(0);
      const nodes = [{ n: 0, name: "n0", region, actor: actors[now] }];
      merge.take(0, JSON.stringify(header(1, { source: "live", nodes })), now);
    }
    expect(titles(readTrace(merge.ready(9)))).toEqual(["n0 has moved to region iad"]);
  });
});
