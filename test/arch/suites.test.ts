import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { exceptions, suiteOf } from "../suites.ts";

test("every exception to the suites names a test file", () => {
  const exists = (path: string): boolean =>
    existsSync(join(import.meta.dirname, "..", `${path}.test.ts`));
  expect(Object.keys(exceptions).filter((path) => !exists(path))).toEqual([]);
});

test("a new test file is in a suite, whatever its folder", () => {
  expect(suiteOf("test/integration/new/a.test.ts")).toBe("long");
  expect(suiteOf("test/new/a.test.ts")).toBe("quick");
  expect(suiteOf("test/integration/cluster/partition.test.ts")).toBe("quick");
});
