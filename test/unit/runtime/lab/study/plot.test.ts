/** What the plot of a study shows, and what it says of the rest. */
import { expect, test } from "vitest";
import { plotOptionsOf } from "../../../../../runtime/cli/sim/plot-options.ts";
import { drawFigure } from "../../../../../runtime/lab/plot/draw.ts";
import { cdfCharts } from "../../../../../runtime/lab/study/charts.ts";
import { CourseRecorder } from "../../../../../runtime/lab/study/course.ts";
import { studyPlot } from "../../../../../runtime/lab/study/plot.ts";
import { summed } from "../../../../../runtime/lab/study/summary.ts";

function studyOf(nodes: number[], ...values: (number | null)[]) {
  const design = {
    vary: { nodes },
    runs: values.length / nodes.length,
    columns: ["m"],
    measures: ["m"],
  };
  return summed(
    design,
    values.map((m, i) => ({ run: i + 1, ok: true, m })),
  );
}

const textOf = (svg: string): string => svg.replace(/(<[^>]*>)+/g, " ");

test("axes have the given titles, and make room for a curve of theory", () => {
  const study = studyOf([2, 4], 1, 2);
  const options = plotOptionsOf(
    { label: ["m=<lag> (ms)"], theory: ["m=nodes^2 + log2(x)"] },
    study,
  );
  expect(options.theory?.[0]?.at(4, { nodes: 4 })).toBe(18);
  expect(textOf(studyPlot(study, "", options))).toMatch(
    /nodes\^2 \+ log2\(x\).* 15 .*&lt;lag&gt; \(ms\)/s,
  );
});

test.each([
  [{ theory: ["m=node"] }, 'did you mean "nodes"'],
  [{ theory: ["m=2 x"] }, "invalid formula"],
  [{ theory: ["m=Date.now()"] }, "Date.now"],
  [{ label: ["node=size"] }, 'did you mean "nodes"'],
])("%j is refused", (flags, message) => {
  expect(() => plotOptionsOf(flags, studyOf([2], 1))).toThrow(message);
});

test("points that have no place are counted", () => {
  const svg = studyPlot(studyOf([1, 2, 3], 1e-6, 1, Infinity), "");
  expect(textOf(svg)).toMatch(/ 1e-6 .*Not shown: 1 of 3 points/s);
  expect(svg).not.toMatch(/NaN|Infinity/);
  const axis = { label: "", scale: "log" } as const;
  const series = [
    {
      name: "",
      colour: "red",
      kind: "dots",
      points: [
        { x: 1, y: 0 },
        { x: 2, y: 5 },
      ],
    },
  ] as const;
  const panels = [{ title: "", x: axis, y: axis, series }];
  expect(drawFigure({ title: "", subtitle: "", columns: 1, panels })).toContain(
    "at the edge: 1 of 2 points",
  );
});

test("a distribution ends below 1 by the runs that have no value", () => {
  const study = studyOf([2], 5, null, 3, 5);
  const points = cdfCharts(study)[0]
    ?.points(study.cells)
    .map(({ x, y }) => `${x}:${y}`);
  expect(points).toEqual(["3:0", "3:0.25", "5:0.25", "5:0.75"]);
  expect(textOf(studyPlot(study, "", { cdf: true }))).toContain("ends below 1");
});

test("series follow calls, states and faults, and count no redirected call", () => {
  const recorder = new CourseRecorder(5000);
  for (const [ms, event] of [
    ...[0, 1, 2].map((id) => [0, { k: "call", id }] as const),
    ...[0, 1].map((n) => [0, { k: "local", n, state: { knows: n === 0 } }] as const),
    [20, { k: "answer", id: 0, status: 200 }],
    [30, { k: "answer", id: 1, status: 0 }],
    [40, { k: "answer", id: 2, status: 503, redirect: 1 }],
    [150, { k: "crash", n: 1 }],
    [250, { k: "restart", n: 1 }],
  ] as const)
    recorder.take(JSON.stringify({ t: ms * 1000, ...event }));
  expect(recorder.course()).toMatchObject({
    series: {
      "calls.okPerSec": [10, 0],
      "calls.availability": [0.5, null],
      "calls.medianMs": [20, null],
      "state.knows": [0.5, 1],
    },
    faults: [[0.15, 0.25]],
    calls: 2,
  });
});
