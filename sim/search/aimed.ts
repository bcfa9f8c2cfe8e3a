/**
 * The default strategy by which the `swarm` nemesis (the simulator's random fault injector) chooses faults. For each run it draws
 * a few tactics: functions that see every step of a node, such as a send or a write, and may answer with a fault (a `Blow`). Runs
 * are independent, and most leave only a bare majority working. Its tactics prefer fresh steps (those outside a node's routine),
 * so that each phase of a protocol is hit about as often, however short it is. The odds were tuned on the bugs of
 * `experiments/examples/zoo.ts` and `experiments/11-bug-search/bugs/tuning.ts`.
 */
import type { Arena, Tactic } from "../faults/tactic.ts";
import { pick } from "../kernel/rng.ts";
import type { NodeStep } from "../world/world.ts";
import { halfFinished } from "./half-finished.ts";
import { movingMajority } from "./moving-majority.ts";
import { random } from "./random.ts";
import { rivals } from "./rivals.ts";
import { bySort, isServed } from "./steps.ts";
import type { Strategy } from "./strategy.ts";

export const aimed: Strategy = {
  tactics(arena) {
    const { rng } = arena;
    const maybe = (chance: number, make: (arena: Arena) => Tactic): Tactic[] =>
      rng.unit() < chance ? [make(arena)] : [];
    // Any other fault would spoil the exact cuts of `halfFinished`, and `rivals` needs an intact network.
    const kind = rng.fork("kind").unit();
    const chain = kind < 0.15 ? halfFinished(arena) : null;
    if (chain !== null) return [chain];
    if (kind > 0.88) return [rivals(arena), ...maybe(0.4, quickRestarts)].map(crashLimit(arena));
    // The other runs bring the remaining actions, and suit protocols that have no majorities.
    const majority = rng.unit() < 0.7 ? movingMajority(arena) : null;
    return [
      ...(majority === null ? random.tactics(arena) : [majority]),
      ...maybe(0.4, quickRestarts),
      ...maybe(0.4, powerLossBeforeSync),
      ...maybe(0.2, killThenPowerLoss),
      ...maybe(0.35, heldMessages),
      ...maybe(0.6, lateMessages),
    ].map(crashLimit(arena));
  },
};

/** Far above what finds bugs: a run of the example Raft seldom has a hundred crashes. */
const crashes = { atOnce: 300, perSecond: 50 };

/**
 * Makes tactics share one allowance of crashes. A restart causes steps, at which a tactic may crash the node again a
 * millisecond later. Without a limit, such a run takes minutes.
 */
function crashLimit({ fromMs }: Arena): (tactic: Tactic) => Tactic {
  let used = 0;
  return (tactic) => (moment) => {
    const blow = tactic(moment);
    if (blow?.action !== "crash" && blow?.action !== "blackout") return blow;
    if (used >= crashes.atOnce + (crashes.perSecond * (moment.nowMs - fromMs)) / 1000) return null;
    used++;
    return blow;
  };
}

/** Late messages cause steps, which would bring more of them without end. */
const lateGapMs = 5;

/** Delivers messages of earlier rounds to a node that has just begun something, or has just restarted. */
function lateMessages({ rng, lateKinds }: Arena): Tactic {
  const [atFresh, ofAllKinds] = [pick(rng, [0.1, 0.3]), pick(rng, [0.1, 0.6])];
  const restsUntilMs = new Map<number, number>();
  return ({ step: { n, on }, nowMs, isFresh, suffered }) => {
    if (nowMs < (restsUntilMs.get(n) ?? 0)) return null;
    const isBack = suffered === "crash" && (on === "sync" || on === "receive");
    if (rng.unit() >= (isBack ? 0.5 : atFresh / (isFresh ? 1 : 15))) return null;
    const action = lateKinds("release", n).length > 0 && rng.below(2) === 0 ? "release" : "replay";
    const kinds = lateKinds(action, n);
    if (kinds.length === 0) return null;
    const isOfAll = rng.unit() < ofAllKinds;
    restsUntilMs.set(n, nowMs + lateGapMs * (isOfAll ? kinds.length : 1));
    const back = pick(rng, [0, 0, 0, 1, 1, 2, 4, 8, 32]);
    return { action, longestMs: 0, back, ...(!isOfAll && { message: pick(rng, kinds) }) };
  };
}

/** Holds one message, or for a while all of its kind, so that others overtake it. */
function heldMessages({ rng }: Arena): Tactic {
  const [chance, longestMs] = [pick(rng, [0.05, 0.05, 0.2]), pick(rng, [0, 0, 100, 1000])];
  return ({ step: { on, name }, isFresh }) => {
    const isEager = isFresh || longestMs === 0;
    if (on !== "receive" || rng.unit() >= chance / (isEager ? 1 : 10)) return null;
    return { action: "hold", message: name, longestMs };
  };
}

/** Restarts a node at once, between two of its writes or just after it has told another something. */
function quickRestarts({ rng }: Arena): Tactic {
  const atFresh = pick(rng, [0.15, 0.6]);
  const kinds = pick(rng, [["write", "sync"], ["send"], ["write", "sync", "send", "reply"]]);
  const isChosen = bySort(
    ({ on, name }) => kinds.includes(on) && name !== "refusal" && rng.below(3) === 0,
  );
  return ({ step, sort, isFresh }) =>
    isChosen(step, sort) && rng.unit() < atFresh / (isFresh ? 1 : 20)
      ? { action: "crash", longestMs: 1 }
      : null;
}

/** Cuts the power of a node that has just told another something, while it has writes that are not synced. */
function powerLossBeforeSync({ rng }: Arena): Tactic {
  const atFresh = pick(rng, [0.2, 0.5]);
  const unsynced = new Set<number>();
  return ({ step, isFresh }) => {
    if (step.on === "write") unsynced.add(step.n);
    if (step.on === "sync") unsynced.delete(step.n);
    if (!tells(step) || !unsynced.has(step.n)) return null;
    if (rng.unit() >= atFresh / (isFresh ? 1 : 3)) return null;
    unsynced.delete(step.n);
    return { action: "crash", disk: "torn", longestMs: 1 };
  };
}

/** Kills a process before it syncs a write, and cuts the power when the next process may have relied on that write. */
function killThenPowerLoss({ rng }: Arena): Tactic {
  const killed = new Set<number>();
  return ({ step, isFresh }) => {
    if (step.on === "sync") killed.delete(step.n);
    if (killed.has(step.n) && tells(step) && rng.below(2) === 0) {
      killed.delete(step.n);
      return { action: "crash", disk: "torn", longestMs: 1 };
    }
    if (step.on !== "write" || rng.unit() >= (isFresh ? 0.1 : 0.03)) return null;
    killed.add(step.n);
    return { action: "crash", disk: "kept", longestMs: 1 };
  };
}

function tells(step: NodeStep): boolean {
  return step.on === "send" || isServed(step);
}
