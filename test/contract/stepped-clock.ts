/**
 * Virtual time for tests of real sockets, which cannot skip ahead. The clock advances by at most a millisecond in a turn
 * of the event loop, and no faster than real time. So it stands still while the machine runs other programs, and no
 * timeout passes before the packets that were sent have been read.
 */
import { syncBuiltinESMExports } from "node:module";
import { beforeAll, vi } from "vitest";

/** Code tells by its readings which of two events came first, so each reading is this much later than the last. */
const readingMs = 1e-6;

/**
 * Puts the timers and `performance.now()` on that clock, for a file or a `describe` block. The file gets a process of
 * its own (`vitest.config.ts`), because modules keep timers from one test to the next.
 */
export function useSteppedClock(): void {
  beforeAll(() => {
    const beganMs = Math.ceil(performance.now());
    vi.useFakeTimers({
      toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval"],
      now: beganMs,
      shouldAdvanceTime: true,
      advanceTimeDelta: 1,
    });
    // Vitest would replace the global `performance`, but not the one that is imported from Node.js.
    let lastMs = beganMs;
    performance.now = () =>
      (lastMs = Math.max(Number(vi.getMockedSystemTime()), lastMs + readingMs));
    syncBuiltinESMExports();
    return () => {
      Reflect.deleteProperty(performance, "now");
      vi.useRealTimers();
      syncBuiltinESMExports();
    };
  });
}
