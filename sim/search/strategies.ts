/** Lists the built-in strategies that search for failing runs, and validates a strategy that a user supplies. */
import type { Arena, Tactic } from "../faults/tactic.ts";
import { describeError } from "../protocol/user-code.ts";
import { readNumber, readObject, ScenarioError } from "../scenario/json-reader.ts";
import { trigger } from "../scenario/parse-triggers.ts";
import { aimed } from "./aimed.ts";
import { guided } from "./guided.ts";
import { pct } from "./pct.ts";
import { random } from "./random.ts";
import type { Strategy } from "./strategy.ts";

/** The strategies that `patina sim --strategy` knows by name. */
export const strategies = { aimed, guided, random, pct } as const;

const blowKeys = "action longestMs latestMs nodes message back disk heals lags".split(" ");

/**
 * Wraps a user's strategy so that everything that its functions return is validated.
 * @throws ScenarioError
 */
export function readStrategy(given: unknown): Strategy {
  const o = readObject(given, "strategy", ["tactics", "vary", "choose"]);
  for (const key of ["tactics", "vary", "choose"]) {
    if (typeof o[key] !== "function" && (key === "tactics" || o[key] !== undefined))
      throw new ScenarioError(`strategy.${key}`, "must be a function");
  }
  const own = given as Strategy;
  return {
    tactics: (arena) => readTactics("tactics", arena, () => own.tactics(arena)),
    vary: (arena, before) => readTactics("vary", arena, () => own.vary?.(arena, before) ?? before),
    choose: (situations, rng) => attempt("choose", () => own.choose?.(situations, rng) ?? null),
  };
}

function readTactics(name: string, arena: Arena, make: () => unknown): Tactic[] {
  const tactics = attempt(name, make);
  if (!Array.isArray(tactics) || tactics.some((one) => typeof one !== "function"))
    throw new ScenarioError(`strategy.${name}`, "must return a list of functions");
  return tactics.map((tactic: Tactic) => (moment) => {
    const blow = attempt(name, () => tactic(moment)) ?? null;
    if (blow === null) return null;
    const path = "strategy's blow";
    const { longestMs, latestMs = 0, ...keys } = readObject(blow, path, blowKeys);
    if (longestMs !== Infinity) readNumber(longestMs, `${path}.longestMs`, 0, 1e9);
    readNumber(latestMs, `${path}.latestMs`, 0, 1e6);
    const nodeCount = (arena.nodes.at(-1) ?? 0) + 1;
    trigger.read({ ...keys, on: moment.step.on }, path, { durationMs: 0, nodeCount });
    return blow;
  });
}

function attempt<T>(name: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (error instanceof ScenarioError) throw error;
    throw new ScenarioError(`strategy.${name}`, describeError(error));
  }
}
