/** When API workers come and go. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { maxWorkers } from "../../../../../runtime/front/workers/api-workers.ts";
import { WorkerNeed } from "../../../../../runtime/front/workers/worker-need.ts";

/** Work that spreads evenly, in cores; what there is after each look. */
function follow(need: WorkerNeed, work: number, there: number, looks: number): number[] {
  const seen: number[] = [];
  for (let i = 0; i < looks; i++) {
    const part = Math.min(1, work / Math.max(1, there));
    const workers = Array.from({ length: there }, () => part);
    seen.push((there = need.poll(there === 0 ? part : 0.02, workers)));
  }
  return seen;
}

describe("the number of API workers", () => {
  test("is 0 where there are no cores to spare, and what is configured where it is", () => {
    expect([1, 2, 3, 8, 128].map((cores) => maxWorkers("auto", cores))).toEqual([0, 0, 2, 7, 32]);
    expect([maxWorkers(0, 64), maxWorkers(3, 1)]).toEqual([0, 3]);
  });

  test("stays 0 while the main thread has room, also with a short burst", () => {
    const need = new WorkerNeed(7);
    expect(new Set(follow(need, 0.5, 0, 100))).toEqual(new Set([0]));
    expect([need.poll(1, []), need.poll(0.1, []), need.poll(1, [])]).toEqual([0, 0, 0]);
  });

  test("doubles until the work is done, and is no more than the cores have room for", () => {
    const seen = follow(new WorkerNeed(31), 10, 0, 12);
    expect(seen).toEqual([0, 2, 2, 4, 4, 8, 8, 16, 16, 16, 16, 16]);
    expect(follow(new WorkerNeed(5), 12, 0, 12).at(-1)).toBe(5);
  });

  test("falls to what was enough for a minute, and to 0 when the main thread can do it", () => {
    const need = new WorkerNeed(31);
    expect(follow(need, 10, 0, 12).at(-1)).toBe(16);
    expect(follow(need, 2, 16, 130).at(-1)).toBe(4);
    expect(follow(need, 0.1, 4, 130).at(-1)).toBe(0);
  });

  test("does not come and go while connections of HTTP/2 keep the main thread busy", () => {
    const need = new WorkerNeed(7);
    const seen: number[] = [];
    for (let i = 0, there = 0; i < 400; i++) {
      there = need.poll(
        0.9,
        Array.from({ length: there }, () => 0.01),
      );
      seen.push(there);
    }
    expect(new Set(seen.slice(100))).toEqual(new Set([1]));
  });

  test("settles under any steady work, between enough and twice what is needed", () => {
    fc.assert(
      fc.property(fc.double({ min: 0, max: 20, noNaN: true }), fc.nat(31), (work, there) => {
        const seen = follow(new WorkerNeed(31), work, there, 400).slice(-150);
        expect(new Set(seen).size).toBe(1);
        const [count = 0] = seen;
        if (count > 0) expect(work / count).toBeLessThan(0.7);
        if (count > 2) expect(count).toBeLessThanOrEqual(Math.ceil(work / 0.35) + 1);
      }),
    );
  });
});
