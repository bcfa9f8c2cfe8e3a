/**
 * The `swarm` nemesis's strategy `random`: independent runs, each with only some tactics, sorts of steps and actions (Groce et
 * al., "Swarm Testing", ISSTA 2012). A deep bug takes the same fault several times in a row, which an even mix of all faults
 * almost never gives. A tactic is a function that sees every step of a node, such as a send, and may answer with a fault (a
 * `Blow`). A sort is all steps of one kind and name. The odds were tuned on the bugs of `experiments/examples/zoo.ts`.
 */
import { type Rng, shuffle } from "../../core/base/rng.ts";
import { anyBlow, type Arena, type StepSort, type Tactic } from "../faults/tactic.ts";
import { pick } from "../kernel/rng.ts";
import { lateActions, type TriggerAction } from "../scenario/scenario.ts";
import { bySort, isBroadcast, isServed } from "./steps.ts";
import type { Strategy } from "./strategy.ts";

type Actions = readonly TriggerAction[];

export const random: Strategy = { tactics };

function tactics(arena: Arena): Tactic[] {
  const { rng } = arena;
  const allowed = arena.actions.filter((action) => !lateActions.includes(action));
  const maybe = (
    chance: number,
    make: (rng: Rng, actions: Actions) => Tactic,
    wanted: Actions,
    source = rng,
  ): Tactic[] => {
    const actions = wanted.filter((action) => allowed.includes(action));
    return actions.length > 0 && source.unit() < chance ? [make(source, actions)] : [];
  };
  const aimed = [
    ...maybe(0.5, chase, ["isolate", "isolate", "isolate", "mute", "split", "crash", "pause"]),
    ...maybe(0.35, amnesia, ["crash"]),
    ...maybe(0.2, afterReply, ["blackout", "blackout", "crash", "isolate"]),
    ...maybe(0.25, stragglers, ["delay", "delay", "duplicate", "drop"]),
    ...maybe(0.25, bareQuorum, ["unlink", "unlink", "split", "isolate"]),
  ];
  return [
    ...aimed,
    ...maybe([1, 0.5][aimed.length] ?? 0.2, scatter, [...allowed, "crash", "crash", "isolate"]),
    // This tactic has its own random stream, so that it changes nothing in the runs of protocols where it never strikes.
    ...maybe(0.25, betweenSyncs, ["crash"], rng.fork("between-syncs")),
  ];
}

/**
 * True about once in `paceMs` for each sort of step, so a rare step is seldom missed. The chance is capped, or the protocol would
 * never get beyond such a step.
 */
function isDue(rng: Rng, { meanGapMs }: StepSort, paceMs: number): boolean {
  return rng.unit() < Math.min(0.7, meanGapMs / paceMs);
}

/**
 * Strikes one leader after another, early in its rule, and lets the one before return. A leader is a node that sends
 * the commonest broadcast, and a new one if its previous broadcast was of another kind.
 */
function chase(rng: Rng, actions: Actions): Tactic {
  const action = pick(rng, actions);
  const [eagerness, longestMs] = [pick(rng, [0.3, 0.8, 0.8]), pick(rng, [700, 1500, 3000])];
  // Left alone, slow clocks lose elections, and the leader that outstays its lease is never seen.
  const lags = rng.below(2) === 0;
  const latest: StepSort[] = [];
  let [mostSent, victim] = [0, -1];
  return (moment) => {
    const { step, sort, inForce } = moment;
    if (!isBroadcast(moment)) return null;
    const { n } = step;
    const isNew = latest[n] !== sort;
    latest[n] = sort;
    mostSent = Math.max(mostSent, sort.count);
    if (2 * sort.count < mostSent || (n === victim && inForce > 0 && !isNew)) return null;
    if (!(isNew ? rng.unit() < eagerness : isDue(rng, sort, 200))) return null;
    victim = n;
    return { action, longestMs, latestMs: pick(rng, [0, 0, 15, 80]), heals: true, lags };
  };
}

/** Restarts a node at once after it has answered a message, so that it meets the rest of a round that it may have forgotten. */
function amnesia(rng: Rng): Tactic {
  const isChosen = bySort(() => rng.unit() < 0.7);
  const paceMs = pick(rng, [200, 600]);
  const broadcasts = new Set<StepSort>();
  return (moment) => {
    const { step, sort } = moment;
    if (isBroadcast(moment)) broadcasts.add(sort);
    if (step.on !== "send" || broadcasts.has(sort) || !isChosen(step, sort)) return null;
    return isDue(rng, sort, paceMs) ? { action: "crash", longestMs: 1 } : null;
  };
}

/**
 * Restarts a node that has just made writes of two kinds with no sync between them. Other crashes seldom hit that
 * moment, and only some power losses reorder the writes.
 */
function betweenSyncs(rng: Rng): Tactic {
  const unsynced = new Map<number, { name: string; atMs: number }>();
  return ({ step: { on, n, name }, sort, nowMs }) => {
    if (on === "sync") unsynced.delete(n);
    if (on !== "write") return null;
    const before = unsynced.get(n);
    unsynced.set(n, { name, atMs: nowMs });
    const isPair = before?.atMs === nowMs && before.name !== name;
    return isPair && isDue(rng, sort, 100) ? { action: "crash", longestMs: 1 } : null;
  };
}

/** Strikes as soon as a client has been promised something. */
function afterReply(rng: Rng, actions: Actions): Tactic {
  const blow = { action: pick(rng, actions), longestMs: pick(rng, [10, 600]) };
  return ({ step, sort }) => (isServed(step) && isDue(rng, sort, 800) ? blow : null);
}

/** Keeps messages of some kinds back, so that they arrive in a later round. */
function stragglers(rng: Rng, actions: Actions): Tactic {
  const blowAt = bySort(({ on }) =>
    on === "receive" && rng.unit() < 0.5
      ? { action: pick(rng, actions), longestMs: pick(rng, [100, 500, 1000]) }
      : null,
  );
  return ({ step, sort }) => (isDue(rng, sort, 600) ? blowAt(step, sort) : null);
}

/** Keeps one cut or another in force, because a spare copy hides most bugs. */
function bareQuorum(rng: Rng, actions: Actions): Tactic {
  const blow = { action: pick(rng, actions), longestMs: pick(rng, [1000, 3000]) };
  return ({ step: { on }, inForce }) =>
    inForce === 0 && on !== "send" && rng.below(8) === 0 ? blow : null;
}

/** Gives some sorts of steps a fault each, from a few actions. */
function scatter(rng: Rng, actions: Actions): Tactic {
  const urn = [...actions];
  shuffle(urn, rng);
  const few = urn.slice(0, pick(rng, [1, 2, 3, 6]));
  const [share, paceMs] = [pick(rng, [0.15, 0.3, 0.6]), pick(rng, [200, 600, 2000])];
  const mostInForce = pick(rng, [1, 2, 3, 5]);
  const blowAt = bySort((step) => (rng.unit() < share ? anyBlow(rng, few, step) : null));
  return ({ step, sort, inForce }) =>
    inForce < mostInForce && isDue(rng, sort, paceMs) ? blowAt(step, sort) : null;
}
