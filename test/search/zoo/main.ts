/** `npm run sim:zoo -- [BUG...]` prints how many runs of the default scenario find each planted bug, and how far it shrinks. */
import { join } from "node:path";
import {
  allowAwait,
  runScenario,
  shrink,
  type SimModule,
  swarmScenario,
} from "../../../packaging/exports/sim.ts";
import { moduleOf } from "../../../runtime/cli/sim/module-file.ts";

const maxRuns = 3000;
const chosen = process.argv.slice(2);

/** @param isBrief whether to stop at the first failure, for protocols whose runs are costly */
function rowOf(bug: string, use: SimModule | undefined, isBrief: boolean): string {
  const enough = isBrief ? 1 : 3;
  const argumentsOf = (run: number) =>
    [
      { ...swarmScenario(`1/${run}`), params: { bug } },
      { seed: `1/${run}`, use },
    ] as const;
  const failed: number[] = [];
  for (let run = 1; run <= maxRuns && failed.length < enough; run++) {
    if (runScenario(...argumentsOf(run)).violations.length > 0) failed.push(run);
  }
  if (failed[0] === undefined) process.exitCode = 1;
  const size =
    isBrief || failed[0] === undefined ? undefined : shrink(...argumentsOf(failed[0]))?.size;
  const cells = [failed.join(", ") || `none of ${maxRuns}`, size?.nodes, size?.faults, size?.calls];
  return `| \`${bug}\` | ${cells.join(" | ")} |`;
}

console.log("| bug | first runs that fail | shrunk to nodes | faults | calls |");
console.log("| --- | --- | ---: | ---: | ---: |");
for (const file of ["../../../experiments/examples/zoo.ts", "./others.ts"]) {
  // Loaded as by `--use` first, which resolves its import of `patina/sim` without a build.
  const use = await moduleOf({ use: join(import.meta.dirname, file), doublecheck: false });
  const { bugs } = (await import(file)) as { bugs: object };
  for (const bug of Array.isArray(bugs) ? (bugs as string[]) : Object.keys(bugs)) {
    if (chosen.length === 0 || chosen.includes(bug))
      console.log(await allowAwait(() => rowOf(bug, use, file === "./others.ts")));
  }
}
