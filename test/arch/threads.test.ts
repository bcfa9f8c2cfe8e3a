import { expect, test } from "vitest";
import { codeFiles } from "./source-tree.ts";

test("one file starts the threads of a node", () => {
  const starters = codeFiles().filter(
    ({ path, tokens }) =>
      /^runtime\/(base|engine|front|node)\//.test(path) &&
      tokens.some(({ text }, i) => text === "Worker" && tokens[i - 1]?.text === "new"),
  );
  expect(starters.map(({ path }) => path)).toEqual(["runtime/base/process/clean-start.ts"]);
});
