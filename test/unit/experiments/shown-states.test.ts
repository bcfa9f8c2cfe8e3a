import { expect, test } from "vitest";
import { skipsWrite } from "../../../experiments/05-partition-and-heal/shown-states.ts";

const writes = [
  { node: 0, key: "a" },
  { node: 0, key: "a" },
  { node: 0, key: "b" },
  { node: 1, key: "a" },
];

test.each([
  ["no row", {}, false],
  ["the first writes of a node", { a: 1 }, false],
  ["another node's write alone", { a: 3 }, false],
  ["a write, and what overwrote the earlier ones", { a: 3, b: 2 }, false],
  ["a write without an earlier row", { b: 2 }, true],
  ["a write beside an outdated value", { a: 0, b: 2 }, true],
])("OR01: experiment 05 judges a state with %s", (_, rows, skips) => {
  expect(skipsWrite(writes, new Map(Object.entries<number>(rows)))).toBe(skips);
});
