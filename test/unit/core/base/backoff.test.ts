import { expect, test } from "vitest";
import { Backoff, backoffMs } from "../../../../core/base/backoff.ts";

test("a delay doubles up to its limit, and begins again after a reset", () => {
  const backoff = new Backoff(100, 500);
  expect(Array.from({ length: 5 }, () => backoff.next())).toEqual([100, 200, 400, 500, 500]);
  backoff.reset();
  expect(backoff.next()).toBe(100);
});

test("any number of failures gives a finite delay", () => {
  expect([0, 2, 5000].map((failures) => backoffMs(100, 500, failures))).toEqual([100, 400, 500]);
});
