import { expect, test } from "vitest";
import type { SchemaPlan } from "../../../../../runtime/client/wire/node-status.ts";
import { planLines } from "../../../../../runtime/client/wire/plan-lines.ts";

test("a plan shows the start and the end of a long subscription", () => {
  const subscriptions = [{ id: "s", sql: `SELECT ${"a,\n".repeat(500)}b FROM t` }];
  const plan = {
    steps: [],
    loses: [],
    effects: [],
    notes: [],
    rewrites: [],
    nodes: [],
    subscriptions,
  };
  expect(planLines(plan as unknown as SchemaPlan)[0]).toMatch(/: SELECT .{53} … .{53} FROM t$/);
});
