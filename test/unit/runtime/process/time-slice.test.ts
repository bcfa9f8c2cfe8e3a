/** Writing to thousands at once leaves room for others between. */
import { expect, test } from "vitest";
import { TaskQueue } from "../../../../runtime/process/time-slice.ts";

function workFor(ms: number): void {
  const until = performance.now() + ms;
  while (performance.now() < until);
}

test("what takes long is done in many turns, in order, and nothing is lost", async () => {
  const turns = new TaskQueue();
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
      if (turns.take()) write();
      else turns.defer(write, "one");
    }
  }
  expect(done.length).toBeLessThan(300);
  await expect.poll(() => done.length).toBe(600);
  expect(done).toEqual(
    ["a", "b"].flatMap((round) => Array.from({ length: 300 }, (_, i) => `${round}${i}`)),
  );
  expect(others).toBeGreaterThan(5);
});

test("a few are written to at once", () => {
  const turns = new TaskQueue();
  expect(Array.from({ length: 10 }, () => turns.take())).toEqual(Array(10).fill(true));
});

test("LQ09: a write to one client does not wait for a crowd of another group", async () => {
  const turns = new TaskQueue();
  const done: string[] = [];
  turns.take();
  for (let i = 0; i < 500; i++) turns.defer(() => done.push("crowd"), "crowd");
  turns.defer(() => done.push("one"), "one");
  await expect.poll(() => done.length).toBe(501);
  expect(done.indexOf("one")).toBe(1);
});
