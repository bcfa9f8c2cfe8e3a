/** `npm run sim:old-rows`: the purging scenarios, begun from disks with rows that have no name. See docs/internals/sweeps.md. */
import { writeFileSync } from "node:fs";
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { planOf, verdictOf } from "./old-rows.ts";

const usage = `usage: npm run sim:old-rows -- [--runs N] [--from N] [--seed S] [--trace FILE]
  by default 10000 runs from number 0; the file gets the trace of the last run`;
const { values } = scriptOptions(usage, {
  options: {
    runs: { type: "string", default: "10000" },
    from: { type: "string", default: "0" },
    seed: { type: "string", default: "sweep" },
    trace: { type: "string" },
  },
});
const [runs, from] = [Number(values.runs), Number(values.from)];
if (![runs - 1, from].every((n) => Number.isInteger(n) && n >= 0))
  wrongUse("--runs takes a number from 1, and --from a number from 0", usage);

const rows = new Map<string, number>();
let [failed, rebuilds] = [0, 0];
for (let n = from; n < from + runs; n++) {
  const plan = planOf(`${values.seed}/${n}`);
  const lines: string[] = [];
  const verdict = verdictOf(
    plan,
    values.trace === undefined ? undefined : (line) => void lines.push(line),
  );
  if (values.trace !== undefined) writeFileSync(values.trace, lines.join(""));
  rebuilds += verdict.rebuilds;
  for (const [how, count] of verdict.rows) rows.set(how, (rows.get(how) ?? 0) + count);
  if (verdict.failure === null) continue;
  failed++;
  const { scenario, holders, store } = plan;
  process.stdout.write(
    `${scenario.name} on ${scenario.nodes.length} ${store} stores, old rows on ${holders}: ${verdict.failure}\n` +
      `  npm run sim:old-rows -- --seed ${values.seed} --from ${n} --runs 1\n`,
  );
}
const counts = Array.from(rows, ([how, count]) => `${count} ${how}`).join(", ");
process.stdout.write(`${failed} of ${runs} runs failed; ${rebuilds} rebuilds; rows: ${counts}\n`);
if (failed > 0) process.exitCode = 1;
