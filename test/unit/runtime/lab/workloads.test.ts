/** A seed may draw any of the built-in application's workloads together. */
import { expect, test } from "vitest";
import { tablesOfApplication } from "../../../../runtime/lab/whole/workloads/application.ts";
import { tablesOf } from "../../../../sim/scenario/parse-schemas.ts";
import { workloadNames } from "../../../../sim/scenario/workloads.ts";

test("no two workloads have a table of the same name", () => {
  const names = tablesOf(tablesOfApplication({ workloads: workloadNames })).map(({ name }) => name);
  expect(names.length).toBeGreaterThan(workloadNames.length);
  expect(new Set(names).size).toBe(names.length);
});
