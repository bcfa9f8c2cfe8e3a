/** A world-wide fleet with one instance a node, and when each node's answer changes. */
import { assert } from "../../core/base/assert.ts";
import type { Address } from "../../core/base/ids.ts";
import { presenceOf } from "../../core/catalog/view.ts";
import type { Op } from "../../core/node/store.ts";
import type { SimNode } from "../../sim/host/node.ts";
import { regionNames } from "../../sim/network/regions.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { Fleet } from "../framework/fleet.ts";
import { quantile, rounded } from "../../runtime/lab/plot/statistics.ts";

export type Cell = Readonly<{ nodes: number; profile: "lan" | "wan"; seed: string }>;

/** Times are in ms, until half of the nodes and all of them answer rightly. */
export type Row = Readonly<{
  checkHalf: number;
  checkAll: number;
  deathHalf: number;
  deathAll: number;
  cutHalf: number;
  cutAll: number;
  healHalf: number;
  healAll: number;
  /** Instances that each side answers with at the end of the cut: the fewest of any node, and how many it should. */
  largeAnswers: number;
  largeHealthy: number;
  smallAnswers: number;
  smallHealthy: number;
  /** The most healthy instances of its own side that a node left out at any look during the cut. */
  mostLeftOut: number;
  /** Transactions besides the checks'. */
  otherWrites: number;
}>;

const schema = ["CREATE TABLE nodes (name TEXT NOT NULL PRIMARY KEY, member TEXT, status TEXT)"];
const failures = 10;
const deaths = 3;
/** How many nodes of each side are asked during and after the cut, and how often at first. */
const asked = 20;
const lookMs = 500;
const patienceMs = 900_000;

export function measure({ nodes, profile, seed }: Cell): Row {
  const fleet = new Fleet(
    {
      nodes: Array.from({ length: nodes }, (_, i) => ({
        region: regionNames[i % regionNames.length],
      })),
      durationMs: 3_600_000,
      schema,
      network: { latencyMs: { geo: "world" }, loss: 0.01 },
      profile,
      start: "warm",
    },
    seed,
  );
  const rng = createRng(seed).fork("victims");
  const healthy = new Set(fleet.nodes);
  const victim = (among: readonly SimNode[] = [...healthy]): SimNode => {
    const node = among[rng.below(among.length)] as SimNode;
    healthy.delete(node);
    return node;
  };
  register(fleet);
  const before = fleet.writes.length;
  const checks = Array.from({ length: failures }, () => timeFailure(fleet, victim()));
  const dead = timeDeaths(
    fleet,
    Array.from({ length: deaths }, () => victim()),
  );

  const live = fleet.nodes.filter((node) => node.live);
  const isSmall = ({ n }: SimNode): boolean => n % regionNames.length < regionNames.length / 4;
  const sides = [live.filter((node) => !isSmall(node)), live.filter(isSmall)];
  const groups = sides.map((side) => side.map(({ n }) => n));
  const { faults } = fleet.run;
  faults.carryOut({ kind: "partition", atMs: fleet.nowMs, groups, oneway: false, untilMs: null });
  const healthyOf = (side: readonly SimNode[]) => side.filter((node) => healthy.has(node));
  for (const side of sides) failCheck(victim(healthyOf(side)));
  const cut = timeAnswers(
    fleet,
    sides.map((side) => [side, healthyOf(side)]),
  );
  const [large = [], small = []] = sides;
  const fewest = (side: readonly SimNode[]) =>
    Math.min(...sample(side).map((node) => answerOf(node).size));
  const [largeAnswers, smallAnswers] = [fewest(large), fewest(small)];
  faults.carryOut({ kind: "heal", atMs: fleet.nowMs });
  const heal = timeAnswers(
    fleet,
    sides.map((side) => [side, [...healthy]]),
  );
  fleet.run.abandon();

  const typical = (runs: readonly number[][], share: number): number =>
    at(
      runs.map((times) => at(times, share)),
      0.5,
    );
  return {
    checkHalf: typical(checks, 0.5),
    checkAll: typical(checks, 1),
    deathHalf: typical(dead, 0.5),
    deathAll: typical(dead, 1),
    cutHalf: at(cut.times, 0.5),
    cutAll: at(cut.times, 1),
    healHalf: at(heal.times, 0.5),
    healAll: at(heal.times, 1),
    largeAnswers,
    largeHealthy: healthyOf(large).length,
    smallAnswers,
    smallHealthy: healthyOf(small).length,
    mostLeftOut: cut.mostLeftOut,
    otherWrites: fleet.writes.length - before - failures - sides.length,
  };
}

