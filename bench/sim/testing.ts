/** How many cases a second `patina/testing` runs, on the manual's sale of seats: `npm run bench testing [CASES]`. */
import * as fc from "fast-check";
import { assertCluster } from "../../runtime/lab/run/cluster-property.ts";

const sql = "UPDATE seat SET buyer = ? WHERE id = ? AND buyer IS NULL";
const sale = fc.tuple(fc.constantFrom("ada", "bob"), fc.nat(1));

export async function run(args: readonly string[]): Promise<void> {
  const numRuns = Number(args[0] ?? 300);
  if (!(numRuns >= 1)) return console.log("usage: npm run bench testing [CASES]    default 300");
  const [startMs, startCpu] = [performance.now(), process.threadCpuUsage()];
  await assertCluster(
    {
      schema: "CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT)",
      setup: ["INSERT INTO seat (id) VALUES (0), (1)"],
      transactions: sale.map((params) => ({ sql, params, mustChange: true, node: params[1] })),
      always: {
        "sold-once": ({ history }) => history.filter(({ answer }) => answer?.ok).length <= 2,
      },
    },
    { numRuns, seed: 1 },
  );
  const perSecond = (numRuns * 1000) / (performance.now() - startMs);
  const { user, system } = process.threadCpuUsage(startCpu);
  const cpuMs = (user + system) / 1000 / numRuns;
  process.stdout.write(
    `${perSecond.toFixed(1)} cases a second, ${cpuMs.toFixed(1)} ms of CPU time each\n`,
  );
}
