/** What is run: which parts are on, at which points of the Lifeguard paper's grid, how often. */
import { lanProfile, type SwimConfig } from "../../core/swim/config.ts";
import { type Anomaly, type Io, lifeguardGrid } from "../../sim/labs/swim/lifeguard.ts";
import phiAccrual from "../examples/phi-accrual.ts";
import { seedOf, type Size } from "../framework/experiment.ts";
import { buddy, health, lifeguardParts, plainSwim, suspicion } from "../framework/detectors.ts";

export type Cell = Readonly<{
  io: Io;
  parts: string;
  members: number;
  blockedMs: number;
  openMs: number;
  seed: string;
}>;

const swim: SwimConfig = { ...lanProfile, ...plainSwim };
const phi = "φ accrual";

/**
 * SWIM with each selection of Lifeguard's three parts; SWIM with Patina's rule that treats a
 * reported death as a suspicion; Patina with its defaults, including α = 4; and SWIM with the φ
 * accrual detector in place of its probes.
 */
export const configs: Readonly<Record<string, SwimConfig>> = {
  SWIM: swim,
  health: { ...swim, ...health },
  suspicion: { ...swim, ...suspicion },
  buddy: { ...swim, ...buddy },
  "suspicion + buddy": { ...swim, ...suspicion, ...buddy },
  "health + buddy": { ...swim, ...health, ...buddy },
  "health + suspicion": { ...swim, ...health, ...suspicion },
  Lifeguard: { ...swim, ...lifeguardParts },
  "SWIM, deaths weighed": { ...swim, weighDeaths: true, noticeStalls: true },
  Patina: lanProfile,
  [phi]: { ...swim, detector: { make: phiAccrual.detector, params: phiAccrual.params } },
};

/** The set-ups with published sums, which get enough seeds for a 95 % interval. */
const published = ["SWIM", "suspicion", "Lifeguard"];

/** From this length on, a stall lasts longer than a suspicion. */
const longMs = 16_384;

export function isLong({ blockedMs }: Anomaly): boolean {
  return blockedMs >= longMs;
}

const allPoints = lifeguardGrid();
const longPoints = allPoints.filter(isLong);
const shortPoints = allPoints.filter((point) => !isLong(point));
/**
 * These runs are slow, with hundreds of thousands of deaths, so two axes use only every third
 * value.
 */
const coarsePoints = longPoints.filter(
  ({ members, openMs }) => [4, 16, 32].includes(members) && [1, 64, 1024, 4096].includes(openMs),
);
const quickPoints = longPoints.filter(
  ({ members, blockedMs, openMs }) => members === 4 && blockedMs === longMs && openMs === 64,
);

export function cells(size: Size, seed: string): Cell[] {
  const all = Object.keys(configs).filter((parts) => parts !== phi);
  const others = all.filter((parts) => !published.includes(parts));
  if (size === "quick") {
    const few = ["SWIM", "suspicion", "Lifeguard", "Patina"];
    return [...of("stalls", few, quickPoints, seed, 1), ...of("waits", few, quickPoints, seed, 1)];
  }
  return [
    ...of("waits", all, coarsePoints, seed, 3),
    ...of("stalls", published, longPoints, seed, 6),
    ...of("stalls", others, longPoints, seed, 3),
    ...of("stallsLate", ["SWIM"], longPoints, seed, 3),
    ...of("stalls", ["SWIM"], shortPoints, seed, 1),
    ...of("stalls", [phi], longPoints, seed, 1),
  ];
}

function of(
  io: Io,
  selections: readonly string[],
  points: readonly Anomaly[],
  seed: string,
  seeds: number,
): Cell[] {
  return selections.flatMap((parts) =>
    points.flatMap((point) =>
      Array.from({ length: seeds }, (_, i) => ({ io, parts, ...point, seed: seedOf(seed, i + 1) })),
    ),
  );
}
