/**
 * `npm run search:guarantees`: plants each bug, runs `sick-hosts` until the guarantee's own judge finds it, and prints
 * the table. It fails if a bug is missed. `docs/internals/sweeps.md` has its options.
 */
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runOnThreads } from "../../../runtime/cli/common/thread-pool.ts";
import { drawsAny } from "../whole/seeds.ts";
import type { Outcome } from "./hunt.ts";
import type { Bug, Row } from "./row.ts";
import { rows } from "./rows.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    runs: { type: "string", default: "100" },
    from: { type: "string", default: "1" },
    seed: { type: "string", default: "1" },
    jobs: { type: "string", default: String(availableParallelism()) },
    "all-seeds": { type: "boolean", default: false },
    list: { type: "boolean", default: false },
  },
});

interface Hunt {
  readonly row: Row;
  readonly bug: Bug;
  /** The run in which the judge has found the bug. */
  found?: number;
}

function chosenHunts(): Hunt[] {
  const all = rows.flatMap((row) => row.bugs.map((bug) => ({ row, bug })));
  const isNamed = ({ row, bug }: Hunt, name: string): boolean =>
    name === row.guarantee || name === bug.name;
  const names = values.only?.split(",");
  const unknown = names?.find((name) => !all.some((one) => isNamed(one, name)));
  if (unknown !== undefined)
    throw new RangeError(`no guarantee or bug is named ${unknown}; --list shows them`);
  return all.filter((one) => names?.some((name) => isNamed(one, name)) ?? true);
}

/** The others count as runs that have missed the bug. */
function runsWorthTrying({ row, bug }: Hunt): number[] {
  const runs: number[] = [];
  for (let run = Number(values.from); run <= Number(values.runs); run++) {
    const draws = (names: readonly string[] = []): boolean =>
      names.length === 0 || drawsAny(`${values.seed}/${run}`, names);
    if (values["all-seeds"] || (draws(row.workloads) && draws(bug.with))) runs.push(run);
  }
  return runs;
}

async function search(hunt: Hunt): Promise<void> {
  const { row, bug } = hunt;
  const runs = runsWorthTrying(hunt);
  const found = new AbortController();
  await runOnThreads<number, Outcome>({
    worker: new URL("./hunt.ts", import.meta.url),
    shared: { row, bug, seed: values.seed },
    taskCount: runs.length,
    task: (index) => runs[index],
    threads: 1,
    nodes: 5,
    signal: found.signal,
    onAnswer(index, { finding, others }) {
      if (found.signal.aborted) return;
      const what = finding ?? `missed${others.length > 0 ? `, but ${others[0]}` : ""}`;
      console.error(`${bug.name}, seed ${values.seed}/${runs[index]}: ${what}`);
      if (finding === null) return;
      hunt.found = runs[index] as number;
      found.abort();
    },
  });
}

function printTable(hunts: readonly Hunt[]): void {
  const lines = hunts.map(({ row, bug, found }) => [
    row.guarantee,
    row.kinds === undefined ? row.judge : `${row.judge} (${row.kinds.join(", ")})`,
    row.interfaces.join(", "),
    `${bug.name}: ${bug.fault}`,
    values.list ? "" : String(found ?? "MISSED"),
  ]);
  const head = ["guarantee", "judge", "interfaces", "planted bug", "found in run"];
  for (const cells of [head, head.map(() => "---"), ...lines])
    console.log(`| ${cells.join(" | ")} |`);
}

const hunts = chosenHunts();
const waiting = values.list ? [] : [...hunts];
// Pauses do not matter here, and code that one run does not use is needed by a later one.
setFlagsFromString("--no-incremental-marking --no-flush-bytecode --initial-old-space-size=1000");
await Promise.all(
  Array.from({ length: Number(values.jobs) }, async () => {
    for (let next = waiting.shift(); next !== undefined; next = waiting.shift()) await search(next);
  }),
);
printTable(hunts);
if (!values.list) {
  const missed = hunts.filter(({ found }) => found === undefined).length;
  console.log(`\n${hunts.length} bugs, ${missed} missed`);
  process.exitCode = missed === 0 ? 0 : 1;
}
