/** The scenarios in the simulator. */
import { assert } from "../../core/base/assert.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { SwimLab } from "../../sim/labs/swim/lab.ts";
import { Fleet } from "../framework/fleet.ts";
import { halvesOf, quietMs, writeAfterMs } from "./cut.ts";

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
