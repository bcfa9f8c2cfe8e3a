/** Which run gets a reader next. */
import Database from "better-sqlite3";
import { describe, expect, test } from "vitest";
import type { Instruction } from "../../../../runtime/live/process/queries/nondeterminism.ts";
import { planOf, type QueryPlan } from "../../../../runtime/live/process/queries/query-plan.ts";
import { type Claim, RunSlots } from "../../../../runtime/live/process/scheduling/run-slots.ts";
import { Suspects } from "../../../../runtime/live/process/scheduling/slow-shapes.ts";
import { ServiceError } from "../../../../runtime/service/node-service.ts";

const ranked = (rank: number, group = String(rank)): Claim => ({
  group,
  rank: () => rank,
  givesUp: () => null,
});

describe("a run that waits for a slot", () => {
  test("gets that of a run that failed", async () => {
    const slots = new RunSlots(1);
    let began = false;
    const first = slots.run(() => Promise.reject(new Error("timeout")), ranked(0));
    const second = slots.run(() => Promise.resolve((began = true)), ranked(0));
    expect(began).toBe(false);
    await expect(first).rejects.toThrow("timeout");
    expect(await second).toBe(true);
  });

  test("LQ08: goes by rank: the oldest of those expected to finish, then the newest of the others", async () => {
    const slots = new RunSlots(1);
    const order: string[] = [];
    const names = ["9 running", "1 old", "2 deep", "0 old", "1 new", "0 new"];
    await Promise.all(
      names.map((name) => slots.run(async () => order.push(name), ranked(Number(name[0])))),
    );
    expect(order).toEqual(["9 running", "0 old", "0 new", "1 new", "1 old", "2 deep"]);
  });

  test("LQ08: takes turns with other groups", async () => {
    const slots = new RunSlots(1);
    const order: string[] = [];
    const names = ["a0", "a1", "a2", "a3", "b1", "b2"];
    await Promise.all(
      names.map((name) => slots.run(async () => order.push(name), ranked(0, name[0]))),
    );
    expect(order).toEqual(["a0", "a1", "b1", "a2", "b2", "a3"]);
  });

  test("LQ08: is not starved by a crowd of a slightly lower rank", async () => {
    const slots = new RunSlots(1);
    const order: number[] = [];
    const ranks = [...Array.from({ length: 200 }, () => 1), 3];
    await Promise.all(ranks.map((rank) => slots.run(async () => order.push(rank), ranked(rank))));
    expect(order.indexOf(3)).toBe(33);
  });

  test.each([true, false])(
    "LQ08: may give up, and takes no slot then (asked: %s)",
    async (isAsked) => {
      const slots = new RunSlots(1);
      const running = Promise.withResolvers<void>();
      const first = slots.run(() => running.promise, ranked(0));
      const givesUp = () => new ServiceError("overloaded", "gone");
      const second = slots.run(() => Promise.resolve("ran"), { ...ranked(1), givesUp });
      if (isAsked) slots.dropGivenUp();
      else running.resolve();
      await expect(second).rejects.toThrow("gone");
      running.resolve();
      await first;
      expect(slots.hasFree).toBe(true);
    },
  );
});

describe("the plan of a query", () => {
  const db = new Database(":memory:");
  db.exec(
    "CREATE TABLE a (id INTEGER PRIMARY KEY, n); CREATE TABLE b (n, v); CREATE INDEX b_n ON b (n)",
  );
  const plan = (sql: string, tables = ["a", "b"]): QueryPlan =>
    planOf(db.prepare(`EXPLAIN ${sql}`).all() as Instruction[], tables, false);
  const scan = "SELECT sum(n) FROM a";
  const cross = "SELECT count(*) FROM a CROSS JOIN b WHERE v > a.n";
  const deeper = "SELECT count(*) FROM a, b, b c WHERE b.v + c.v > a.n";

  test.each([
    ["SELECT n FROM a WHERE id = 1", 0],
    [scan, 1],
    ["SELECT n FROM a UNION ALL SELECT v FROM b", 1],
    ["SELECT v FROM a CROSS JOIN b ON b.n = a.n", 1.5],
    [cross, 2],
    ["SELECT value FROM a, json_each(n)", 2],
    [deeper, 3],
  ])("%s has depth %d", (sql, depth) => {
    expect(plan(sql).depth).toBe(depth);
  });

  test("has a shape that depends on its tables, and not on its constants", () => {
    expect(plan(`${cross} + 1`).shape).toBe(plan(`${cross} + 2.5`).shape);
    expect(plan(scan).shape).not.toBe(plan("SELECT sum(v) FROM b").shape);
  });

  test("LQ08: makes a suspect only after two runs have turned slow together", () => {
    const suspects = new Suspects();
    const all = [plan(scan), plan(cross), plan(deeper), plan(deeper, ["c"])];
    const after = (sql: string, nowMs: number) => all.map(suspects.turnedSlow(plan(sql), nowMs));
    expect(after(cross, 0)).toEqual([false, false, false, false]);
    expect(after(cross, 100)).toEqual([false, true, false, false]);
    expect(after(deeper, 200)).toEqual([false, true, true, false]);
    expect(after(deeper, 5000)).toEqual([false, false, false, false]);
  });

  test("LQ08: ranks by depth, and last for a minute after a run of its shape was slow", () => {
    const suspects = new Suspects();
    const goesFirst = (nowMs: number) =>
      suspects.rank(plan(cross), nowMs) < suspects.rank(plan(deeper), nowMs);
    expect(goesFirst(0)).toBe(true);
    suspects.overran(plan(cross), 0);
    expect([goesFirst(1000), goesFirst(61_000)]).toEqual([false, true]);
  });
});
