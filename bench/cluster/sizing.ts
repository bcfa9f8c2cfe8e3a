/** `npm run bench sizing`: the memory of a node's optional processes, and how long its writes wait for bulk work. */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { formatBytes, formatCount } from "../../runtime/cli/common/format.ts";
import { PatinaClient } from "../../runtime/client/client.ts";
import { freePorts } from "../../runtime/lab/cluster/free-ports.ts";
import type { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { fill, OwnCluster, untilStatus } from "../common/cluster-own.ts";
import { connect } from "../common/postgres-server.ts";
import { useOf } from "../common/process-use.ts";

const usage = `usage: npm run bench sizing -- [--rows N] [--held N]

  --rows N  rows of the table that is rewritten (default 1000000)
  --held N  canary transactions that are released at once (default 10000)
`;

/** Lets a process that has just started finish loading. */
const settleMs = 3000;
const sampleMs = 20;
const patienceMs = 600_000;
const longQuery =
  "WITH RECURSIVE c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT 3e6) SELECT count(*) FROM c";

const schemaWith = (columns: string): string => `
  CREATE TABLE bench (id INTEGER PRIMARY KEY, ${columns});
  CREATE TABLE held (id INTEGER PRIMARY KEY, v TEXT);
  CREATE TABLE beat (id INTEGER PRIMARY KEY, n INTEGER);`;

type Figures = AsyncGenerator<readonly [label: string, value: string]>;

export async function run(args: readonly string[]): Promise<void> {
  const options = {
    rows: { type: "string", default: "1000000" },
    held: { type: "string", default: "10000" },
    help: { type: "boolean" },
  } as const;
  const { values } = parseArgs({ args: [...args], options });
  const [rows, held] = [Number(values.rows), Number(values.held)];
  if (values.help === true || ![rows, held].every((n) => Number.isInteger(n) && n > 0)) {
    process.stderr.write(usage);
    process.exitCode = 2;
    return;
  }
  const plan = { schema: schemaWith("v TEXT, spare TEXT"), settings: { "api.workers": 0 } };
  await using lone = await OwnCluster.make(1, plan);
  await lone.build();
  await print(memory(lone));
  await using cluster = await OwnCluster.make(2, plan);
  await cluster.build();
  await cluster.form();
  await print(canaryRelease(cluster, held));
  await print(rewrites(cluster, rows));
}

async function print(figures: Figures): Promise<void> {
  for await (const [label, value] of figures) process.stdout.write(`${label}: ${value}\n`);
}

/** Each figure is the growth of a lone node's proportional set size. */
async function* memory(cluster: OwnCluster): Figures {
  const [port = 0] = await freePorts(1);
  const withPostgres = ["--set", `api.pg.addr=127.0.0.1:${port}`];
  const bytes = (): number => useOf(cluster.node(0).pid).pssBytes;
  const settledBytes = (): Promise<number> => sleep(settleMs).then(bytes);

  // The first query creates PGlite's database, which the published package includes.
  await cluster.start(0, withPostgres);
  await queryCatalog(port);
  await cluster.stop(0);

  const node = await cluster.start(0, withPostgres);
  const idle = await settledBytes();
  await node.rows(longQuery);
  const withReader = await settledBytes();
  yield ["memory of a reader process, after a long query", formatBytes(withReader - idle)];

  const peak = await largestDuring(queryCatalog(port), bytes);
  const withCatalog = await settledBytes();
  yield ["memory of the process that answers pg_catalog", formatBytes(withCatalog - withReader)];
  yield ["the same at its start", formatBytes(peak - withReader)];
  await cluster.stop(0);

  await cluster.start(0, [...withPostgres, "--set", "api.workers=1"]);
  yield ["memory of an API worker", formatBytes((await settledBytes()) - idle)];
  await cluster.stop(0);
}

async function queryCatalog(port: number): Promise<void> {
  const client = await connect(port);
  try {
    await client.query("SELECT attname FROM pg_attribute WHERE attrelid = 'bench'::regclass");
  } finally {
    await client.end();
  }
}

async function* rewrites(cluster: OwnCluster, rows: number): Figures {
  const node = cluster.node(0);
  await fill(node, 0, rows);
  await cluster.agree(patienceMs);
  const client = new PatinaClient({ address: node.api });
  try {
    const changes = { "drop a column": "v TEXT", "change a column's type": "v INTEGER" };
    for (const [what, columns] of Object.entries(changes)) {
      const files = [{ name: "schema.sql", text: schemaWith(columns) }];
      const applied = client.applySchema(files, { allowDestructive: true });
      yield [
        `longest wait of a write, to ${what} in ${formatCount(rows)} rows`,
        await longestWait(node, applied),
      ];
      await cluster.agree(patienceMs);
    }
  } finally {
    client.close();
  }
}

async function* canaryRelease(cluster: OwnCluster, held: number): Figures {
  const [canary, other] = [cluster.node(0), cluster.node(1)];
  const order = async (body: object): Promise<void> => {
    const answer = await canary.post("/v1/canary", { tables: ["held"], ...body });
    if (!answer.ok) throw new Error(await answer.text());
  };
  await order({ order: "start", first: [canary.name] });
  let id = 0;
  const write = async (): Promise<void> => {
    while (id < held) await canary.commit([["INSERT INTO held VALUES (?, 'some text')", [++id]]]);
  };
  await Promise.all(Array.from({ length: 32 }, write));
  await untilStatus(other, ({ canaries }) => canaries?.[0]?.held === held);
  const released = order({ order: "release" }).then(() =>
    untilStatus(other, ({ db }) => db.rows >= held),
  );
  yield [
    `longest wait of a write, to release ${formatCount(held)} canary transactions`,
    await longestWait(other, released),
  ];
}

async function longestWait(node: NodeProcess, work: Promise<unknown>): Promise<string> {
  const ms = await largestDuring(work, async () => {
    const beganMs = performance.now();
    await node.commit(["REPLACE INTO beat VALUES (0, random())"]);
    return performance.now() - beganMs;
  });
  return `${(ms / 1000).toFixed(2)} s`;
}

/** Takes samples until the work has ended. */
async function largestDuring(
  work: Promise<unknown>,
  sample: () => number | Promise<number>,
): Promise<number> {
  const ended = work.then(() => true);
  let largest = 0;
  do largest = Math.max(largest, await sample());
  while (!(await Promise.race([ended, sleep(sampleMs, false)])));
  return largest;
}
