/** The page's worker follows a live trace through broken connections. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { followLive } from "../../../../visualizer/worker/live.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

const header = JSON.stringify({
  trace: 1,
  source: "live",
  options: {},
  nodes: [{ n: 0, name: "east", region: "", actor: "east" }],
  schema: [],
});
const events = Array.from({ length: 30 }, (_, t) => `\n${JSON.stringify({ t, k: "pause", n: 0 })}`);

test("a connection that brought something is tried again soon, also once old events are forgotten", async () => {
  const times: number[] = [];
  vi.stubGlobal("fetch", () => {
    times.push(Date.now());
    return Promise.resolve(new Response(`${header}${events.join("")}\n`));
  });
  void followLive({ urls: ["http://node/v1/trace"], token: null, maxEvents: 40 }, () => {});
  for (let i = 0; i < 400; i++) await vi.advanceTimersByTimeAsync(50);
  const pauses = times.slice(1).map((time, i) => time - (times[i] as number));
  expect(pauses.length).toBeGreaterThan(10);
  expect(Math.max(...pauses)).toBeLessThan(1000);
});
