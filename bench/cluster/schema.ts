/** `npm run bench schema`: what a new column and a new name cost each of three nodes that hold many rows. */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { formatCount } from "../../runtime/cli/common/format.ts";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { PatinaClient } from "../../runtime/client/client.ts";
import { benchSchema } from "../common/cluster-driver.ts";
import { fill, OwnCluster, receivedBytes, untilStatus } from "../common/cluster-own.ts";
import { cpuOfTree } from "../common/process-use.ts";

const usage = "npm run bench schema -- [--rows N]    default 1,000,000\n";
/** Maintenance after the fill has finished by then. */
const settleMs = 20_000;
/** Each step is measured for this long, so that the first row shows how much of it is idle work. */
const windowMs = 1000;

const grown = benchSchema.replace(");", ", city TEXT NOT NULL DEFAULT '');");
const steps: readonly (readonly [what: string, schema: string | null])[] = [
  ["nothing", null],
  ["the first apply, without a change", benchSchema],
  ["a new column", grown],
  ["a new name for it", grown.replace("city", "town /* patina: was city */")],
];

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: { rows: { type: "string", default: "1000000" }, help: { type: "boolean" } },
  });
  if (values.help === true) {
    process.stdout.write(usage);
    return;
  }
  const rows = Number(values.rows);
  await using cluster = await OwnCluster.make(3);
  await cluster.build();
  await cluster.form();
  await fill(cluster.node(0), 0, rows);
  for (const i of [1, 2]) await untilStatus(cluster.node(i), ({ db }) => db.rows >= rows);
  await sleep(settleMs);
  const table = [["", "ms of CPU: n0, which is asked", "n1", "n2", "bytes to n1", "to n2"]];
  for (const [what, schema] of steps) table.push([what, ...(await measure(cluster, schema))]);
  const lines = formatTable(table, ["left", "right", "right", "right", "right", "right"]);
  process.stdout.write(`${lines.join("\n")}\n`);
}

async function measure(cluster: OwnCluster, text: string | null): Promise<string[]> {
  const { nodes } = cluster;
  const cpuMs = (): number[] => nodes.map(({ pid }) => cpuOfTree(pid) * 1000);
  const received = (): Promise<number[]> => Promise.all(nodes.slice(1).map(receivedBytes));
  const client = new PatinaClient({ address: cluster.node(0).api });
  const bytesBefore = await received();
  const cpuBefore = cpuMs();
  if (text !== null) await client.applySchema([{ name: "schema.sql", text }]);
  await sleep(windowMs);
  const cpu = cpuMs().map((ms, i) => ms - (cpuBefore[i] as number));
  const bytes = (await received()).map((count, i) => count - (bytesBefore[i] as number));
  client.close();
  const schemas = await Promise.all(nodes.map((node) => node.rows("PRAGMA table_info(bench)")));
  if (new Set(schemas.map((one) => JSON.stringify(one))).size > 1)
    throw new Error(`not all nodes had the change after ${windowMs} ms`);
  return [...cpu, ...bytes].map((count) => formatCount(Math.round(count)));
}
