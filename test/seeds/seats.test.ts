/** A few seeds of `npm run search:seats`. */
import { expect, test } from "vitest";
import { deep } from "../depth.ts";
import { sellSeats } from "../search/seats/search.ts";

const seeds = Array.from({ length: deep(90) }, (_, i) => i + 1);

test("WT09: no seat is sold twice with wait=decided, whatever the nemesis does", () => {
  const runs = seeds.map((seed) => ({ seed, ...sellSeats(seed) }));
  expect(runs.filter(({ violations }) => violations.length > 0)).toEqual([]);
  for (const status of [200, 202, 409]) {
    expect(runs.some(({ statuses }) => statuses.has(status))).toBe(true);
  }
});

test("WT09: the same search finds a seat sold twice with wait=all", () => {
  const checks = (seed: number) =>
    sellSeats(seed, { params: { wait: "all" } }).violations.map(({ check }) => check);
  expect(seeds.find((seed) => checks(seed).includes("always:sold-once"))).toBeDefined();
});
