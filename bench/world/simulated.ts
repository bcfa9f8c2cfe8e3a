/** The simulator's prediction for one phase. */
import { Fleet, reachedMs } from "../../experiments/framework/fleet.ts";
import {
  delayMs,
  largeRowBytes,
  living,
  type Measured,
  patienceMs,
  type Phase,
  type Plan,
  sides,
  writesOf,
} from "./plan.ts";

export function simulate(plan: Plan, phase: Phase, seed: string): Measured {
  const fromMs = 1000 * plan.warmUpSeconds + 2000;
  const toMs = fromMs + 1000 * plan.seconds;
  const fleet = new Fleet(scenarioOf(plan, phase, fromMs, toMs), seed);
  for (const { atMs, node } of writesOf({ ...plan, seconds: plan.warmUpSeconds }, {})) {
    fleet.runUntil(atMs);
    fleet.write(node);
  }
  fleet.runUntil(fromMs);
  const sentBytes = (): number => [...fleet.run.world.traffic.bytes].reduce((a, b) => a + b);
  const [uncounted, bytesBefore] = [fleet.writes.length, sentBytes()];
  if (phase.largeRows !== undefined) {
    const rows = Array.from({ length: phase.largeRows }, (_, i) => ({
      k: `large${i}`,
      v: `${i}`.padEnd(largeRowBytes),
    }));
    fleet.nodes.at(-1)?.submit({ type: "ops", ops: rows.map((row) => ["insert", "kv", row]) });
  }
  for (const { atMs, node } of writesOf(plan, phase)) {
    fleet.runUntil(fromMs + atMs);
    fleet.write(node, undefined, phase.rowBytes);
  }
  const others = living(plan, phase).length - 1;
  const isOnItsWay = (): boolean => fleet.writes.some((write) => reachedMs(write, others) === null);
  for (let ms = toMs; ms < toMs + patienceMs && (ms === toMs || isOnItsWay()); ms += 100)
    fleet.runUntil(ms + 100);
  const writes = fleet.writes.slice(uncounted);
  const ms = writes.map((write) => {
    const cutMs = phase.isCut === true ? toMs - write.committedUs / 1000 : 0;
    return (reachedMs(write, others) ?? Infinity) - cutMs;
  });
  const large = writes.findIndex(
    ({ bytes }) => bytes >= (phase.largeRows ?? Infinity) * largeRowBytes,
  );
  return {
    ms: ms.filter((_, i) => i !== large),
    largeMs: ms[large],
    bytes: sentBytes() - bytesBefore,
  };
}

function scenarioOf(plan: Plan, phase: Phase, atMs: number, untilMs: number): object {
  const { regions, bytesPerSec } = plan;
  const { loss, isCut = false, killed = [] } = phase;
  const nodes = [...regions.keys()];
  const farLinks = nodes.flatMap((from) =>
    nodes.filter((to) => regions[to] !== regions[from]).map((to) => ({ from, to })),
  );
  return {
    nodes: regions.map((region, i) => ({ name: `n${i}`, region })),
    start: "warm",
    signed: true,
    durationMs: untilMs + patienceMs,
    network: {
      connections: "quic",
      latencyMatrix: nodes.map((from) => nodes.map((to) => delayMs(plan, from, to))),
      latencyMs: { min: 0.1, max: 1 },
      bandwidthBytesPerSec: bytesPerSec,
    },
    faults: [
      ...(loss === undefined
        ? []
        : farLinks.map((link) => ({ kind: "link", atMs, loss, ...link }))),
      ...(isCut ? [{ kind: "partition", atMs, untilMs, groups: sides(plan) }] : []),
      ...killed.map((node) => ({ kind: "crash", atMs, node })),
    ],
  };
}
