import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { recordedCosts } from "../cpu/record.ts";
import { exceptions, suiteOf } from "../suites.ts";

test("the list of exceptions names files that exist", () => {
  const exists = (path: string): boolean =>
    existsSync(join(import.meta.dirname, "../..", `${path}.test.ts`));
  const listed = Object.keys(exceptions).map((path) => `test/${path}`);
  expect(listed.filter((path) => !exists(path))).toEqual([]);
});

test("a new test file is in a suite, whatever its folder", () => {
  expect(suiteOf("test/integration/new/a.test.ts")).toBe("long");
  expect(suiteOf("test/new/a.test.ts")).toBe("quick");
  expect(suiteOf("test/integration/cluster/partition.test.ts")).toBe("quick");
});

test.each([
  [0.8, 10, "quick"],
  [0.9, 3, "long"],
  [0.1, 10.1, "long"],
])("a unit test that takes %d s of CPU in %d s is %s", (cpuSeconds, wallSeconds, suite) => {
  const file = "test/unit/a.test.ts";
  expect(suiteOf(file, new Map([[file, { cpuSeconds, wallSeconds }]]))).toBe(suite);
});

test("the quick suite is recorded to take at most two minutes of CPU time", () => {
  const quick = [...recordedCosts()].filter(([file]) => suiteOf(file) === "quick");
  const seconds = quick.reduce((sum, [, { cpuSeconds }]) => sum + cpuSeconds, 0);
  expect(seconds, "lower the limit for a file in test/suites.ts").toBeLessThanOrEqual(120);
});
