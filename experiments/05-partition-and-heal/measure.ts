/** Two halves of a cluster are cut apart, both are written to, and the cut heals. */
import { assert } from "../../core/base/assert.ts";
import { createRng } from "../../sim/kernel/rng.ts";
import { halves } from "../../sim/labs/swim/figures.ts";
import { Fleet } from "../framework/fleet.ts";
import { rounded } from "../../runtime/lab/plot/statistics.ts";
import { ShownStates, type Written } from "./shown-states.ts";

/**
 * `rows`: full replicas, every write creates a new row. `hot`: every write to one of a hundred
 * rows. `members`: memberships alone, cut for two minutes.
 */
export type Cell = Readonly<{
  kind: "rows" | "hot" | "members";
  nodes: number;
  cutSec: number;
  /** Writes a second, of both halves together. */
  perSec: number;
  seed: string;
}>;

export type Row = Readonly<{
  /**
   * From the heal until all nodes hold the same data; for `members`, until all member lists agree.
   */
  healedMs: number;
  /** From the heal until the first message crosses between the halves. */
  contactMs: number;
  writes: number;
  /** The size of the versions that a node lacks at the heal, summed over the nodes. */
  differenceBytes: number;
  /** Broadcast and repair traffic from the heal until all nodes agree. */
  sentBytes: number;
  /** How often the rows of a node changed after the heal, and how often to a state that never existed. */
  statesShown: number;
  neverExisted: number;
  /** Running members declared down after the heal, and how long after it the last one was. */
  falseDowns: number;
  lastFalseDownMs: number;
}>;

const warmUpMs = 3000;
const limitMs = 120_000;
const hotRows = 100;

export function measure(cell: Cell): Row {
  return cell.kind === "members" ? healMembers(cell) : healData(cell);
}

function healMembers({ nodes, seed, cutSec }: Cell): Row {
  const { contactSec, healedSec, falseDowns, lastFalseDownMs } = halves({ nodes, seed }, cutSec);
  const healedMs = healedSec < 0 ? limitMs : healedSec * 1000;
  const none = { writes: 0, differenceBytes: 0, sentBytes: 0, statesShown: 0, neverExisted: 0 };
  return {
    healedMs: rounded(healedMs, 1),
    contactMs: rounded(contactSec * 1000, 1),
    falseDowns,
    lastFalseDownMs: rounded(lastFalseDownMs, 1),
    ...none,
  };
}

function healData({ kind, nodes, cutSec, perSec, seed }: Cell): Row {
  const healMs = warmUpMs + cutSec * 1000;
  const half = nodes >> 1;
  const all = Array.from({ length: nodes }, (_, i) => i);
  const fleet = new Fleet(
    {
      nodes,
      durationMs: healMs + 2 * limitMs,
      network: { latencyMs: { min: 1, max: 5 } },
      faults: [
        { kind: "partition", atMs: warmUpMs, groups: [all.slice(0, half), all.slice(half)] },
        { kind: "heal", atMs: healMs },
      ],
      start: "warm",
    },
    seed,
  );
  const rng = createRng(seed).fork("writers");
  fleet.runUntil(warmUpMs);
  // Give the last writes time to spread on their own side.
  const untilMs = healMs - Math.min(1000, cutSec * 500);
  const written: Written[] = [];
  for (let atMs = warmUpMs; atMs < untilMs; atMs += 1000 / perSec) {
    fleet.runUntil(atMs);
    const node = rng.below(nodes);
    const key = `k${kind === "hot" ? rng.below(hotRows) : written.length}`;
    assert(fleet.write(node, key), "a node that is cut off takes writes");
    written.push({ node, key });
  }
  fleet.runUntil(healMs);
  return watchHeal(fleet, half, written);
}

function watchHeal(fleet: Fleet, half: number, written: readonly Written[]): Row {
  const { world } = fleet.run;
  const { traffic, agreement } = world;
  const states = new ShownStates(written, fleet.nodes);
  world.checks = [...world.checks, states];
  const healMs = fleet.nowMs;
  const before = (traffic.bytes[1] as number) + (traffic.bytes[2] as number);
  let differenceBytes = 0;
  const others = fleet.nodes.length - half;
  for (const write of fleet.writes)
    differenceBytes += write.bytes * (write.node < half ? others : half);
  const applied = fleet.writes.map(({ appliedUs }) => appliedUs.length);
  let contactMs = limitMs;
  while (agreement.sinceUs < 0 && fleet.nowMs < healMs + limitMs) {
    fleet.runUntil(fleet.nowMs + 5);
    if (contactMs < limitMs) continue;
    const came = fleet.writes.some(({ appliedUs }, i) => appliedUs.length > (applied[i] as number));
    if (came) contactMs = fleet.nowMs - healMs;
  }
  const healedMs = agreement.sinceUs < 0 ? limitMs : agreement.sinceUs / 1000 - healMs;
  const sent = (traffic.bytes[1] as number) + (traffic.bytes[2] as number) - before;
  return {
    healedMs: rounded(healedMs, 1),
    contactMs: rounded(Math.min(contactMs, healedMs), 1),
    writes: fleet.writes.length,
    differenceBytes,
    sentBytes: sent,
    statesShown: states.shown,
    neverExisted: states.neverExisted,
    falseDowns: 0,
    lastFalseDownMs: 0,
  };
}
