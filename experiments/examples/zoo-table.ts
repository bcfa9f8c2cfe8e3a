/** `node zoo-table.ts [RUNS] [BUG...]` prints how many runs of the default scenario it takes to find each bug of `zoo.ts`. */
import { runScenario, shrink, swarmScenario } from "patina/sim";
import use, { bugs } from "./zoo.ts";

const [runs = "2000", ...chosen] = process.argv.slice(2);
/** The search for a bug ends when this many runs have found it. */
const enough = 10;

console.log("| bug | first run that fails | runs per failure | shrunk: nodes | faults | calls |");
console.log("| --- | ---: | ---: | ---: | ---: | ---: |");
for (const bug of chosen.length > 0 ? chosen : Object.keys(bugs)) {
  const argumentsOf = (run: number) =>
    [{ ...swarmScenario(`1/${run}`), params: { bug } }, { seed: `1/${run}`, use }] as const;
  const failed: number[] = [];
  let run = 0;
  while (run < Number(runs) && failed.length < enough) {
    if (runScenario(...argumentsOf(++run)).violations.length > 0) failed.push(run);
  }
  const [first] = failed;
  const size = first === undefined ? undefined : shrink(...argumentsOf(first))?.size;
  const cells = [first, first && Math.round(run / failed.length), size?.nodes, size?.faults, size?.calls];
  console.log(`| \`${bug}\` | ${cells.map((cell) => cell ?? "none").join(" | ")} |`);
}
