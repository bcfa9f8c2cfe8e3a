import { expect, test } from "vitest";
import { address } from "../../../../../../core/base/ids.ts";
import { OldNodes } from "../../../../../../runtime/engine/replication/thread/peers/old-nodes.ts";

const at = address("10.0.0.3:8787");

test("SW44: an old node is refused until another process has its address, and listed while it dials", () => {
  const nodes = new OldNodes();
  expect(nodes.refusal(0, at, "first", true)).toBeNull();
  const reason = nodes.refuse(0, at, "first", "db-3");
  expect([nodes.list(1), nodes.list(400_000)]).toEqual([[`node db-3 at ${at}`], []]);
  expect(nodes.refusal(400_000, at, "first", true)).toBe(reason);
  expect(nodes.list(400_001)).toHaveLength(1);
  expect([nodes.refusal(400_002, at, "second", true), nodes.list(400_002)]).toEqual([null, []]);
});

test("SW44: a node without a greeting is refused at once", () => {
  expect(new OldNodes().refusal(0, at, "first", false)).toContain(`the node at ${at} runs release`);
});
