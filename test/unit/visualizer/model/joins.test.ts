/** The story of a cell with a custom merge policy. */
import { expect, test } from "vitest";
import { nodeVision } from "../../../../visualizer/model/diff.ts";
import { RowReader } from "../../../../visualizer/model/row-reader.ts";
import { buildIndex } from "../../../../visualizer/model/trace-index.ts";
import { explain } from "../../../../visualizer/model/words/explain.ts";
import { apply, commit, header, lines, readTrace } from "../read.ts";

const schema = ["CREATE TABLE kv (k TEXT PRIMARY KEY, v INTEGER /* patina: merge bits */)"];
const merge = (a: number, b: number) => ({ t: 5, k: "merge", policy: "bits", a, b, value: a | b });

test.each([
  ["7", [merge(1, 2), merge(3, 4)]],
  ["join(3, 4)", [merge(1, 2)]],
])("CR31: a cell is explained by the joins that the trace has: %s", (value, merges) => {
  const writes = [
    commit(1, 0, 1, { cells: [["v", 1]], ms: 1 }),
    commit(2, 0, 2, { cells: [["v", 3]], ms: 2 }),
    commit(3, 1, 1, { cells: [["v", 4]], ms: 3 }),
  ];
  const trace = readTrace(lines(header(3, { schema }), ...writes, apply(4, 0, 1, 1), ...merges));
  const index = buildIndex(trace);
  const vision = nodeVision(index.held, 0, trace.count - 1);
  const told = explain(new RowReader(trace), index, { row: 0, column: 0, node: 0, vision });
  expect(told.value).toBe(value);
  expect(told.candidates.map(({ verdict }) => verdict)).toEqual(["counts", "counts", "included"]);
  expect(told.sentences).toContain("n0 shows the join of n1:1 and n0:2.");
});
