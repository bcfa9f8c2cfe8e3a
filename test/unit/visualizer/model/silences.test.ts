/** Who judged a member silent, why, and for how long. */
import { expect, test } from "vitest";
import { LiveWindow } from "../../../../visualizer/model/ingest/live-window.ts";
import { Silences } from "../../../../visualizer/model/silences.ts";
import type { Trace } from "../../../../visualizer/model/trace.ts";
import { buildIndex } from "../../../../visualizer/model/trace-index.ts";
import { fieldsOf, titleOf } from "../../../../visualizer/model/words/describe.ts";
import { sortOf } from "../../../../visualizer/views/space-time/draw-marks.ts";
import { header, lines, readTrace } from "../read.ts";

const silent = { t: 1, k: "silent", n: 4, about: 2, cause: "host", watcher: 1, witness: 3 };
const cleared = { t: 2, k: "cleared", n: 4, about: 2 };
const send = { t: 3, k: "send", n: 0, m: 0, to: 1, plane: "swim", msg: "heartbeat", bytes: 2 };
const byHost = "n4 takes n2 for silent: it did not answer n1, and n3 agreed";
const byRegion = "n4 takes n2 for silent: nobody in its region answered n1, and n3 agreed";

const read = (...events: object[]): Trace => readTrace(lines(header(5), ...events));
const silencesOf = (trace: Trace): Silences => new Silences(trace, buildIndex(trace).silenceEvents);

test.each([
  [{}, byHost],
  [{ cause: "region" }, byRegion],
  [
    { cause: "flapping" },
    "n4 takes n2 for silent: it answers again, but has been silent too often; the last time it did not answer n1, and n3 agreed",
  ],
  [
    { watcher: -1, witness: -1 },
    "n4 takes n2 for silent: it did not answer its watcher, and a witness agreed",
  ],
  [cleared, "n4 no longer takes n2 for silent"],
])("WA10: a title says who judged and why: %j", (change, title) => {
  expect(titleOf(read({ ...silent, ...change }), 0)).toBe(title);
});

test("WA10: the inspector names the judges that are known", () => {
  expect(fieldsOf(read({ ...silent, witness: -1 }), 0).slice(1)).toEqual([
    { name: "about", value: "n2" },
    { name: "cause", value: "host" },
    { name: "watcher", value: "n1" },
    { name: "witness", value: "unknown" },
  ]);
});

test("WA10: a failure report about nobody is damage, and is not shown", () => {
  const { count, problem } = read({ ...silent, about: -1 });
  expect([count, problem?.kind]).toEqual([0, "damaged"]);
});

test("WA10: a failure report and its end have marks", () => {
  const trace = read(silent, cleared);
  expect([...buildIndex(trace).markEvents].map((i) => sortOf(trace, i))).toEqual([
    "silent",
    "cleared",
  ]);
});

test("WA10: failure reports follow the cursor in both directions", () => {
  const silences = silencesOf(read(silent, cleared));
  expect([0, 1, 0, -1].map((event) => silences.at(4, event).has(2))).toEqual([
    true,
    false,
    true,
    false,
  ]);
});

test.each([
  ["its end", cleared, []],
  ["a crash", { k: "crash", n: 4 }, []],
  ["a restart", { k: "restart", n: 4 }, []],
  ["a leave", { k: "leave", n: 4 }, []],
  ["a pause", { k: "pause", n: 4 }, [byHost]],
  ["the member's restart", { k: "restart", n: 2 }, [byHost]],
  ["its end on another node", { ...cleared, n: 0 }, [byHost]],
  ["a newer one", { ...silent, cause: "region" }, [byRegion]],
])(
  "WA10: a failure report after %s, in a file and once a live window has moved on",
  (_, next, titles) => {
    const sends = Array.from({ length: 200 }, (_none, m) => ({ ...send, m }));
    const text = lines(header(5), silent, { ...next, t: 2 }, ...sends);
    const window = new LiveWindow(80);
    window.push(text);
    expect(window.takeShift().events).toBeGreaterThan(2);
    for (const trace of [readTrace(text), window.builder.snapshot()]) {
      const failureReports = silencesOf(trace).at(4, trace.count - 1);
      expect([...failureReports.values()].map((i) => titleOf(trace, i))).toEqual(titles);
    }
  },
);

test.each(["heartbeat", "inquiry", "findings", "verdicts"])(
  "WA10: the message %s is explained, unless it is a module's",
  (msg) => {
    const names = (plane: string): string[] =>
      fieldsOf(read({ ...send, msg, plane }), 0).map(({ name }) => name);
    expect(names("swim")).toContain("purpose");
    expect(names("gossip")).not.toContain("purpose");
  },
);
