/** A scenario for the watch (the fast detector of silent hosts): first faults that must get no host reported, then real outages. */
import type { BuiltIn } from "./built-in.ts";
import { range, writes } from "./parts.ts";

/** Lets each fault begin when the one before has ended and settled. */
class Schedule {
  readonly faults: object[] = [];
  atMs = 3000;

  add(forMs: number, restMs: number, faults: (atMs: number, untilMs: number) => object[]): void {
    this.faults.push(...faults(this.atMs, this.atMs + forMs));
    this.atMs += forMs + restMs;
  }

  stop(
    node: number,
    [first, second]: readonly [string, string],
    forMs: number,
    restMs: number,
  ): void {
    this.add(forMs, restMs, (atMs, untilMs) => [
      { kind: first, atMs, node },
      { kind: second, atMs: untilMs, node },
    ]);
  }
}

const pause = ["pause", "resume"] as const;

function scheduleFor(nodes: number): Schedule {
  const schedule = new Schedule();
  const few = range(0, Math.min(nodes, 6));
  const allBut = (group: number[]) => range(0, nodes).filter((node) => !group.includes(node));
  // Longer than a suspicion takes to become a death.
  schedule.add(15_000, 15_000, (atMs, untilMs) =>
    range(0, nodes).flatMap((node) => [
      { kind: "slow", atMs, node, factor: 2000 },
      { kind: "slow", atMs: untilMs, node, factor: 1 },
    ]),
  );
  for (const node of few) schedule.stop(node, pause, 1000, 700);
  // One of these links connects node 0 to the member that watches it, or to the member that it watches.
  for (const other of few.slice(1, 4)) {
    schedule.add(3000, 500, (atMs, untilMs) => [
      { kind: "link", atMs, untilMs, from: 0, to: other, cut: true },
      { kind: "link", atMs, untilMs, from: other, to: 0, cut: true },
    ]);
  }
  schedule.add(4000, 2000, (atMs, untilMs) => [
    { kind: "slow", atMs, node: 1, factor: 200 },
    { kind: "slow", atMs: untilMs, node: 1, factor: 1 },
  ]);
  for (const deaf of [[2], [0, nodes - 1]]) {
    schedule.add(4000, 8000, (atMs, untilMs) => [
      { kind: "partition", atMs, untilMs, groups: [allBut(deaf), deaf], oneway: true },
    ]);
  }
  schedule.stop(nodes - 1, ["crash", "restart"], 8000, 4000);
  schedule.add(6000, 8000, (atMs, untilMs) => [
    { kind: "partition", atMs, untilMs, groups: [[0, 1], allBut([0, 1])] },
  ]);
  for (let i = 0; i < 9; i++) schedule.stop(2, pause, 2500, 2000);
  schedule.stop(1, ["block", "unblock"], 5000, 1000);
  return schedule;
}

export const silentHosts: BuiltIn = {
  name: "silent-hosts",
  summary: "Under 5 % loss, hosts pause, lose links, turn slow or deaf, crash and flap.",
  nodes: 8,
  minNodes: 3,
  build(nodes) {
    const { faults, atMs: durationMs } = scheduleFor(nodes);
    return {
      nodes: range(0, nodes).map((n) => ({ region: `r${Math.floor(n / 3)}` })),
      durationMs,
      start: "warm",
      network: { latencyMs: { min: 1, max: 40 }, loss: 0.05 },
      workload: [writes(durationMs, 0.2)],
      faults,
      expect: { falseSilences: 0 },
    };
  },
};
