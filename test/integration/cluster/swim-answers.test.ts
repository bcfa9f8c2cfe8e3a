/** What clients ask of a node, and what it merges, keeps its membership from no answer. */
import { expect, onTestFinished, test } from "vitest";
import { OwnCluster } from "../../../bench/common/cluster-own.ts";
import { measureSwim } from "../../../bench/cluster/swim.ts";

/** A thread that waited for a statement would answer as late as this. */
const statementSeconds = 4;

test("pings are answered while statements run, a client is slow, and rows are merged", async () => {
  const cluster = await OwnCluster.make(3);
  onTestFinished(() => cluster.dispose());
  const phases = await measureSwim(cluster, {
    seconds: statementSeconds,
    rows: 100_000,
    perTransaction: 20_000,
  });
  expect(phases).toHaveLength(5);
  for (const { what, times } of phases) {
    expect(times.answers.length, what).toBeGreaterThan(0);
    // An answer takes about a millisecond; one that waited for the statement takes thousands of times as long.
    expect(times.answers.at(-1) ?? 0, what).toBeLessThan(statementSeconds * 1000 * 0.75);
  }
});
