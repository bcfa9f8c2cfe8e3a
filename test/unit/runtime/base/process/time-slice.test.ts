/** Work that can wait leaves the event loop time for other clients. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { TaskQueue, TimeSlice } from "../../../../../runtime/base/process/time-slice.ts";

/** The clock advances only by the work that a test does. */
beforeEach(() => void vi.useFakeTimers({ toFake: ["performance"] }));
afterEach(() => void vi.useRealTimers());

const workFor = (ms: number): void => void vi.advanceTimersByTime(ms);

test("a long backlog runs over many turns, in order", async () => {
  const queue = new TaskQueue();
  const done: string[] = [];
  let others = 0;
  const other = (): void => {
    others++;
    if (done.length < 600) setImmediate(other);
  };
  setImmediate(other);
  for (const round of ["a", "b"]) {
    for (let i = 0; i < 300; i++) {
      const write = (): void => {
        workFor(0.1);
        done.push(`${round}${i}`);
      };
      if (queue.take()) write();
      else queue.defer(write, "one");
    }
  }
  expect(done.length).toBeLessThan(300);
  await expect.poll(() => done.length).toBe(600);
  expect(done).toEqual(
    ["a", "b"].flatMap((round) => Array.from({ length: 300 }, (_, i) => `${round}${i}`)),
  );
  expect(others).toBeGreaterThan(5);
});

test("the first task runs at once", () => {
  const queue = new TaskQueue();
  expect(queue.take()).toBe(true);
});

test("LQ09: a write to one client does not wait for a crowd of another group", async () => {
  const queue = new TaskQueue();
  const done: string[] = [];
  queue.take();
  for (let i = 0; i < 500; i++) queue.defer(() => done.push("crowd"), "crowd");
  queue.defer(() => done.push("one"), "one");
  await expect.poll(() => done.length).toBe(501);
  expect(done.indexOf("one")).toBe(1);
});

test("onePerTurn runs the first task at once, and one in each later turn", async () => {
  const queue = new TaskQueue({ onePerTurn: true });
  const done: number[] = [];
  for (const i of [1, 2, 3]) queue.run(() => done.push(i));
  expect(done).toEqual([1]);
  await nextTurn();
  expect(done).toEqual([1, 2]);
  queue.clear();
  await nextTurn();
  expect(done).toEqual([1, 2]);
});

test("a delay holds tasks back until the queue is woken", async () => {
  let delayMs = 3_600_000;
  const queue = new TaskQueue({ delayMs: () => delayMs });
  let isDone = false;
  queue.run(() => (isDone = true));
  await nextTurn();
  delayMs = 0;
  await nextTurn();
  expect(isDone).toBe(false);
  queue.wake();
  await nextTurn();
  expect(isDone).toBe(true);
});

test("long loops resume one per turn", async () => {
  const resumed: number[] = [];
  const loops = [1, 2, 3].map((i) => new TimeSlice().next().then(() => resumed.push(i)));
  await nextTurn();
  expect(resumed).toEqual([1]);
  await Promise.all(loops);
  expect(resumed).toEqual([1, 2, 3]);
});
