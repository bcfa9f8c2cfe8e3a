/** The lock's timing, on a fake clock and with a scripted node. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { PatinaClient } from "../../../../runtime/client/client.ts";
import { pause } from "../../../../runtime/client/repeat.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

const session = [0, { session: "s" }] as const;
const held = (afterMs: number, token = 7) => [afterMs, { state: "held", token }] as const;

/** The node gives these answers, each after its delay, and then hangs. */
async function lockAfter(ms: number, ...answers: (readonly [afterMs: number, body: object])[]) {
  const client = new PatinaClient({
    address: "127.0.0.1:1",
    stallTimeout: 0,
    fetch: async () => {
      const [afterMs, body] = answers.shift() ?? [1e9, {}];
      if (afterMs > 0) await pause(afterMs);
      return Response.json(body);
    },
  });
  const lock = client.lock("a", { ttl: 60 });
  await vi.advanceTimersByTimeAsync(ms);
  return await lock;
}

test.each([
  ["acquisition", 60_000, []],
  ["renewal", 65_000, [held(9000)]],
])("the TTL counts from before the last %s was sent", async (_, lostAtMs, renewals) => {
  const { signal } = await lockAfter(lostAtMs - 1, session, held(5000), ...renewals);
  expect(signal.aborted).toBe(false);
  await vi.advanceTimersByTimeAsync(1);
  expect(signal.reason).toMatchObject({ code: "lock_lost" });
});

test("a program that was busy for a TTL finds the signal aborted before any timer runs", async () => {
  const lock = await lockAfter(0, session, held(0));
  vi.spyOn(performance, "now").mockReturnValue(performance.now() + 60_000);
  expect(lock.signal.aborted).toBe(true);
});

test("a grant that arrives too late is not used, and an ended session is replaced", async () => {
  const lock = await lockAfter(
    62_000,
    session,
    held(61_000),
    [0, { state: "lost" }],
    session,
    held(0, 9),
  );
  expect([lock.token, lock.signal.aborted]).toEqual([9, false]);
});

test("a lock whose token has changed is lost, since another may have held it meanwhile", async () => {
  expect((await lockAfter(10, session, held(0), held(1, 9))).signal.aborted).toBe(true);
});

test("a wait fails in time although its session cannot be released", async () => {
  const answers = [{ session: "s" }, { state: "waiting" }];
  const client = new PatinaClient({
    address: "127.0.0.1:1",
    stallTimeout: 0,
    fetch: async () => Response.json(answers.shift() ?? (await pause(1e9))),
  });
  const failed = vi.fn();
  client.lock("a", { wait: 0 }).catch(failed);
  await vi.advanceTimersByTimeAsync(1000);
  expect(failed).toHaveBeenCalledWith(expect.objectContaining({ code: "timeout" }));
});
