/** `npm run search:seats`: looks for a seat that is sold twice under faults. */
import { writeFileSync } from "node:fs";
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { sellSeats } from "./search.ts";

const usage = `usage: npm run search:seats -- [--runs N] [--from SEED] [--wait N|all|decided] [--trace FILE]
  by default 10000 runs from seed 1, with wait=decided; the trace is that of the last run`;
const { values } = scriptOptions(usage, {
  options: {
    runs: { type: "string", default: "10000" },
    from: { type: "string", default: "1" },
    trace: { type: "string" },
    wait: { type: "string", default: "decided" },
  },
});
const [runs, from] = [Number(values.runs), Number(values.from)];
if (
  ![runs, from].every((n) => Number.isInteger(n) && n > 0) ||
  !/^(\d+|all|decided)$/.test(values.wait)
) {
  wrongUse("--runs and --from take a number from 1; --wait a number, all or decided", usage);
}
const wait = /\d/.test(values.wait) ? Number(values.wait) : values.wait;

const totals = new Map<number, number>();
let failed = 0;
for (let seed = from; seed < from + runs; seed++) {
  const { trace: file } = values;
  const lines: string[] = [];
  const trace = file === undefined ? undefined : (line: string) => void lines.push(line);
  const { violations, statuses } = sellSeats(seed, { params: { wait } }, trace);
  if (file !== undefined) writeFileSync(file, lines.join(""));
  for (const [status, count] of statuses) totals.set(status, (totals.get(status) ?? 0) + count);
  for (const { check, atMs, detail } of violations) {
    process.stdout.write(`seed ${seed}: ${check} at ${atMs} ms: ${detail}\n`);
  }
  if (violations.length > 0) failed++;
  const done = seed - from + 1;
  if (done % 500 === 0) process.stderr.write(`${done} of ${runs} runs, ${failed} failed\n`);
}
const answers = [...totals]
  .sort(([a], [b]) => a - b)
  .map(([status, count]) => `${count} × ${status}`);
process.stdout.write(`${runs} runs, ${failed} failed; answers: ${answers.join(", ")}\n`);
process.exitCode = failed > 0 ? 1 : 0;
