/** Requests are counted as prom-client would count them. */
import { AggregatorRegistry, Counter, Histogram, Registry } from "prom-client";
import { expect, test } from "vitest";
import { RequestCounts } from "../../../../../runtime/engine/observe/request-counts.ts";

const buckets = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1, 5, 30];

test("counts and durations read as those of prom-client, as text and as what processes add up", async () => {
  const [ours, theirs] = [new Registry(), new Registry()];
  const counts = new RequestCounts(ours);
  const registers = [theirs];
  const answered = new Counter({
    name: "patina_http_requests_total",
    help: "Requests answered.",
    labelNames: ["endpoint", "status"],
    registers,
  });
  const durations = new Histogram({
    name: "patina_http_request_duration_seconds",
    help: "Time from the end of the request to the end of the response.",
    labelNames: ["endpoint"],
    buckets,
    registers,
  });
  // On each bound, below the first and above the last.
  const seconds = [0, ...buckets, 31, 0.003, 0.003];
  for (const endpoint of ["/v1/queries", "unknown"]) {
    for (const [i, taken] of seconds.entries()) {
      const status = i % 3 === 0 ? 404 : 200;
      counts.add(endpoint, status, taken);
      answered.inc({ endpoint, status: String(status) });
      durations.observe({ endpoint }, taken);
    }
  }
  expect(await ours.metrics()).toBe(await theirs.metrics());
  const twice = async (registry: Registry): Promise<string> => {
    const counted = await registry.getMetricsAsJSON();
    return await AggregatorRegistry.aggregate([counted, counted]).metrics();
  };
  expect(await twice(ours)).toBe(await twice(theirs));
});
