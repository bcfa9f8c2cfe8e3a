import { expect, test } from "vitest";
import type { Member } from "../../../../runtime/client/client.ts";
import { standingOf, whySilent } from "../../../../visualizer/console/cluster/silence.ts";

test("a member that has left is called stopped, as in the node's problems", () => {
  expect(standingOf({ state: "left" } as Member)).toBe("stopped");
});

test("WA10: each silent member names its judges", () => {
  const silence = { cause: "host", watcher: "a:1", witness: "z:1" };
  const members = [
    { name: "n0", addr: "a:1", state: "alive" },
    { name: "n1", addr: "b:1", state: "alive", silence },
    { name: "n2", addr: "c:1", state: "suspect", silence: { ...silence, cause: "region" } },
  ] as Member[];
  expect(members.map((member) => whySilent(member, members))).toEqual([
    null,
    "it did not answer n0, and z:1 agreed",
    "nobody in its region answered n0, and z:1 agreed",
  ]);
});
