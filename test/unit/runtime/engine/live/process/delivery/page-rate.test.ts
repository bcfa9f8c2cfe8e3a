import { expect, test } from "vitest";
import { PageRate } from "../../../../../../../runtime/engine/live/process/delivery/page-rate.ts";

const mib = 2 ** 20;
const room = { allBytes: 400 * mib, oneBytes: 100 * mib };

test("LQ09: pages rest once they are past their rate", () => {
  const rate = new PageRate(room, () => false);
  rate.sent(10 * mib);
  expect(rate.restMs).toBe(0);
  rate.sent(10_000 * mib);
  expect(rate.restMs / 1000).toBeCloseTo(100, -2);
});

test("LQ09: pages rest while the main thread is behind", () => {
  expect(new PageRate(room, () => true).restMs).toBeGreaterThan(0);
});
