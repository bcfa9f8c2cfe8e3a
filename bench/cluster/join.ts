/**
 * `npm run bench join`: how long an empty node takes to hold all rows, from the start of its
 * process, and how long writes take on the source node meanwhile. First by versions; then, when
 * deleted rows have been purged, by a snapshot.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { fill, OwnCluster, untilCollected, untilStatus } from "../common/cluster-own.ts";
import { writeDuring } from "../common/steady-writes.ts";

const usage = `npm run bench join -- [--rows N] [--rate N] [--no-sign]
  --rows     default 1,000,000
  --rate     writes a second on the source node (default 200)
  --no-sign  nodes that do not sign their versions, and so trust a snapshot
`;
const aloneMs = 8000;

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rows: { type: "string", default: "1000000" },
      rate: { type: "string", default: "200" },
      "no-sign": { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) {
    process.stdout.write(usage);
    return;
  }
  const rows = Number(values.rows);
  await using cluster = await OwnCluster.make(2, {
    settings: { "gossip.sign": !values["no-sign"] },
  });
  await cluster.build();
  const giver = await cluster.start(0);
  const write = (): Promise<unknown> =>
    giver.transact([["UPDATE bench SET v = random() WHERE id = ?", [1]]]);
  const join = async (): Promise<void> => {
    await untilStatus(await cluster.start(1), ({ db }) => db.rows >= rows);
  };
  const measure = async (what: string): Promise<void> => {
    await writeDuring("alone", () => sleep(aloneMs), Number(values.rate), write);
    await writeDuring(what, join, Number(values.rate), write);
  };
  await fill(giver, 0, rows);
  await measure("a node joins by versions");

  await fill(giver, rows, rows + Math.max(1000, rows / 10));
  await giver.transact([["DELETE FROM bench WHERE id > ?", [rows]]]);
  await untilCollected(giver);
  await cluster.wipe(1);
  await measure("a node joins by a snapshot");
}
