/** Long random histories, dense in conflicts. Their counts say nothing about how often anything happens in the field. */
import seedrandom from "seedrandom";
import {
  type Cluster,
  newCluster,
  nodeOf,
  type Scope,
  type Setup,
  type Step,
  take,
} from "./cluster.ts";
import { lackedBy } from "./exchange.ts";
import type { History } from "./histories.ts";
import { generationsOf } from "./slots.ts";
import { richKey, type Verb } from "./statements.ts";

export interface Family {
  readonly setup: Setup;
  readonly verbs: readonly Verb[];
  readonly scopes: readonly Scope[];
  /** Kinds of step besides the usual ones. */
  readonly extras: readonly Step["type"][];
}

/** How often each usual kind of step is drawn. */
const weights: Partial<Record<Step["type"], number>> = {
  write: 7,
  pull: 4,
  take: 4,
  round: 3,
  rejoin: 2,
  fetch: 2,
  install: 2,
  forget: 2,
  sweep: 1,
  shrink: 1,
  strip: 1,
};

class Dice {
  readonly #random: () => number;

  constructor(seed: number) {
    this.#random = seedrandom.alea(String(seed));
  }

  below(limit: number): number {
    return Math.floor(this.#random() * limit);
  }

  oneOf<T>(list: readonly T[]): T {
    return list[this.below(list.length)] as T;
  }
}

interface Drawing {
  readonly family: Family;
  readonly dice: Dice;
  /** The state so far. Blind steps would mostly do nothing, once the nodes are in different eras. */
  readonly cluster: Cluster;
  readonly usedKeys: readonly string[];
}

function drawWrite({ family, dice, cluster, usedKeys }: Drawing, at: string, clock: number): Step {
  const scope = dice.oneOf(family.scopes);
  const { slots } = nodeOf(cluster, at)[scope];
  const statements = [...new Set([dice.oneOf(usedKeys), dice.oneOf(usedKeys)])].map((key) => {
    const verb = generationsOf(slots, key).length === 0 ? "upsert" : dice.oneOf(family.verbs);
    return { verb, key, value: dice.below(100) };
  });
  const needsSchema = family.setup.lackingSchema !== undefined && dice.below(3) === 0;
  return { type: "write", at, scope, statements, clock, needsSchema };
}

/** Members often forget at once, and in any of the three ways. */
function drawRound({ dice }: Drawing, at: string, peers: readonly string[]): Step[] {
  const others = peers.filter(() => dice.below(2) === 0);
  const afterwards = [at, ...others].flatMap((name) => {
    const types = dice.oneOf([[], ["forget"], ["forget"], ["sweep", "shrink"]] as const);
    return types.map((type): Step => ({ type, at: name }));
  });
  return [{ type: "round", at, others }, ...afterwards];
}

function drawSteps(drawing: Drawing, type: Step["type"], at: string, clock: number): Step[] {
  const { family, dice, cluster, usedKeys } = drawing;
  const others = cluster.nodes.filter(({ name }) => name !== at);
  const peers = others.filter(({ shared }) => shared.era === nodeOf(cluster, at).shared.era);
  switch (type) {
    case "write":
      return [drawWrite(drawing, at, clock)];
    case "pull":
      return peers.length === 0 ? [] : [{ type, at, from: dice.oneOf(peers).name }];
    case "take": {
      if (peers.length === 0) return [];
      const [peer, scope] = [dice.oneOf(peers), dice.oneOf(family.scopes)];
      const lacked = lackedBy(nodeOf(cluster, at)[scope], peer[scope]);
      if (lacked.length === 0) return [];
      return [{ type, at, from: peer.name, actor: dice.oneOf(lacked).actor }];
    }
    case "rejoin":
    case "fetch":
      return [{ type, at, from: dice.oneOf(others).name }];
    case "round":
      return drawRound(
        drawing,
        at,
        peers.map(({ name }) => name),
      );
    case "rekey":
      return [{ type, at, others: peers.flatMap(({ name }) => (dice.below(3) > 0 ? name : [])) }];
    case "sweep":
      return [{ type, at, key: dice.oneOf(usedKeys) }];
    default:
      return [{ type, at }];
  }
}

export function historyOf(family: Family, seed: number): History {
  const { setup } = family;
  const dice = new Dice(seed);
  const cluster = newCluster(setup, null);
  const drawing = {
    family,
    dice,
    cluster,
    usedKeys: dice.oneOf([["a"], ["a", "b"], [richKey], ["a", "b", richKey]]),
  };
  const clocks = cluster.nodes.map(({ name }) => ({ name, skew: dice.oneOf([0, 0, -1000, 1000]) }));
  // Each history has its own mix, since rare cases need much of one kind of step and little of another.
  const usual = Object.entries(weights).flatMap(([type, weight]) =>
    Array.from({ length: weight * (1 + dice.below(3)) }, () => type as Step["type"]),
  );
  const types = [...usual, ...family.extras, ...family.extras];
  const steps: Step[] = [];
  for (let left = 10 + dice.below(50); left > 0; left--) {
    const { name, skew } = dice.oneOf(clocks);
    for (const step of drawSteps(drawing, dice.oneOf(types), name, 10 * steps.length + skew)) {
      take(cluster, step);
      steps.push(step);
    }
  }
  return { setup, steps, winner: dice.below(clocks.length) };
}
