import { appendFileSync, mkdtempSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type Input, messageId } from "../../../../../runtime/lab/real/node-machine.ts";
import { RecordingFile } from "../../../../../runtime/lab/real/recording-file.ts";
import type { ProcessLine } from "../../../../../runtime/lab/real/recording.ts";
import { readRecording } from "../../../../../runtime/lab/repeat/read-recording.ts";
import { timelineOf } from "../../../../../runtime/lab/repeat/timeline.ts";
import { defineScenario } from "../../../../../sim/scenario/parse.ts";
import { suiteFolder } from "../../../../support/folders.ts";

const folder = suiteFolder();
const setup = {
  use: "p.ts",
  files: [],
  seed: "",
  scenario: defineScenario({ nodes: 2, durationMs: 1 }),
};
const limitBytes = 10_000;
const start: Input = { type: "start", bootstrap: [] };
const newDir = (): string => mkdtempSync(join(folder, "host-"));

/** Records a process whose steps are a millisecond apart, and each send a message to the other node. */
function record(
  dir: string,
  n: number,
  inputs: readonly Input[],
  more: Partial<ProcessLine> = {},
): string {
  const file = new RecordingFile({ dir, limitBytes, setup }, `n${n}`, () => {});
  file.write({
    k: "process",
    format: 1,
    setup,
    peers: ["a", "b"],
    n,
    boot: n,
    originUs: 0,
    disk: null,
    ...more,
  });
  inputs.forEach((input, i) => {
    file.write({ k: "input", atUs: 1000 * i, waitedUs: 0, input });
    file.write({ k: "output", tookUs: 0, tape: {}, sent: [1 - n], text: "", checksum: 0 });
  });
  file.close();
  return join(dir, `n${n}.recording`);
}

function from(n: number, count: number): Input {
  const message = { id: messageId(n, count), kind: "m", reliable: false, size: 2, json: "{}" };
  return { type: "message", from: n, message };
}

test("hosts whose clocks are an hour apart are put in the order of their messages", () => {
  const ahead = record(newDir(), 0, [start, from(1, 1)], { originUs: 3.6e9 });
  const behind = record(newDir(), 1, [start, from(0, 0), from(0, 1)]);
  const { steps } = timelineOf(readRecording([ahead, behind]));
  expect(Array.from(steps, ([{ process }, us]) => [process.n, us - 3.6e9])).toEqual([
    [1, -1000],
    [0, 0],
    [1, 0],
    [0, 1000],
    [1, 1000],
  ]);
});

test("a recording stays within its limit through restarts, and says that it ends early", () => {
  const dir = newDir();
  const many = Array.from({ length: 200 }, () => start);
  for (let boot = 0; boot < 20; boot++) record(dir, 0, many, { boot });
  const path = join(dir, "n0.recording");
  expect(statSync(path).size).toBeLessThanOrEqual(limitBytes);
  expect(readRecording([path]).gaps).toEqual([
    `${path} ends early; raise --record-limit`,
    "the recording of n1 is missing, or ends before its first step",
  ]);
});

test("a line that a kill has cut short is skipped, but other damage is refused", () => {
  const dir = newDir();
  const path = record(dir, 0, [start]);
  appendFileSync(path, '{"k":"inp');
  record(dir, 0, [start], { boot: 7 });
  expect(readRecording([path]).nodes[0]?.map(({ steps }) => steps.length)).toEqual([1, 1]);
  appendFileSync(path, '{"k":"input"}\n');
  expect(() => readRecording([path])).toThrow("line 8: atUs");
});

test("files of different runs or formats are refused", () => {
  const own = record(newDir(), 0, [start]);
  const beside = (n: number, more: Partial<ProcessLine>) => () =>
    readRecording([own, record(newDir(), n, [start], more)]);
  expect(beside(1, { peers: ["c", "d"] })).toThrow("is from another run");
  expect(beside(0, {})).toThrow("have the same writer");
  expect(beside(1, { format: 2 })).toThrow("another release");
});
