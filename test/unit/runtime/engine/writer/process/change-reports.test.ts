/** Which commits wake the main thread. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import {
  ChangeReports,
  quietMs,
} from "../../../../../../runtime/engine/writer/process/change-reports.ts";

const rows = [{ table: "t", keys: [[1]] }];

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function reporting() {
  const sent: unknown[] = [];
  return { sent, reports: new ChangeReports((...report) => sent.push(report)) };
}

test("LQ01: commits without listened rows share one late report, with all their versions", () => {
  const { sent, reports } = reporting();
  reports.take([], { a: 1, b: 1 }, 1);
  reports.take([], { a: 2 }, 2);
  expect(sent).toEqual([]);
  vi.advanceTimersByTime(quietMs);
  expect(sent).toEqual([[[], { a: 2, b: 1 }, 2]]);
});

test.each([[rows], [null]])(
  "LQ01: %j is reported at once and in order, and so are the commits that a re-run may wait for",
  (changes) => {
    const { sent, reports } = reporting();
    reports.take([], { a: 1 }, 1);
    reports.take(changes, { b: 1 }, 2);
    vi.advanceTimersByTime(quietMs - 1);
    reports.take([], { a: 2 }, 3);
    vi.advanceTimersByTime(1);
    reports.take([], { a: 3 }, 4);
    expect(sent).toEqual([
      [[], { a: 1 }, 1],
      [changes, { b: 1 }, 2],
      [[], { a: 2 }, 3],
    ]);
  },
);
