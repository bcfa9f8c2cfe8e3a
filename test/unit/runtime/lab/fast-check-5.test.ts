/** Users may have fast-check 5, in which `sample` returns a promise. */
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { TestCases } from "../../../../runtime/lab/run/test-cases.ts";

vi.mock("fast-check", async (original) => ({
  ...(await original<object>()),
  sample: () => Promise.resolve([]),
}));

test("a test finds its async transactions without fast-check's sample", () => {
  const schema = "CREATE TABLE t (id INTEGER PRIMARY KEY)";
  const casesOf = (...given: (string | (() => Promise<void>))[]) =>
    new TestCases({ schema, transactions: fc.constantFrom(...given) });
  expect(casesOf("DELETE FROM t")).toMatchObject({ hasPrograms: false, mustAwait: false });
  expect(casesOf("DELETE FROM t", async () => {})).toMatchObject({ hasPrograms: true });
});
