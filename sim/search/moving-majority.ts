/** A tactic of the `swarm` nemesis: lets only a bare majority work, and replaces it by another in the middle of an exchange. */
import { shuffle } from "../../core/base/rng.ts";
import type { Arena, Moment, Tactic } from "../faults/tactic.ts";
import { pick } from "../kernel/rng.ts";
import type { TriggerAction } from "../scenario/scenario.ts";
import { bySort, isBroadcast, isServed } from "./steps.ts";

/** How the minority is kept out. Each run takes one of these lists. */
const mixes: readonly (readonly TriggerAction[])[] = [
  ["isolate"],
  ["isolate", "hold"],
  ["hold"],
  ["hold", "crash"],
  ["hold", "isolate", "crash", "pause", "mute", "deafen"],
];

/** How likely an action is to have left its node in a wrong state. Late messages come too often to follow each up. */
const harms: Partial<Record<TriggerAction, number>> = { crash: 1, release: 0.15, replay: 0.15 };

/** Returns null if there are fewer than three nodes, or none of the chosen actions is allowed. */
export function movingMajority(arena: Arena): Tactic | null {
  const { rng, nodes, actions } = arena;
  const ways = pick(rng, mixes).filter((action) => actions.includes(action));
  if (ways.length === 0 || nodes.length < 3) return null;
  const [afterHarm, inExchange] = [minorityAfterHarm(arena), minorityInExchange(arena)];
  const [longestMs, lags] = [pick(rng, [1500, 3000, 3000]), rng.below(2) === 0];
  return (moment) => {
    if (moment.outside.includes(moment.step.n)) return null;
    const minority = afterHarm(moment) ?? inExchange(moment);
    return minority && { action: pick(rng, ways), nodes: minority, longestMs, heals: true, lags };
  };
}

/** The next minority; null while the present one stays. */
type Choice = (moment: Moment) => number[] | null;

/** Cuts a node that a fault has just harmed off from the peers that could repair it, and leaves it with those that know least. */
function minorityAfterHarm({ rng, nodes }: Arena): Choice {
  const eagerness = pick(rng, [0.3, 0.3, 0.9]);
  return ({ step: { on, n, peer = n }, outside, suffered }) => {
    if (on !== "receive" || suffered === undefined) return null;
    if (rng.unit() >= eagerness * (harms[suffered] ?? 0)) return null;
    const informed = nodes.filter((one) => one !== n && one !== peer && !outside.includes(one));
    shuffle(informed, rng);
    return [peer, ...informed].slice(0, (nodes.length - 1) >> 1);
  };
}

/** Chooses a new minority soon after the majority has served a client, or else at a fresh step (one outside a node's routine). */
function minorityInExchange({ rng, nodes }: Arena): Choice {
  const [atFresh, atReply] = [pick(rng, [0.005, 0.02]), pick(rng, [0.15, 0.4, 0.7, 0.7])];
  // Some bugs need several majorities in a row to end at the same step.
  const isFocused = rng.below(3) > 0;
  const chanceAt = bySort(() => (isFocused ? 0.5 * Number(rng.unit() < 3 * atFresh) : atFresh));
  const ofLeader = pick(rng, [0.3, 0.9]);
  let leader = -1;
  return (moment) => {
    const { step, sort, isFresh, outside } = moment;
    if (isBroadcast(moment)) leader = step.n;
    let chance = outside.length === 0 ? 0.01 : 0.001;
    if (isServed(step)) chance = atReply;
    else if (isFresh) chance += chanceAt(step, sort);
    if (rng.unit() >= chance) return null;
    const inside = nodes.filter((n) => !outside.includes(n));
    const first = inside.includes(leader) && rng.unit() < ofLeader ? leader : pick(rng, inside);
    const others = nodes.filter((n) => n !== first);
    shuffle(others, rng);
    // In a cluster of even size, half of the nodes may take themselves for a majority.
    const count = rng.below(8) === 0 ? nodes.length >> 1 : (nodes.length - 1) >> 1;
    return [first, ...others].slice(0, count);
  };
}
