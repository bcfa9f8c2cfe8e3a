/** Looks for statements whose translation answers differently from PostgreSQL. */
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { search } from "./search.ts";
import { Twins } from "./twins.ts";

const usage =
  "usage: npm run search:postgres -- [HOW MANY] [SEED] [SOCKET OF A SERVER WITH LC_COLLATE=C AND A UTF-8 LC_CTYPE, INSTEAD OF PGLITE]";
const [count = "100000", seed = "postgres", socket] = scriptOptions(usage, {
  allowPositionals: true,
}).positionals;
if (!(Number(count) > 0)) wrongUse(`${count} is not a number of statements`, usage);

const twins = await Twins.start(socket);
const { same, failed, refused, unevaluated, differences } = await search(
  twins,
  Number(count),
  seed,
);
await twins.close();
for (const found of differences.sort((a, b) => a.length - b.length).slice(0, 40))
  console.log(found);
console.log(
  `${count} statements, seed ${seed}: ${differences.length} differ, ${same} have the same answer, ${failed} the same class of error, ${refused} were refused, ${unevaluated} failed in only one order of evaluation`,
);
process.exitCode = differences.length === 0 ? 0 : 1;
