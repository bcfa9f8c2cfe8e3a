/** Saves what `patina sim` stores: a trace of whole nodes with a program, and the folder of a search. Each has the command's output beside it. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { patina, printedJson } from "../../support/patina-process.ts";

const files = {
  "asker.ts": `const headers = { authorization: \`Bearer \${process.env.PATINA_TOKEN}\`, "content-type": "application/json" };
const answer = await fetch("http://127.0.0.1:8080/v1/queries", { method: "POST", headers, body: '"SELECT 1"' });
console.log(await answer.text());\n`,
  "luck.ts": `export default { protocol: () => ({}), finally: { lucky: (sim) => sim.rng.chance(0.5) } };\n`,
};

export async function recordRuns(folder: string): Promise<void> {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const simulate = async (output: string, scenario: object, ...options: string[]) => {
    const args = ["sim", `json:${JSON.stringify(scenario)}`, "--seed=s", "--json", ...options];
    const printed = printedJson(await patina(args, { cwd: folder }));
    writeFileSync(join(folder, output), JSON.stringify(printed));
  };
  const traced = {
    nodes: 2,
    durationMs: 3000,
    workload: [{ kind: "random", fromMs: 0, toMs: 2000, ratePerSec: 5, keys: 5 }],
    faults: [{ kind: "partition", atMs: 500, untilMs: 1500, groups: [[0], [1]] }],
  };
  await simulate("run.json", traced, "--program=asker.ts", "--trace=run.ndjson");
  await simulate(
    "search.json",
    { nodes: 2, durationMs: 50 },
    "--use=luck.ts",
    "--runs=20",
    "--jobs=1",
    "--corpus=search",
  );
}
