/**
 * Looks for statements that keep the thread busy that answers everybody: `npm run search:sql -- [how many]
 * [seed]`. Another process tries them, which is ended where one takes for ever.
 */
import { fork, type ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { NearCost, shapeOf, tooLongMs } from "./near-cost.ts";

/** Not to be interrupted, and past this nobody waits for it. */
const foreverMs = 10_000;

interface Found {
  readonly n: number;
  /** Null: it begins with it now. */
  readonly ms: number | null;
}

const usage = "usage: npm run search:sql -- [HOW MANY] [SEED]";
const { positionals } = scriptOptions(usage, { allowPositionals: true });
const [count = "20000", seed = "shapes", first] = positionals;
const last = Number(count);
if (!(last > 0)) wrongUse(`${count} is no number of statements`, usage);
if (first === undefined) process.exitCode = (await search()) === 0 ? 0 : 1;
else tryFrom(Number(first));

function tryFrom(from: number): void {
  const cost = new NearCost();
  for (let n = from; n < last; n++) {
    tell({ n, ms: null });
    tell({ n, ms: cost.of(shapeOf(`${seed} ${n}`), tooLongMs) });
  }
  cost.close();
  process.disconnect?.();
}

function tell(found: Found): void {
  process.send?.(found);
}

/** @returns how many were found. */
async function search(): Promise<number> {
  let found = 0;
  let longestMs = 0;
  const show = (n: number, what: string): void => {
    found++;
    console.log(`${what}: ${shapeOf(`${seed} ${n}`)}\n`);
  };
  for (let next = 0; next < last; ) {
    next = await watch(next, (n, ms) => {
      longestMs = Math.max(longestMs, ms);
      if (ms > tooLongMs) show(n, ms === Infinity ? "for ever" : `${ms.toFixed(0)} ms`);
    });
  }
  console.log(`${last} statements, seed ${seed}: ${found} took longer than ${tooLongMs} ms`);
  console.log(`the longest took ${longestMs.toFixed(0)} ms of CPU time`);
  return found;
}

/** @returns where to go on. */
function watch(from: number, took: (n: number, ms: number) => void): Promise<number> {
  const file = fileURLToPath(import.meta.url);
  const child: ChildProcess = fork(file, [count, seed, String(from)]);
  let at = from;
  let done = false;
  return new Promise((resolve) => {
    const stuck = setTimeout(() => child.kill("SIGKILL"), foreverMs);
    child.on("message", ({ n, ms }: Found) => {
      stuck.refresh();
      at = n;
      done = ms !== null;
      if (ms !== null) took(n, ms);
    });
    child.on("exit", () => {
      clearTimeout(stuck);
      if (!done) took(at, Infinity);
      resolve(at + 1);
    });
  });
}
