/**
 * A reporter for `.ci/run`. It appends the outcome of each test and the CPU time and duration of each file to
 * the file PATINA_TEST_REPORT. It does so as each file ends, so that a run that is cut short leaves a report.
 */
import { appendFileSync } from "node:fs";
import type { Reporter, TestModule } from "vitest/node";
import { CpuMeter } from "./cpu/meter.ts";
import { allPids, timesOf } from "./cpu/process-times.ts";
import { costLine } from "./cpu/record.ts";

const report = process.env["PATINA_TEST_REPORT"];
/** A sample takes about a millisecond. */
const sampleEveryMs = 250;

/** Often only the end of a run's output is kept, so the reason stands beside the title. */
function reasonOf([error]: readonly { message: string }[]): string {
  const { message = "" } = error ?? {};
  return message.length <= 800 ? message : `${message.slice(0, 400)} ... ${message.slice(-400)}`;
}

function linesOf(module: TestModule): string[] {
  const file = module.relativeModuleId;
  const lines = [...module.children.allTests()].map((test) => {
    const result = test.result();
    const name = `${file} > ${test.fullName}`;
    if (result.state === "failed") return `failed ${name}\t${reasonOf(result.errors)}`;
    if (result.state !== "skipped") return `${result.state} ${name}`;
    return `skipped ${name}\t(${result.note ?? test.meta().skipReason ?? "no reason given"})`;
  });
  // A file that cannot be loaded, or whose hook throws, has no failed test.
  const isCounted = module.ok() || lines.some((line) => line.startsWith("failed"));
  return isCounted ? lines : [...lines, `failed ${file}\t${reasonOf(module.errors())}`];
}

/** Includes loading the file, which is most of the time of a short one. */
function costOf(module: TestModule, cpuSeconds: number): string {
  const { setupDuration, collectDuration, duration } = module.diagnostic();
  const wallSeconds = (setupDuration + collectDuration + duration) / 1000;
  return `took ${costLine(module.relativeModuleId, { cpuSeconds, wallSeconds })}`;
}

function append(lines: readonly string[]): void {
  if (report === undefined) return;
  appendFileSync(report, lines.map((line) => `${line.replaceAll("\n", " ")}\n`).join(""));
}

export default class Tally implements Reporter {
  readonly #ended = new Set<string>();
  readonly #meter = new CpuMeter(process.pid, timesOf);

  onInit(): void {
    if (report === undefined) return;
    setInterval(() => this.#meter.sample(allPids()), sampleEveryMs).unref();
  }

  onTestModuleEnd(module: TestModule): void {
    this.#ended.add(module.id);
    const { workerTimes } = module.meta();
    const cpuSeconds = workerTimes === undefined ? 0 : this.#meter.take(workerTimes);
    append([...linesOf(module), costOf(module, cpuSeconds)]);
  }

  onTestRunEnd(modules: readonly TestModule[], errors: readonly { message: string }[]): void {
    // A file whose worker died has not ended.
    append(modules.filter(({ id }) => !this.#ended.has(id)).flatMap(linesOf));
    append(errors.map(({ message }) => `failed with an unhandled error: ${message}`));
  }
}
