/** `npm run sim:old-rows`: the purging scenarios, begun from disks with rows that have no name. See docs/internals/sweeps.md. */
import { availableParallelism } from "node:os";
import { runOnThreads } from "../../../runtime/cli/common/thread-pool.ts";
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { planOf, type Verdict } from "./old-rows.ts";
import type { OldRowsTask } from "./worker.ts";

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

function take(n: number, verdict: Verdict): void {
  rebuilds += verdict.rebuilds;
  for (const [how, count] of verdict.rows) rows.set(how, (rows.get(how) ?? 0) + count);
  if (verdict.failure === null) return;
  failed++;
  const { scenario, holders, store } = planOf(`${values.seed}/${n}`);
  process.stdout.write(
    `${scenario.name} on ${scenario.nodes.length} ${store} stores, old rows on ${holders}: ${verdict.failure}\n` +
      `  npm run sim:old-rows -- --seed ${values.seed} --from ${n} --runs 1\n`,
  );
}

await runOnThreads<OldRowsTask, Verdict>({
  worker: new URL("./worker.ts", import.meta.url),
  shared: null,
  taskCount: runs,
  task: (index) => ({
    seed: `${values.seed}/${from + index}`,
    trace: index === runs - 1 ? values.trace : undefined,
  }),
  threads: availableParallelism(),
  nodes: 6,
  onAnswer: (index, verdict) => take(from + index, verdict),
});
const counts = Array.from(rows, ([how, count]) => `${count} ${how}`).join(", ");
process.stdout.write(`${failed} of ${runs} runs failed; ${rebuilds} rebuilds; rows: ${counts}\n`);
if (failed > 0) process.exitCode = 1;