/** Enters every node with a passing instance. The broadcast tree takes its shape from these writes. */
function register(fleet: Fleet): void {
  const rows = fleet.nodes.map(
    ({ name, address }): Op => ["insert", "nodes", { name, member: address, status: "passing" }],
  );
  for (let from = 0; from < rows.length; from += 20) {
    fleet.runUntil(fleet.nowMs + 200);
    fleet.nodes[0]?.submit({ type: "ops", ops: rows.slice(from, from + 20) });
  }
  fleet.runUntil(fleet.nowMs + 5000);
}

/** The names of the nodes whose instance this node would answer with. */
function answerOf({ store, replica }: SimNode): Set<string> {
  const names = new Set<string>();
  for (const row of store?.rows("nodes") ?? []) {
    const [name, member, status] = row as [string, Address, string];
    const presence = presenceOf(name, replica?.membership.memberOf(member));
    if (status === "passing" && presence === "up") names.add(name);
  }
  return names;
}

function failCheck(node: SimNode): void {
  node.submit({
    type: "ops",
    ops: [["update", "nodes", { name: node.name }, { status: "critical" }]],
  });
}

function timeFailure(fleet: Fleet, node: SimNode): number[] {
  const index = fleet.writes.length;
  failCheck(node);
  runUntil(fleet, () => fleet.writes[index]?.appliedUs.length === fleet.nodes.length - 1);
  const { committedUs = 0, appliedUs = [] } = fleet.writes[index] ?? {};
  return appliedUs.map((us) => (us - committedUs) / 1000);
}

/** Kills the nodes at once. @returns for each, when the others had it as down */
function timeDeaths(fleet: Fleet, victims: readonly SimNode[]): number[][] {
  const { world, faults } = fleet.run;
  const { checks } = world;
  const fromMs = fleet.nowMs;
  const seen = new Map(victims.map(({ address }) => [address, new Map<SimNode, number>()]));
  world.checks = [
    ...checks,
    {
      noticed(node, notice) {
        if (notice.type === "member" && notice.state === "down")
          seen.get(notice.about)?.set(node, fleet.nowMs - fromMs);
      },
    },
  ];
  for (const { n } of victims)
    faults.carryOut({ kind: "crash", atMs: fromMs, node: n, disk: "kept" });
  const others = fleet.nodes.length - victims.length;
  runUntil(fleet, () => [...seen.values()].every(({ size }) => size === others));
  world.checks = checks;
  return [...seen.values()].map((times) => [...times.values()]);
}

/** Runs until the asked nodes of each side answer with exactly the wanted instances. @returns since when each has */
function timeAnswers(fleet: Fleet, sides: readonly (readonly [SimNode[], wanted: SimNode[]])[]) {
  const fromMs = fleet.nowMs;
  const rightSince = new Map<SimNode, number>();
  let mostLeftOut = 0;
  runUntil(fleet, () => {
    let isRight = true;
    for (const [side, wanted] of sides) {
      for (const node of sample(side)) {
        const answer = answerOf(node);
        const leftOut = wanted.filter(({ name }) => !answer.has(name)).length;
        mostLeftOut = Math.max(mostLeftOut, leftOut);
        if (leftOut > 0 || answer.size > wanted.length) {
          rightSince.delete(node);
          isRight = false;
        } else if (!rightSince.has(node)) rightSince.set(node, fleet.nowMs - fromMs);
      }
    }
    return isRight;
  });
  return { times: [...rightSince.values()], mostLeftOut };
}

function runUntil(fleet: Fleet, isDone: () => boolean): void {
  const fromMs = fleet.nowMs;
  do {
    assert(fleet.nowMs - fromMs < patienceMs, "the answers settle");
    fleet.runUntil(fleet.nowMs + Math.max(lookMs, Math.floor((fleet.nowMs - fromMs) / 20)));
  } while (!isDone());
}

function sample(side: readonly SimNode[]): SimNode[] {
  // Odd, so that the sample does not fall into few regions.
  const step = Math.floor(side.length / asked) | 1;
  return side.filter((_, i) => i % step === 0);
}

function at(values: readonly number[], share: number): number {
  return rounded(quantile(Float64Array.from(values).sort(), share), 1);
}
