/** The claims and the table for the slow link and the shared core. */
import { target, withinFactor } from "../framework/bounds.ts";
import { type Claim, claim } from "../framework/claim.ts";
import { milliseconds } from "../framework/units.ts";
import { markdownTable } from "../framework/page.ts";
import type { Line, Summary } from "./run.ts";
import { link } from "./setup.ts";

/** A median time, and the use of the resource. */
type Figures = readonly [ms: number, used: number];

function figuresOf({ ms, used }: Line): Figures {
  return [ms?.median ?? NaN, used ?? NaN];
}

/** The scenarios that were measured in both worlds. */
function pairsOf({ lines }: Summary) {
  return lines.flatMap((real) => {
    const { world, what, nodes, perSec, used } = real;
    const simulated = lines.find(
      (one) => one !== real && one.what === what && one.perSec === perSec,
    );
    if (world !== "real" || used === null || simulated === undefined) return [];
    const kb = (link.rows * link.characters) / 1000;
    const [name, unit, factor] =
      what === "link"
        ? [`${kb} kB over ${link.bytesPerSec / 1000} kB/s`, "kB on the link", 1.5]
        : [`${nodes} nodes on one core, ${perSec} writes a second`, "% of the core", 2];
    return [{ name, unit, factor, simulated: figuresOf(simulated), real: figuresOf(real) }];
  });
}

export function scarcityClaims(summary: Summary): Claim[] {
  return pairsOf(summary).flatMap(({ name, unit, factor, simulated, real }) => {
    const nearReal = (i: 0 | 1) => target(withinFactor(factor, real[i], "the real {}"));
    return [
      claim(
        `${name}: all simulated nodes have a write after {}`,
        simulated[0],
        milliseconds,
        nearReal(0),
      ),
      claim(
        `${name}: the simulated nodes use {}`,
        simulated[1],
        { suffix: ` ${unit}`, digits: 0 },
        nearReal(1),
      ),
    ];
  });
}

export function scarcityTable(summary: Summary): string {
  return markdownTable([
    ["scenario", "simulated, ms", "real, ms", "use", "simulated", "real"],
    ...pairsOf(summary).map(({ name, unit, simulated, real }) => {
      const both = (i: 0 | 1): string[] => [simulated[i].toFixed(0), real[i].toFixed(0)];
      return [name, ...both(0), unit, ...both(1)];
    }),
  ]);
}
