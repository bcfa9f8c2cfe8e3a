/** `npm run bench regions`: how much of a regional table a node holds and receives, with two nodes in each region. */
import { parseArgs } from "node:util";
import { formatBytes, formatCount } from "../../runtime/cli/common/format.ts";
import { benchSchema } from "../common/cluster-driver.ts";
import { fill, OwnCluster, receivedBytes, untilStatus } from "../common/cluster-own.ts";

const usage = "npm run bench regions -- [--rows N] [--regions N]    default 1,000,000 and 10\n";

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rows: { type: "string", default: "1000000" },
      regions: { type: "string", default: "10" },
      help: { type: "boolean" },
    },
  });
  if (values.help === true) {
    process.stdout.write(usage);
    return;
  }
  const regions = Number(values.regions);
  const each = Math.ceil(Number(values.rows) / regions / 1000) * 1000;
  const schema = benchSchema.replace("bench", "bench /* patina: regional */");
  await using cluster = await OwnCluster.make(2 * regions, {
    schema,
    settings: { "db.synchronous": "normal" },
  });
  cluster.argsOf = (i) => ["--set", `gossip.region=r${i % regions}`];
  await cluster.build();
  await cluster.form();
  for (let i = 0; i < regions; i++) await fill(cluster.node(i), i * each, (i + 1) * each);
  const most = { rows: 0, received: 0 };
  let receivedByAll = 0;
  for (const node of cluster.nodes) {
    await untilStatus(node, ({ db }) => db.rows >= each);
    const [[rows] = []] = await node.rows("SELECT count(*) FROM bench");
    const received = await receivedBytes(node);
    most.rows = Math.max(most.rows, Number(rows));
    most.received = Math.max(most.received, received);
    receivedByAll += received;
  }
  const all = each * regions;
  process.stdout.write(
    `${formatCount(all)} rows in ${regions} regions: a node holds at most ${formatCount(most.rows)} (${((100 * most.rows) / all).toFixed(1)} %), ` +
      `and has received at most ${formatBytes(most.received)} of the ${formatBytes(receivedByAll)} that all have\n`,
  );
}
