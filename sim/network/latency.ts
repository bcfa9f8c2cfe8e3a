/**
 * One-way delays of the simulated network, in microseconds. Three models: uniform, long-tailed
 * (log-normal, given by its median and 99th percentile), and geographic (round trip about 4 ms and
 * a millisecond for each 75 km of great circle, as measured between real regions).
 */
import { assert } from "../../core/base/assert.ts";
import type { Rng } from "../../core/base/rng.ts";
import { regionKilometres } from "./regions.ts";

export interface LatencyModel {
  /** One message's delay from node `from` to node `to`. */
  sampleUs(from: number, to: number, rng: Rng): number;
  /** The median delay between the two nodes. */
  typicalUs(from: number, to: number): number;
}

export type LatencySpec =
  | { readonly min: number; readonly max: number }
  | { readonly median: number; readonly p99: number }
  | { readonly geo: "world" };

/** `regionOf` maps a node's number to its region's index; only the geographic model uses it. */
export function createLatencyModel(
  spec: LatencySpec,
  regionOf: (node: number) => number,
): LatencyModel {
  if ("geo" in spec) return geographic(regionOf);
  if ("median" in spec) return longTailed(spec.median, spec.p99);
  return uniform(spec.min, spec.max);
}

/** Adds the delay between two nodes' rows of a matrix to that of `base`. */
export function withMatrix(
  base: LatencyModel,
  {
    regions = [],
    ms,
  }: { readonly regions?: readonly string[]; readonly ms: readonly (readonly number[])[] },
  regionOf: (node: number) => string,
): LatencyModel {
  const rows = new Map(regions.map((region, row) => [region, row]));
  const rowOf = (node: number): number => rows.get(regionOf(node)) ?? node % ms.length;
  const fixedUs = (from: number, to: number): number =>
    Math.round((ms[rowOf(from)]?.[rowOf(to)] as number) * 1000);
  return {
    sampleUs: (from, to, rng) => fixedUs(from, to) + base.sampleUs(from, to, rng),
    typicalUs: (from, to) => fixedUs(from, to) + base.typicalUs(from, to),
  };
}

function uniform(minMs: number, maxMs: number): LatencyModel {
  assert(minMs >= 0 && maxMs >= minMs, "latency min is at most max");
  const min = Math.round(minMs * 1000);
  const span = Math.round(maxMs * 1000) - min + 1;
  const middle = min + Math.floor(span / 2);
  return {
    sampleUs: (_from, _to, rng) => min + rng.below(span),
    typicalUs: () => middle,
  };
}

/** The 99th percentile of the standard normal distribution. */
const normalP99 = 2.326347874;
/** Longer than any run, and still a time that the kernel can schedule. */
const longestUs = 1e15;

function longTailed(medianMs: number, p99Ms: number): LatencyModel {
  assert(medianMs > 0 && p99Ms >= medianMs, "latency median is at most p99");
  const medianUs = medianMs * 1000;
  const sigma = ln(p99Ms / medianMs) / normalP99;
  return {
    sampleUs: (_from, _to, rng) =>
      Math.min(longestUs, Math.round(medianUs * exp(sigma * standardNormal(rng)))),
    typicalUs: () => Math.round(medianUs),
  };
}

/** Marsaglia's polar method. */
function standardNormal(rng: Rng): number {
  for (;;) {
    const x = 2 * rng.unit() - 1;
    const y = 2 * rng.unit() - 1;
    const s = x * x + y * y;
    if (s > 0 && s < 1) return x * Math.sqrt((-2 * ln(s)) / s);
  }
}

// The built-in logarithm and exponential differ between engines; arithmetic and square roots do not. Both functions
// work on the 1024th root, which is so close to 1 that a short series is enough.

function ln(x: number): number {
  let root = x;
  for (let i = 0; i < 10; i++) root = Math.sqrt(root);
  const y = (root - 1) / (root + 1);
  return 2048 * (y + (y * y * y) / 3);
}

function exp(x: number): number {
  const y = x / 1024;
  let power = 1 + y + (y * y) / 2 + (y * y * y) / 6;
  for (let i = 0; i < 10; i++) power *= power;
  return power;
}

const geoBaseUs = 4000;
const geoKmPerMs = 75;
/** Jitter from queues along the path: up to 0.2 ms plus a twentieth of the base delay. */
const geoJitterUs = 200;

function geographic(regionOf: (node: number) => number): LatencyModel {
  const baseUs = (from: number, to: number): number =>
    Math.round(
      (geoBaseUs + (regionKilometres(regionOf(from), regionOf(to)) * 1000) / geoKmPerMs) / 2,
    );
  return {
    sampleUs: (from, to, rng) => {
      const base = baseUs(from, to);
      return base + rng.below(geoJitterUs + Math.floor(base / 20));
    },
    typicalUs: baseUs,
  };
}
