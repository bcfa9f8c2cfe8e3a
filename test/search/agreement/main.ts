/**
 * `npm run search:agreement -- [RUNS] [FIRST_SEED]` runs agreement under faults. It fails on a violation, on a history
 * that a checker cannot decide, and on a rare situation that no run has met.
 */
import { whyNoPorcupine } from "../../../bench/check/porcupine/run.ts";
import type { Operation } from "../../../packaging/exports/sim.ts";
import { askPorcupine } from "./porcupine.ts";
import { runAgreement } from "./search.ts";
import { situations } from "./witness.ts";

const [runs = 1000, first = 1] = process.argv.slice(2).map(Number);
if (!Number.isInteger(runs + first) || runs < 1) {
  console.error("usage: npm run search:agreement -- [RUNS] [FIRST_SEED]");
  process.exit(2);
}
const whyNot = whyNoPorcupine();
if (whyNot !== null) console.log(`Porcupine is skipped: ${whyNot}`);

const counts = new Map<string, number>(situations.map((name) => [name, 0]));
const count = (name: string, more = 1) => counts.set(name, (counts.get(name) ?? 0) + more);
function fail(seed: number | undefined, text: string): void {
  console.log(`seed ${seed}: ${text}`);
  process.exitCode = 1;
}

let waiting: { seed: number; history: Operation[] }[] = [];
for (let seed = first; seed < first + runs; seed++) {
  const { result, witness, histories } = runAgreement(String(seed));
  for (const name of witness.seen) count(name);
  count("runs");
  count("runs with a violation", Math.sign(result.violations.length));
  count("runs in which too few calls succeeded", Number(result.untested !== undefined));
  count("runs that ended without a majority of the disks", Number(!witness.isViable));
  count("calls checked", histories.flat().length);
  count("locks granted", witness.holds.length);
  for (const { check, detail, kind } of result.violations) {
    if (kind === "unknown") count("histories that the checker could not decide");
    fail(seed, `${check}: ${detail}`);
  }
  if (whyNot !== null) continue;
  waiting.push(...histories.map((history) => ({ seed, history })));
  if (waiting.length < 400 && seed < first + runs - 1) continue;
  for (const [i, verdict] of askPorcupine(waiting.map(({ history }) => history)).entries()) {
    count(`histories of which Porcupine says ${verdict}`);
    if (verdict !== "Ok") fail(waiting[i]?.seed, `Porcupine says ${verdict}`);
  }
  waiting = [];
}
for (const [name, times] of counts) console.log(`${String(times).padStart(8)}  ${name}`);
if (runs >= 100 && situations.some((name) => counts.get(name) === 0)) process.exitCode = 1;
