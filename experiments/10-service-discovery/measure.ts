/** A world-wide fleet with one instance a node, and when each node's answer changes. */
import { assert } from "../../core/base/assert.ts";
import { quantile, rounded } from "../../runtime/lab/plot/statistics.ts";
import { range } from "../../sim/built-in/parts.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { regionNames } from "../../sim/network/regions.ts";
import { Fleet, reachedMs } from "../framework/fleet.ts";
import { type Outcome, Outages } from "../framework/outages.ts";

export type Cell = Readonly<{ nodes: number; profile: "lan" | "wan"; loss: number; seed: string }>;

export const events = {
  check: "a check fails",
  death: "a host dies",
  cut: "a cut begins",
  heal: "a cut of 6 s heals",
  lateHeal: "a cut of 60 s heals",
} as const;
export type Event = keyof typeof events;

/** The ms until half of the nodes, and all, answer rightly; and how often a node dropped a host that it could reach. */
export type Row = Readonly<Record<`${Event}${"Half" | "All" | "Missing"}` | "otherWrites", number>>;

const failures = 10;
const deaths = 5;

export function measure({ nodes, profile, loss, seed }: Cell): Row {
  const fleet = new Fleet(
    {
      nodes: range(0, nodes).map((n) => ({ region: regionNames[n % regionNames.length] })),
      durationMs: 3_600_000,
      network: { latencyMs: { geo: "world" }, loss },
      profile,
      start: "warm",
    },
    seed,
  );
  const rng = createRng(seed).fork("victims");
  const living = range(0, nodes);
  const small = living.filter((n) => n % regionNames.length < regionNames.length / 4);
  const outages = new Outages(fleet);
  const check = typical(range(0, failures).map(() => failCheck(fleet, outages, rng.below(nodes))));
  const death = typical(
    range(0, deaths).map(() => outages.crash(living.splice(rng.below(living.length), 1), 4000)),
  );
  const shortCut = outages.cut(small, 6000);
  const heal = outages.heal(20_000);
  const cut = typical([shortCut, outages.cut(small, 60_000)]);
  const lateHeal = outages.heal(20_000);
  fleet.run.abandon();
  const columns = Object.entries({ check, death, cut, heal, lateHeal }).flatMap(
    ([event, outcome]) => {
      assert(Number.isFinite(outcome.allMs), "the answers settle");
      return [
        [`${event}Half`, outcome.halfMs],
        [`${event}All`, outcome.allMs],
        [`${event}Missing`, outcome.wronglyMissing],
      ];
    },
  );
  return { ...Object.fromEntries(columns), otherWrites: fleet.writes.length - failures } as Row;
}

/** A check's result is one small write. */
function failCheck(fleet: Fleet, outages: Outages, node: number): Outcome {
  fleet.write(node);
  const { wronglyMissing } = outages.observe(2000);
  const write = fleet.writes.at(-1);
  assert(write !== undefined, "the write is committed");
  const others = fleet.nodes.length - 1;
  const untilMs = (count: number): number => reachedMs(write, count) ?? Infinity;
  return { halfMs: untilMs(others >> 1), allMs: untilMs(others), wronglyMissing };
}

/** The median times, and all mistakes. */
function typical(outcomes: readonly Outcome[]): Outcome {
  const median = (key: "halfMs" | "allMs"): number =>
    rounded(quantile(Float64Array.from(outcomes, (one) => one[key]).sort(), 0.5), 1);
  const wronglyMissing = outcomes.reduce((sum, one) => sum + one.wronglyMissing, 0);
  return { halfMs: median("halfMs"), allMs: median("allMs"), wronglyMissing };
}
