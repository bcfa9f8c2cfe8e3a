/** The scenarios in the simulator. */
import { assert } from "../../core/base/assert.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { runScenario } from "../../sim/run/run.ts";
import { defineScenario } from "../../sim/scenario/parse.ts";
import { SwimLab } from "../../sim/labs/swim/lab.ts";
import { Fleet } from "../framework/fleet.ts";
import { halvesOf, link, type Measured, quietMs, timedPerSec, writeAfterMs } from "./setup.ts";

/** Loopback: a tenth of a millisecond or so, with the work of two processes. */
const latencyMs = { min: 0.05, max: 0.2 };

/**
 * A member is killed, again and again: from the kill until the last of the others declares it down,
 * in ms.
 */
export function simulatedCrashes(nodes: number, kills: number, seed: string): number[] {
  const times: number[] = [];
  for (let kill = 0; kill < kills; kill++) {
    const lab = new SwimLab({ seed: `${seed}/${kill}`, nodes, latencyMs, watch: false });
    const rng = lab.rng.fork("kill");
    const victim = kill % nodes;
    lab.start();
    const atMs = 3000 + rng.unit() * 1000;
    lab.runUntil(atMs);
    let knowing = 0;
    lab.onNotice = (_node, notice, nowMs) => {
      if (notice.type !== "member" || notice.state !== "down") return;
      if (lab.indexOf(notice.about) !== victim) return;
      if (++knowing === nodes - 1) times.push(nowMs - atMs);
    };
    lab.crash(victim);
    lab.runUntilTrue(() => knowing === nodes - 1, atMs + 60_000, 250);
  }
  return times;
}

/** Commits through the nodes in turn: from each until the last node has applied it, in ms. */
export function simulatedSpread(nodes: number, commits: number, seed: string): number[] {
  const scenario = { nodes, durationMs: 3_600_000, network: { latencyMs }, start: "warm" };
  const fleet = new Fleet(scenario, seed);
  const rng = createRng(seed).fork("gaps");
  let atMs = 2000;
  for (let i = 0; i < commits; i++) {
    fleet.runUntil(atMs);
    fleet.write(i % nodes);
    atMs += 20 + rng.unit() * 20;
  }
  fleet.runUntil(atMs + 5000);
  return fleet.writes.map(
    ({ appliedUs, committedUs }) => ((appliedUs.at(-1) ?? 0) - committedUs) / 1000,
  );
}

/** One time for each cut: from its end until the row that was written meanwhile is on all nodes, in ms. 0: no cut. */
export function simulatedCuts(
  nodes: number,
  cuts: number,
  cutMs: number,
  connections: "simple" | "quic",
  seed: string,
): number[] {
  return Array.from({ length: cuts }, (_, cut) => {
    const atMs = quietMs + createRng(`${seed}/${cut}`).below(1000);
    const healMs = atMs + cutMs;
    const faults = [
      { kind: "partition", atMs, groups: halvesOf(nodes) },
      { kind: "heal", atMs: healMs },
    ];
    const network = { latencyMs, connections };
    const scenario = {
      nodes,
      durationMs: 3_600_000,
      network,
      faults: cutMs > 0 ? faults : [],
      start: "warm",
    };
    const fleet = new Fleet(scenario, `${seed}/${cut}`);
    fleet.write(0);
    fleet.runUntil(cutMs > 0 ? atMs + writeAfterMs : atMs);
    fleet.write(0);
    fleet.runUntil(healMs + 20_000);
    const lastUs = fleet.writes[1]?.appliedUs[nodes - 2];
    assert(lastUs !== undefined, "the row reaches all nodes");
    return lastUs / 1000 - healMs;
  });
}

/** Large transactions over a slow link between two nodes: from each commit until the other node has it. */
export function simulatedLink(transactions: number, seed: string): Measured {
  const row = { k: "k$i", v: `${"x".repeat(link.characters)}$i` };
  const scenario = defineScenario({
    nodes: 2,
    start: "warm",
    signed: true,
    durationMs: quietMs,
    network: { latencyMs: link.delayMs, bandwidthBytesPerSec: link.bytesPerSec },
    workload: [{ kind: "ops", atMs: 2000, node: 0, ops: [["fill", "kv", 1, link.rows, row]] }],
  });
  const runs = Array.from({ length: transactions }, (_, i) =>
    runScenario(scenario, { seed: `${seed}/${i}` }),
  );
  return {
    ms: runs.map(({ convergedAfterMs }) => convergedAfterMs ?? Infinity),
    used: runs.reduce((sum, { bytes }) => sum + bytes, 0) / 1000 / transactions,
  };
}

/** All nodes share one core and write in turn: from a write's request until the others have it. */
export function simulatedCore(
  nodes: number,
  timed: number,
  perSec: number,
  seed: string,
): Measured {
  const scenario = {
    nodes,
    start: "warm",
    signed: true,
    durationMs: 3_600_000,
    network: { latencyMs },
    cpu: { cores: 1, nodesPerMachine: nodes },
  };
  const fleet = new Fleet(scenario, seed);
  const usedUs = (): number =>
    fleet.nodes.reduce((us, node) => us + (node.processor?.usedUs ?? 0), 0);
  const askedMs: number[][] = fleet.nodes.map(() => []);
  const write = (fromMs: number, rate: number, seconds: number): void => {
    for (let i = 0; i < rate * seconds; i++) {
      fleet.runUntil(Math.round(fromMs + (1000 * i) / rate));
      if (fleet.write(i % nodes)) askedMs[i % nodes]?.push(fleet.nowMs);
    }
  };
  // The first writes shape the tree.
  write(1000, 10, 2);
  fleet.runUntil(quietMs);
  const [uncounted, beforeUs] = [fleet.writes.length, usedUs()];
  write(quietMs, perSec, timed / timedPerSec);
  const used = (100 * (usedUs() - beforeUs)) / (1000 * (fleet.nowMs - quietMs));
  fleet.runUntil(fleet.nowMs + 120_000);
  const ms = fleet.writes.map(({ node, appliedUs }) => {
    const lastUs = appliedUs[nodes - 2];
    assert(lastUs !== undefined, "the row reaches all nodes");
    return lastUs / 1000 - (askedMs[node]?.shift() as number);
  });
  const rng = createRng(seed).fork("timed");
  const pick = (): number => ms[uncounted + rng.below(ms.length - uncounted)] as number;
  return { ms: Array.from({ length: timed }, pick), used };
}
