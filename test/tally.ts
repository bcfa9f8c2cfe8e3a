/** A reporter for `.ci/run`: appends each test's outcome and name to the file PATINA_TEST_REPORT. */
import { appendFileSync } from "node:fs";
import type { Reporter, TestModule } from "vitest/node";

function linesOf(module: TestModule): string[] {
  const file = module.relativeModuleId;
  const lines = [...module.children.allTests()].map((test) => {
    const result = test.result();
    const name = `${file} > ${test.fullName}`;
    if (result.state !== "skipped") return `${result.state} ${name}`;
    return `skipped ${name}\t(${result.note ?? test.meta().skipReason ?? "no reason given"})`;
  });
  // A file that cannot be loaded, or whose hook throws, has no failed test.
  const isCounted = module.ok() || lines.some((line) => line.startsWith("failed"));
  return isCounted ? lines : [...lines, `failed ${file}`];
}

export default class Tally implements Reporter {
  onTestRunEnd(modules: readonly TestModule[], errors: readonly { message: string }[]): void {
    const path = process.env["PATINA_TEST_REPORT"];
    if (path === undefined) return;
    const unhandled = errors.map(({ message }) => `failed with an unhandled error: ${message}`);
    const lines = [...modules.flatMap(linesOf), ...unhandled];
    appendFileSync(path, lines.map((line) => `${line.replaceAll("\n", " ")}\n`).join(""));
  }
}
