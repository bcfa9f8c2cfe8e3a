/** A new kind of problem needs a test. The best one causes the problem on whole nodes, as those of this folder do. */
import { expect, test } from "vitest";
import { problemKinds } from "../../../../runtime/engine/observe/problem.ts";
import { codeFiles } from "../../../arch/source-tree.ts";

test("every problem code is named by a test", () => {
  const tests = codeFiles().filter(({ path }) => path.endsWith(".test.ts"));
  // In a string or a pattern, since some codes are also common words.
  const isNamed = (code: string) =>
    tests.some(({ text }) => new RegExp(`["^]${code}[":/]`).test(text));
  expect(Object.keys(problemKinds).filter((code) => !isNamed(code))).toEqual([]);
});
