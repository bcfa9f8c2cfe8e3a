/** The watchdog tells once of what is not responding, and again when it goes on. */
import { pino } from "pino";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Watchdog } from "../../../../runtime/node/watchdog.ts";

const stuckMs = 60;

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function watched(restart: boolean): {
  readonly lines: string[];
  readonly gaveUp: string[];
  readonly alive: () => number;
  busyMs: number;
  hangs: boolean;
  stop(): void;
} {
  const lines: string[] = [];
  const gaveUp: string[] = [];
  const alive = vi.fn();
  const log = pino(
    {},
    { write: (line: string) => lines.push((JSON.parse(line) as { msg: string }).msg) },
  );
  const state = {
    lines,
    gaveUp,
    alive: () => alive.mock.calls.length,
    busyMs: 0,
    hangs: false,
    stop: () => {},
  };
  const watchdog = new Watchdog({
    stuckMs,
    restart,
    log,
    everyMs: null,
    alive,
    giveUp: (what) => gaveUp.push(what),
    pulse: () =>
      state.hangs ? new Promise(() => {}) : Promise.resolve({ storeBusyMs: state.busyMs }),
  });
  state.stop = () => watchdog.stop();
  return state;
}

test("a stuck writer process is logged once, and again when it recovers", async () => {
  const state = watched(false);
  await vi.advanceTimersByTimeAsync(2 * stuckMs);
  expect(state.alive()).toBeGreaterThan(2);
  state.busyMs = 100;
  await vi.advanceTimersByTimeAsync(2 * stuckMs);
  expect(state.lines).toEqual(["the writer process is not responding"]);
  const told = state.alive();
  await vi.advanceTimersByTimeAsync(2 * stuckMs);
  expect(state.alive()).toBeGreaterThan(told + 2);
  state.busyMs = 0;
  await vi.advanceTimersByTimeAsync(2 * stuckMs);
  expect(state.lines).toHaveLength(2);
  expect(state.lines[1]).toBe("the writer process is responding again");
  expect(state.gaveUp).toEqual([]);
  state.stop();
});

test("an unresponsive network thread stops the node if so configured", async () => {
  const state = watched(true);
  await vi.advanceTimersByTimeAsync(2 * stuckMs);
  expect(state.alive()).toBeGreaterThan(0);
  state.hangs = true;
  await vi.advanceTimersByTimeAsync(2 * stuckMs);
  expect(state.gaveUp).toEqual(["the network thread"]);
  const told = state.alive();
  await vi.advanceTimersByTimeAsync(2 * stuckMs);
  expect(state.alive()).toBe(told);
  state.stop();
});
