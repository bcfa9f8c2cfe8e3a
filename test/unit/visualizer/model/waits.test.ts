/** A version that has arrived and waits for an earlier write. */
import { expect, test } from "vitest";
import { buildIndex } from "../../../../visualizer/model/trace-index.ts";
import { waitsAt } from "../../../../visualizer/model/waits.ts";
import { titleOf, waitingText } from "../../../../visualizer/model/words/describe.ts";
import { sortOf } from "../../../../visualizer/views/space-time/draw-marks.ts";
import { actors, apply, commit, traceOf } from "../read.ts";

function buffer(t: number, version: number, have = 2): Record<string, unknown> {
  return { t, k: "buffer", n: 1, actor: actors[0], version, have, of: 2 };
}

/** Event 3 is a part of version 2 at n1, and event 4 completes it. */
const start = [commit(1, 0, 1), commit(2, 0, 2), commit(3, 1, 1), buffer(4, 2, 1), buffer(5, 2)];
const applies = [apply(8, 1, 0, 1), apply(8, 1, 0, 2)];

test("OR01: a whole version that waits has other words and another mark than a part", () => {
  const trace = traceOf(...start);
  expect([sortOf(trace, 3), titleOf(trace, 3)]).toEqual(["buffer", "n1 buffers n0:2"]);
  expect(sortOf(trace, 4)).toBe("wait");
  expect(titleOf(trace, 4)).toBe("n0:2 has arrived at n1 and waits for an earlier write");
});

const heads = { [actors[0] as string]: 2 };
const state = { t: 9, k: "state", n: 1, hash: "0".repeat(16), heads, gaps: 0, rows: 1 };

test.each([
  ["its apply", applies, 6],
  ["its apply, although it arrived twice", [buffer(6, 2), ...applies], 7],
  ["a state that includes it", [{ ...state, waiting: 1 }, state], 6],
  ["the loss of the disk", [{ t: 6, k: "crash", n: 1, disk: "lost" }, ...applies], 5],
  ["the end of the trace, if only other nodes apply it", [apply(8, 2, 0, 2)], 6],
])("OR01: a version waits until %s", (_, rest, end) => {
  expect([...buildIndex(traceOf(...start, ...rest)).waits]).toEqual([[4, end]]);
});

test("OR01: a node lists what waits there at the cursor", () => {
  const trace = traceOf(...start, buffer(6, 3), ...applies);
  const { waits } = buildIndex(trace);
  const at = (event: number): number[] => waitsAt(trace, waits, 1, event);
  expect([3, 4, 6, 7].map(at)).toEqual([[], [4], [4, 5], [5]]);
  expect(waitsAt(trace, waits, 2, 6)).toEqual([]);
  expect(waitingText(trace, at(3))).toBe("none");
  expect(waitingText(trace, at(6))).toMatch(/^n0:2 since .*, and 1 more$/);
});
