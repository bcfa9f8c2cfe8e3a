/** The page on traces of the real simulator: everything is understood, and the data shown are those the nodes ended with. */
import { describe, expect, test } from "vitest";
import type { TaggedValue } from "../../../../core/trace/tagged-value.ts";
import { tagValue } from "../../../../core/trace/tagged-value.ts";
import { createRun } from "../../../../sim/run/run.ts";
import { buildScenario, findBuiltIn } from "../../../../sim/built-in/built-in.ts";
import type { Scenario } from "../../../../sim/scenario/scenario.ts";
import { nodeVision } from "../../../../visualizer/model/diff.ts";
import { TraceBuilder } from "../../../../visualizer/model/ingest/ingest.ts";
import { RowReader } from "../../../../visualizer/model/row-reader.ts";
import { statusAt } from "../../../../visualizer/model/timeline.ts";
import { buildIndex, type TraceIndex } from "../../../../visualizer/model/trace-index.ts";
import { runInPage } from "../../../../visualizer/worker/run.ts";
import { defineScenario } from "../../../../sim/scenario/parse.ts";
import { Kind } from "../../../../visualizer/model/kinds.ts";
import { fieldsOf } from "../../../../visualizer/model/words/describe.ts";
import { explain } from "../../../../visualizer/model/words/explain.ts";
import { readTrace } from "../read.ts";

function scenarioOf(name: string): Scenario {
  const builtIn = findBuiltIn(name);
  if (builtIn === null) throw new Error(`no scenario ${name}`);
  return buildScenario(builtIn);
}

/** Living rows as `--dump` writes them: key columns, then data columns in declared order, tagged. */
function rowsShown(
  reader: RowReader,
  index: TraceIndex,
  n: number,
): Record<string, TaggedValue[][]> {
  const { trace } = reader;
  const vision = nodeVision(index.held, n, trace.count - 1);
  const tables: Record<string, TaggedValue[][]> = {};
  for (let row = 0; row < trace.rows.count; row++) {
    const state = reader.state(row, vision);
    if (!state.alive) continue;
    const name = trace.rows.tables[trace.rows.table[row] as number]?.name ?? "";
    const schema = reader.policies.table(name);
    const key = reader.key(row) as TaggedValue[];
    const values = (schema?.columns ?? []).map((column, i): TaggedValue => {
      const at = schema?.keyColumns.indexOf(i) ?? -1;
      if (at >= 0) return key[at] as TaggedValue;
      const cell = state.cells.find((one) => one.column === column.name);
      return tagValue(cell === undefined ? column.defaultValue : cell.value);
    });
    (tables[name] ??= []).push(values);
  }
  return tables;
}

const sorted = (rows: readonly unknown[]): string[] =>
  rows.map((row) => JSON.stringify(row)).sort();

describe("simulated traces", () => {
  test.each([
    "split-heal",
    "crash-torn",
    "crash-lost",
    "delete-reinsert-storm",
    "hot-row",
    "random-nemesis",
    "forgotten-rows",
  ])("of %s: nothing unknown, and every running node shows the rows that it ended with", (name) => {
    const parts: string[] = [];
    const run = createRun(scenarioOf(name), { seed: "page", trace: (line) => parts.push(line) });
    run.step(Infinity);
    const trace = readTrace(parts.join(""));
    expect(trace.problem).toBeNull();
    expect(trace.unknownKinds).toEqual([]);
    expect(trace.ended).toBe(true);
    expect(trace.count).toBe(parts.length - 1);
    const index = buildIndex(trace);
    const reader = new RowReader(trace);
    const end = trace.t[trace.count - 1] as number;
    for (const node of run.dump().nodes) {
      if (!node.alive || statusAt(index.timeline, node.node, end) !== "up") continue;
      const shown = rowsShown(reader, index, node.node);
      for (const [table, { rows }] of Object.entries(node.tables))
        expect(sorted(shown[table] ?? []), `${table} of n${node.node}`).toEqual(sorted(rows));
    }
  });

  test("a run in the page has the trace hash of the same run anywhere else", () => {
    const scenario = scenarioOf("split-heal");
    const run = createRun(scenario, { seed: "7" });
    run.step(Infinity);
    const builder = new TraceBuilder();
    const told: (number | null)[] = [];
    const traceHash = runInPage(
      { type: "run", scenario: "split-heal", seed: "7", nodes: null },
      builder,
      (share) => told.push(share),
    );
    builder.end();
    expect(traceHash).toBe(run.result().traceHash);
    expect(builder.problem).toBeNull();
    expect(told.length).toBeGreaterThan(10);
    const carried = runInPage(
      {
        type: "run",
        scenario: JSON.parse(JSON.stringify(scenario)) as Record<string, unknown>,
        seed: "7",
        nodes: null,
      },
      new TraceBuilder(),
      () => {},
    );
    expect(carried).toBe(traceHash);
  });

  test("a scenario that is unknown or not valid is refused in one line", () => {
    const run = (scenario: string | Record<string, unknown>): unknown =>
      runInPage({ type: "run", scenario, seed: "1", nodes: null }, new TraceBuilder(), () => {});
    expect(() => run("split-heel")).toThrow("Did you mean split-heal?");
    expect(() => run({ nodes: 3, durationMs: 10, colour: "red" })).toThrow(
      /scenario: colour: unknown key/,
    );
  });
});

/** A set of bytes in the order of their arrival. */
class ByteSet {
  readonly separator = "+";
  join(a: Uint8Array, b: Uint8Array): Uint8Array {
    return Uint8Array.from(new Set([...a, ...b]));
  }
  equal(a: Uint8Array, b: Uint8Array): boolean {
    return this.show(a) === this.show(b);
  }
  show(value: Uint8Array): string {
    return `<${value.toSorted().join(this.separator)}>`;
  }
  edit(_value: unknown, pick: (count: number) => number): Uint8Array {
    return Uint8Array.of(pick(12));
  }
}

test("cells, their writes and commits appear as their policy shows them, also if it is a class", () => {
  const parts: string[] = [];
  const schema = ["CREATE TABLE t (k INTEGER PRIMARY KEY, v BLOB /* patina: merge bytes */)"];
  const bytes = new ByteSet();
  const run = createRun(
    defineScenario({ nodes: 3, durationMs: 6000, network: { latencyMs: 600 } }),
    {
      seed: "page",
      use: { schema, policies: { bytes } },
      trace: (line) => parts.push(line),
    },
  );
  run.step(Infinity);
  const trace = readTrace(parts.join(""));
  const [reader, index] = [new RowReader(trace), buildIndex(trace)];
  const stored = [...(run.world.nodes[0]?.store?.rows("t") ?? [])];
  expect(sorted(rowsShown(reader, index, 0)["t"] ?? [])).toEqual(
    sorted(stored.map((row) => row.map(tagValue))),
  );
  const [key, value] = stored[0] as [number, Uint8Array];
  const vision = nodeVision(index.held, 0, trace.count - 1);
  const cell = explain(reader, index, {
    row: trace.rows.key.indexOf(`[${key}]`),
    column: 0,
    node: 0,
    vision,
  });
  expect(cell.value).toBe(bytes.show(value));
  expect(cell.candidates[0]?.value).toMatch(/^<\d/);
  expect(fieldsOf(trace, trace.kind.indexOf(Kind.commit)).at(-1)?.value).toMatch(/^v = <\d/);
});
