/** Stretches the default scenario until its faults, which usually last a few seconds, outlast a custom protocol's timeouts. */
import type { Rng } from "../../core/base/rng.ts";
import { createRng, pick } from "../kernel/rng.ts";
import type { RunResult } from "../measure/result.ts";
import {
  type Fault,
  lateActions,
  messageActions,
  type Scenario,
  type Swarm,
} from "../scenario/scenario.ts";
import { burstGapMs } from "../workloads/clients.ts";

/** Timers up to this length need no stretching, since the usual faults often outlast them. */
const reachedMs = 2000;
/** A stretched run has three episodes (see `episodes`), which together take about this many timeouts. */
const timeoutsPerRun = 6;
/** Limits the estimated steps of a stretched run, to some seconds of real time. */
const maxSteps = 1e6;
/** A scenario lasts a day at most. */
const maxTimeoutMs = 2 * 3_600_000;

/**
 * Returns a longer scenario to run after one that passed, or null for none. If that run sets still longer timers, it may be
 * stretched again.
 * @param scenario the default scenario of the run's seed
 * @param guessesMs possible timeouts that the run's timers do not reveal, because the protocol compares them with a clock
 */
export function stretched(
  scenario: Scenario,
  result: RunResult,
  guessesMs: readonly number[],
): Scenario | null {
  const { seed, stretchMs: beforeMs = 0, virtualMs } = result;
  const [plan] = scenario.faults;
  const timers = Object.values(result.timers ?? {});
  // A workload's clients slow down, but not a module's own.
  const steps =
    result.workload === undefined
      ? result.events
      : timers.reduce((sum, { fired }) => sum + fired, result.messages);
  // The longest timeout that a run can outlast `timeoutsPerRun` times within `maxSteps`, at this run's rate of steps.
  const affordableMs = Math.min(maxTimeoutMs, (maxSteps * virtualMs) / steps / timeoutsPerRun);
  const delaysMs = [...timers.map(({ longestMs }) => longestMs), ...guessesMs].filter(
    (ms) => ms > Math.max(reachedMs, 2 * beforeMs) && ms <= affordableMs,
  );
  if (!result.ok || plan?.kind !== "swarm" || delaysMs.length === 0) return null;
  const rng = createRng(seed).fork(`stretch/${beforeMs}`);
  if (rng.below(2) === 0) return null;
  const stretchMs = Math.ceil(pick(rng, delaysMs));
  const { allow = [], convergeWithinMs } = scenario.expect;
  return {
    ...scenario,
    ...episodes(plan, stretchMs, result, rng),
    stretchMs,
    expect: {
      ...scenario.expect,
      convergeWithinMs: convergeWithinMs + 3 * stretchMs,
      // Long outages fail most calls, and the seed's first run has tested something already.
      allow: [...new Set([...allow, "failed-calls", "no-faults"] as const)],
    },
  };
}

/** Plans three episodes, each a fault or a fault-free period longer than `stretchMs`. The usual random faults may follow each. */
function episodes(
  plan: Swarm,
  stretchMs: number,
  { nodes, messages, calls }: RunResult,
  rng: Rng,
): Pick<Scenario, "faults" | "durationMs"> {
  const gapMs = burstGapMs(stretchMs);
  const actions = [...plan.actions, "isolate", "isolate", "crash"] as const;
  const fitting = actions.filter(
    (action) =>
      plan.actions.includes(action) &&
      !lateActions.includes(action) &&
      ((nodes > 1 && messages > 0) || /crash|blackout|pause|clock/.test(action)),
  );
  const steps = [
    ...(calls ? (["request"] as const) : []),
    ...(messages > 0 ? (["send", "receive"] as const) : []),
  ];
  const faults: Fault[] = [];
  let atMs = 2 * gapMs;
  for (let i = 0; i < 3; i++) {
    const forMs = gapMs * Math.ceil((stretchMs * (1.3 + rng.unit() / 2)) / gapMs);
    if (fitting.length > 0 && steps.length > 0 && rng.below(5) > 0) {
      const action = pick(rng, fitting);
      const on = messageActions.includes(action) ? "receive" : pick(rng, steps);
      const [skip, disk] = [rng.below(8), pick(rng, plan.disks)];
      faults.push({
        kind: "trigger",
        atMs,
        on,
        skip,
        action,
        forMs,
        disk,
        ...(plan.spare && { spare: plan.spare }),
      });
    }
    atMs += forMs;
    if (rng.below(2) === 0) faults.push({ ...plan, atMs, toMs: atMs + 2000 });
    atMs += Math.max(3 * gapMs, 3000);
  }
  return { faults, durationMs: atMs };
}
