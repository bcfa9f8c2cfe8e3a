import { expect, test } from "vitest";
import type { Operation } from "../../../../sim/history/operation.ts";
import { set } from "../../../../sim/workloads/set.ts";

/** Each call is an op on the value 7, its node, and its result or ? for an unknown outcome. */
test.each([
  ["add 0, remove 1 true, add 0, read 0 []", "lost"],
  ["add 0, remove 1 ?, add 0, read 0 []", "ok"],
  ["add 0, add 1, remove 1 true, read 0 [7]", "ok"],
  ["add 0, remove 1 true, add 1, remove 1 true, read 0 [7]", "revived"],
  ["add 0, read 0 [7], remove 0 false, read 0 [7]", "ignored"],
  ["add 0, read 1 [7], remove 1 false, read 0 [7]", "ok"],
])("an add-wins set judges %s as %s", (story, wanted) => {
  const calls = story.split(", ").map((call, id): Operation => {
    const [op = "", node, result = "null"] = call.split(" ");
    const made = { id, client: "c", node: Number(node), op, value: 7, start: id, end: id + 0.5 };
    return result === "?"
      ? { ...made, outcome: "unknown" }
      : { ...made, outcome: "ok", result: JSON.parse(result) };
  });
  const found = set({ name: "set", addWins: true }).settled?.(calls, calls.slice(-1));
  expect(found).toMatchObject(wanted === "ok" ? { verdict: "ok" } : { kind: wanted });
});
