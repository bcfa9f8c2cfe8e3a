/**
 * Shrinks the runs of a user's own protocol by random cuts. In such runs any removal changes all later timing, and with it who
 * wins the next election, so delta debugging soon finds nothing that it can remove. But a trigger (a fault tied to a protocol
 * step) fires on whichever node takes that step, and one of many similar cuts usually still fails.
 */
import type { Rng } from "../../core/base/rng.ts";
import { pick } from "../kernel/rng.ts";
import type { Fault, Scenario } from "../scenario/scenario.ts";
import { withoutSpan } from "./timing.ts";
import { withoutNode } from "./without-node.ts";

/** A smaller scenario; null if the drawn cut does not apply. */
export function smallerVariant(scenario: Scenario, rng: Rng): Scenario | null {
  const { durationMs, faults, nodes, calls } = scenario;
  const cuts = ["start", "start", "span", "faults", "faults", "nodes", "calm", "plain"] as const;
  switch (calls !== undefined && rng.below(3) > 0 ? "calls" : pick(rng, cuts)) {
    case "start": {
      // Short runs are cheap, and the cause of a failure is seldom long before it.
      const fromMs = rng.below(Math.min(500, durationMs / 2));
      const toMs = durationMs - rng.below((durationMs - fromMs) * rng.unit());
      return withoutSpan(scenario, fromMs, toMs);
    }
    case "span": {
      const lengthMs = Math.ceil(durationMs * (0.05 + 0.5 * rng.unit() * rng.unit()));
      const fromMs = rng.below(durationMs - lengthMs);
      return withoutSpan(scenario, fromMs, fromMs + lengthMs);
    }
    case "faults":
      return faults.length === 0 ? null : { ...scenario, faults: withoutSome(faults, rng) };
    case "calls":
      return calls?.length ? { ...scenario, calls: withoutSome(calls, rng) } : null;
    case "calm":
      return pick(rng, calmerVariants(scenario)) ?? null;
    case "plain": {
      const [fault, plainer] = pick(rng, faults.flatMap(plainerTriggers)) ?? [];
      return plainer
        ? { ...scenario, faults: faults.map((one) => (one === fault ? plainer : one)) }
        : null;
    }
    case "nodes": {
      // Removing two nodes at once keeps the cluster's size odd.
      const fewer = nodes.length > 3 ? withoutNode(scenario, rng.below(nodes.length)) : null;
      return fewer !== null && nodes.length > 4
        ? withoutNode(fewer, rng.below(nodes.length - 1))
        : fewer;
    }
  }
}

/** The fault, paired with each simpler form of it. */
function plainerTriggers(fault: Fault): [Fault, Fault][] {
  if (fault.kind !== "trigger") return [];
  const { nodes, ...following } = fault;
  const forms: Fault[] = nodes === undefined ? [] : [following];
  if (fault.action === "hold" && fault.message === undefined)
    forms.push({ ...fault, action: "isolate" });
  return forms.map((form) => [fault, form]);
}

/** Variants of the scenario that each turn off one imperfection of the network or the clocks, such as loss. */
export function calmerVariants(scenario: Scenario): Scenario[] {
  const { network, clocks } = scenario;
  const calm = {
    loss: 0,
    duplicate: 0,
    corrupt: 0,
    bandwidthBytesPerSec: null,
    nodeBandwidthBytesPerSec: null,
  };
  return [
    ...Object.entries(calm)
      .filter(([key]) => network[key as keyof typeof calm])
      .map(([key, none]) => ({ ...scenario, network: { ...network, [key]: none } })),
    ...Object.entries(clocks)
      .filter(([, bound]) => bound > 0)
      .map(([key]) => ({ ...scenario, clocks: { ...clocks, [key]: 0 } })),
  ];
}

function withoutSome<T>(items: readonly T[], rng: Rng): T[] {
  const count = 1 + rng.below(items.length * rng.unit() * rng.unit());
  return items.toSpliced(rng.below(items.length - count + 1), count);
}
