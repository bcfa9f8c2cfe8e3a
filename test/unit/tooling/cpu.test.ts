import { expect, test } from "vitest";
import { CpuMeter } from "../../cpu/meter.ts";
import { type ProcessTimes, timesOf } from "../../cpu/process-times.ts";
import { costLine, renewed } from "../../cpu/record.ts";
import { needsLinux } from "../../support/needs.ts";

const [init, runner, worker, node, writer] = [1, 10, 20, 30, 5];

function times(pid: number, parent: number, ownSeconds: number, reapedSeconds = 0): ProcessTimes {
  return { pid, parent, ownSeconds, reapedSeconds };
}

function meterAfter(...samples: ProcessTimes[][]): CpuMeter {
  let now: ProcessTimes[] = [];
  const meter = new CpuMeter(runner, (pid) => now.find((one) => one.pid === pid) ?? null);
  for (now of samples) meter.sample(now.map(({ pid }) => pid));
  return meter;
}

const running = [
  times(init, 0, 99),
  times(writer, node, 4),
  times(worker, runner, 1),
  times(node, worker, 2),
];

test("a process that was both sampled and waited for counts once", () => {
  expect(meterAfter(running).take(times(worker, runner, 1, 6.5))).toBe(7.5);
});

test("a process that outlives its parent counts", () => {
  const meter = meterAfter(running, [times(writer, init, 5)], []);
  expect(meter.take(times(worker, runner, 1, 2))).toBe(8);
});

test("a worker's next file counts only what was used since", () => {
  const meter = meterAfter(running);
  meter.take(times(worker, runner, 1, 2));
  expect(meter.take(times(worker, runner, 2, 2.5))).toBe(1.5);
});

test("the times of a process agree with its own count", needsLinux, () => {
  const used = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6;
  const [before, read, after] = [used(), timesOf(process.pid), used()];
  expect(read?.parent).toBe(process.ppid);
  expect(read?.ownSeconds).toBeGreaterThan(before - 0.1);
  expect(read?.ownSeconds).toBeLessThan(after + 0.1);
});

test("a report replaces and adds lines of the record, and deleted files leave it", () => {
  const line = (file: string, cpuSeconds: number) =>
    `${costLine(file, { cpuSeconds, wallSeconds: 9 })}\n`;
  const record = line("b", 1) + line("c", 1) + line("gone", 1);
  const report = `passed c > title\ntook ${line("c", 2)}took ${line("a", 1234.5)}`;
  expect(renewed(record, report, (file) => file !== "gone")).toBe(
    line("a", 1234.5) + line("b", 1) + line("c", 2),
  );
});
