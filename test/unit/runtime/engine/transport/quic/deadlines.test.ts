/** Timers of QUIC connections never ring before they are due: quiche would take that for a lost packet. */
import { performance } from "node:perf_hooks";
import fc from "fast-check";
import { expect, test } from "vitest";
import { Contention } from "../../../../../../runtime/engine/transport/contention.ts";
import { Deadlines, dueMs } from "../../../../../../runtime/engine/transport/quic/deadlines.ts";

test("quiche is called only once its timeout, given in whole milliseconds, has passed", () => {
  const ms = fc.double({ min: 0, max: 1e6, noNaN: true });
  fc.assert(
    fc.property(ms, ms, (nowMs, leftMs) => {
      const due = dueMs(nowMs, Math.floor(leftMs));
      expect(due).toBeGreaterThanOrEqual(nowMs + leftMs);
      expect(due).toBeLessThanOrEqual(nowMs + leftMs + 1.001);
    }),
  );
  expect(dueMs(5, null)).toBe(Number.POSITIVE_INFINITY);
});

test("none of many connections is called early, and each is called", async () => {
  const contention = new Contention(
    () => 0,
    () => null,
  );
  const beganMs = performance.now();
  const all = Array.from({ length: 60 }, (_, i) => ({ deadlineMs: beganMs + 1 + i * 0.83 }));
  const early: number[] = [];
  const waiting = new Set(all);
  await new Promise<void>((done) => {
    const deadlines = new Deadlines(
      () => waiting,
      contention,
      (one) => {
        if (performance.now() < one.deadlineMs) early.push(one.deadlineMs - beganMs);
        waiting.delete(one);
        if (waiting.size === 0) done();
      },
    );
    for (const one of all) deadlines.note(one);
  });
  expect(early).toEqual([]);
});
