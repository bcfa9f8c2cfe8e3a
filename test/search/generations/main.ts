/** `npm run search:generations`: looks, in a model of named generations, for a history whose rows a purge changes (CT22). */
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { explore, type Report } from "./exhaustive.ts";
import { families, inexact, spaces } from "./families.ts";
import { type History, minimize, run } from "./histories.ts";
import { type Mutant, mutants } from "./mutants.ts";
import { format } from "./notation.ts";
import { historyOf } from "./seeded.ts";

const usage = `usage: npm run search:generations -- [--runs N] [--from SEED] [--mutant NAME] [FAMILY|SPACE ...]
  by default 10000 runs from seed 1 of each family, and all spaces
  families: ${Object.keys(families).join(", ")}
  spaces: ${Object.keys(spaces).join(", ")}
  mutants: see test/search/generations/mutants.ts`;
const { values, positionals } = scriptOptions(usage, {
  allowPositionals: true,
  options: {
    runs: { type: "string", default: "10000" },
    from: { type: "string", default: "1" },
    mutant: { type: "string" },
  },
});
const [runs, from] = [Number(values.runs), Number(values.from)];
if (![runs, from].every((n) => Number.isInteger(n) && n > 0)) {
  wrongUse("--runs and --from take a number from 1", usage);
}
if (values.mutant !== undefined && !Object.hasOwn(mutants, values.mutant)) {
  wrongUse(`there is no mutant ${values.mutant}`, usage);
}
const mutant = (values.mutant ?? null) as Mutant | null;
const unknown = positionals.find((name) => !Object.hasOwn({ ...families, ...spaces }, name));
if (unknown !== undefined) wrongUse(`there is no family or space ${unknown}`, usage);

/** @param visit reports each difference, and returns what it has searched */
function search(name: string, visit: (report: Report) => string): void {
  if (positionals.length > 0 && !positionals.includes(name)) return;
  const kinds = new Map<string, { count: number; shortest: History }>();
  const searched = visit((history, { kind }) => {
    const found = kinds.get(kind) ?? { count: 0, shortest: history };
    found.count++;
    if (history.steps.length < found.shortest.steps.length) found.shortest = history;
    kinds.set(kind, found);
    if (kind !== "in doubt" || !inexact.includes(name)) process.exitCode = 1;
  });
  process.stdout.write(`${name}: ${searched}${kinds.size === 0 ? ", no difference" : ""}\n`);
  for (const [kind, { count, shortest }] of kinds) {
    const example = minimize(shortest, mutant);
    process.stdout.write(`  ${count} × ${kind}\n    ${format(example)}\n`);
    process.stdout.write(`    ${run(example, mutant)?.detail}\n`);
  }
}

for (const [name, family] of Object.entries(families)) {
  search(name, (report) => {
    for (let seed = from; seed < from + runs; seed++) {
      const history = historyOf(family, seed);
      const difference = run(history, mutant);
      if (difference !== null) report(history, difference);
    }
    return `${runs} histories from seed ${from}`;
  });
}
for (const [name, bounds] of Object.entries(spaces)) {
  search(name, (report) => `${explore(bounds, mutant, report)} states`);
}
