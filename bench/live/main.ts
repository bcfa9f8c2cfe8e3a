/**
 * `npm run bench live`: how soon subscribers learn of a write, and the cost of many subscriptions
 * and of many clients on one.
 */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { formatBytes } from "../../runtime/cli/common/format.ts";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { freshIds } from "../common/cluster-driver.ts";
import { OwnCluster, type OwnOptions } from "../common/cluster-own.ts";
import { LoadConnection, quantile, steadily } from "../common/http-load.ts";
import { crowds, crowdSchema, measureCrowd, probeNames } from "./crowds.ts";
import { LiveStream, measureDelays } from "./load.ts";
import { costly, measureNeighbours, neighbourSchema } from "./neighbours.ts";
import { cpuOfTree, useOf } from "../common/process-use.ts";

const parts = ["delay", "keyed", "fan", "costly", "crowd"] as const;
type Part = (typeof parts)[number];

const usage = `usage: npm run bench live -- [PART…] [--against URL,URL,URL] [--seconds N] [--synchronous full] [--dir DIR]

  delay           three nodes, 200 writes a second: from the answer of a write to a subscriber's line
  keyed           1,000 subscriptions by key over 100,000 rows, 1,000 changes a second: CPU of the node
  fan             10,000 clients on one subscription: memory of the node
  costly          one write makes live queries costly: how long the clients of cheap ones wait
  crowd           thousands of subscribers arrive, stop reading or leave: how long other clients wait
  --only TEXT     only the crowds whose names contain this
  --workers N     API workers of the node under test (default auto)
  --memory SIZE   its limits.memory (default auto)
  --against URLS  three nodes of another system with this API, to run delay on as well
  --seconds N     how long each load lasts (default 10)
  --synchronous X normal (default) or full, which waits for the disk at each commit
  --dir DIR       folder for the databases (default: ${tmpdir()})
`;

const rowsOfTable = 100_000;
const subscriptions = 1_000;
const clients = 10_000;
/** The number of subscriptions opened at once. */
const batch = 50;

type Row = readonly [what: string, patina: string, other: string, goal: string];

export async function run(args: readonly string[]): Promise<void> {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      against: { type: "string", default: "" },
      only: { type: "string", default: "" },
      workers: { type: "string", default: "auto" },
      memory: { type: "string", default: "auto" },
      seconds: { type: "string", default: "10" },
      synchronous: { type: "string", default: "normal" },
      dir: { type: "string", default: join(tmpdir(), "patina-bench") },
      help: { type: "boolean", default: false },
    },
  });
  const seconds = Number(values.seconds);
  const isUnknown = positionals.some((word) => !parts.includes(word as Part));
  const against = values.against.split(",").filter((url) => url !== "");
  if (values.help || isUnknown || !(seconds >= 1) || ![0, 3].includes(against.length)) {
    process.stderr.write(usage);
    process.exitCode = 2;
    return;
  }
  const options = { parent: values.dir, settings: { "db.synchronous": values.synchronous } };
  const rows: Row[] = [["", "Patina", against.length > 0 ? "the other" : "", "goal"]];
  for (const part of parts) {
    if (positionals.length > 0 && !positionals.includes(part)) continue;
    process.stderr.write(`${part}…\n`);
    if (part === "costly") {
      rows.push(...(await besideCostly(options, seconds)));
      continue;
    }
    if (part === "crowd") {
      rows.push(...(await besideCrowds(options, values, seconds)));
      continue;
    }
    const count = part === "delay" ? 3 : 1;
    await using cluster = await OwnCluster.make(count, options);
    await cluster.form();
    if (part === "delay") rows.push(...(await delays(cluster, against, seconds)));
    else if (part === "keyed") rows.push(...(await keyed(cluster, seconds)));
    else rows.push(...(await fan(cluster)));
  }
  process.stdout.write(`${formatTable(rows, ["left", "right", "right", "right"]).join("\n")}\n`);
}

/** Which nodes are written to and followed, and the goals for the median and the 99th percentile in milliseconds. */
const delayCases = [
  { what: "a subscriber on the node that is written to", writer: 1, followed: [1], goals: [2, 10] },
  { what: "a subscriber on another node", writer: 0, followed: [1], goals: [10, 30] },
  // Last, because its subscriptions outlive their clients. The subscriber on the writer's node is not counted.
  { what: "the same while every node has one", writer: 0, followed: [0, 1, 2], goals: [10, 30] },
] as const;

/** @returns for each case its median and its 99th percentile. */
async function delaysOf(urls: readonly string[], seconds: number): Promise<number[][]> {
  const figures: number[][] = [];
  for (const { writer, followed } of delayCases) {
    const found = await measureDelays({
      writer: urls[writer] as string,
      followed: followed.map((i) => urls[i] as string),
      perSecond: 200,
      seconds,
    });
    const counted = (found.length > 1 ? found.slice(1) : found).flat().sort((a, b) => a - b);
    figures.push([quantile(counted, 0.5), quantile(counted, 0.99)]);
  }
  return figures;
}

async function delays(
  cluster: OwnCluster,
  against: readonly string[],
  seconds: number,
): Promise<Row[]> {
  const own = await delaysOf(cluster.urls, seconds);
  // Running nodes would compete with the other system for the cores.
  await cluster.stopAll("SIGKILL");
  const others = against.length === 0 ? [] : await delaysOf(against, seconds);
  const text = (ms: number): string => `${ms.toFixed(1)} ms`;
  return delayCases.flatMap(({ what, goals }, i) =>
    goals.map((goal, n): Row => {
      const [ms, otherMs] = [own[i]?.[n] as number, others[i]?.[n]];
      const other = otherMs === undefined ? "" : `${text(otherMs)}, ${(otherMs / ms).toFixed(0)}×`;
      return [`${what}, ${n === 0 ? "median" : "p99"}`, text(ms), other, `≤ ${text(goal)}`];
    }),
  );
}

async function keyed(cluster: OwnCluster, seconds: number): Promise<Row[]> {
  const node = cluster.node(0);
  const firstId = freshIds();
  const fill =
    "INSERT INTO bench (id, v) WITH RECURSIVE c(x) AS (SELECT 0 UNION ALL SELECT x + 1 FROM c WHERE x < ?) SELECT ? + x, 'some text of a row' FROM c";
  await node.transact([[fill, [rowsOfTable - 1, firstId]]]);
  const idOf = (i: number): number => firstId + (i * rowsOfTable) / subscriptions;
  let lines = 0;
  const streams = await manyStreams(subscriptions, (i) => {
    const statement = ["SELECT id, v FROM bench WHERE id = ?", [idOf(i)]];
    return LiveStream.open(node.api, statement, () => lines++);
  });
  const pool = await Promise.all(Array.from({ length: 16 }, () => LoadConnection.open(node.api)));
  const write = async (n: number): Promise<void> => {
    let connection = pool.pop();
    while (connection === undefined) {
      await sleep(1);
      connection = pool.pop();
    }
    // Every tenth write hits a subscribed row.
    const id = n % 10 === 0 ? idOf(n % subscriptions) : firstId + ((n * 7919) % rowsOfTable);
    const body = JSON.stringify([["UPDATE bench SET v = ? WHERE id = ?", [`text ${n}`, id]]]);
    const answer = await connection.post("/v1/transactions", body);
    if (answer.status !== 200) throw new Error(answer.body);
    pool.push(connection);
  };
  const cpuFor = async (): Promise<number> => {
    await steadily(1000, 2000, write);
    const before = cpuOfTree(node.pid);
    await steadily(1000, seconds * 1000, write);
    return (cpuOfTree(node.pid) - before) / seconds;
  };
  const followed = await cpuFor();
  const told = lines;
  for (const stream of streams) stream.close();
  await sleep(1000);
  const alone = await cpuFor();
  for (const connection of pool) connection.close();
  const core = (part: number): string => `${part.toFixed(2)} of a core`;
  return [
    [
      `1,000 changes/s, ${subscriptions} subscriptions by key (${told} lines)`,
      core(followed),
      "",
      "",
    ],
    ["the same changes, after them", core(alone), "", ""],
    ["what the subscriptions take", core(followed - alone), "", "< 0.5 of a core"],
  ];
}

async function fan(cluster: OwnCluster): Promise<Row[]> {
  const node = cluster.node(0);
  await sleep(3000);
  const before = useOf(node.pid).pssBytes;
  const lines = new Uint32Array(clients);
  const streams = await manyStreams(clients, (i) =>
    LiveStream.open(node.api, "SELECT id, v FROM bench", () => {
      lines[i] = (lines[i] ?? 0) + 1;
    }),
  );
  await node.transact([["INSERT INTO bench (id, v) VALUES (?, 'some text')", [freshIds()]]]);
  const beganMs = performance.now();
  while (lines.includes(0)) {
    if (performance.now() - beganMs > 60_000) throw new Error("a client received nothing");
    await sleep(5);
  }
  const tookMs = performance.now() - beganMs;
  await sleep(3000);
  const after = useOf(node.pid).pssBytes;
  for (const stream of streams) stream.close();
  return [
    [`memory with ${clients} clients on one subscription`, formatBytes(after), "", "< 300 MB"],
    ["before them", formatBytes(before), "", ""],
    ["from a write until all have its line", `${tookMs.toFixed(0)} ms`, "", ""],
  ];
}

async function besideCostly(options: OwnOptions, seconds: number): Promise<Row[]> {
  const rows: Row[] = [["median / longest wait by key; in full; in a reader", "", "", ""]];
  for (const [what, queries] of Object.entries(costly)) {
    await using cluster = await OwnCluster.make(1, { ...options, schema: neighbourSchema });
    const waits = await measureNeighbours(await cluster.start(0), queries, seconds);
    const texts = waits.map(([median, longest]) => `${median.toFixed(1)} / ${longest.toFixed(0)}`);
    rows.push([`  beside ${what}`, `${texts.join("; ")} ms`, "", ""]);
  }
  return rows;
}

async function besideCrowds(
  options: OwnOptions,
  { only, workers, memory }: Readonly<Record<"only" | "workers" | "memory", string>>,
  seconds: number,
): Promise<Row[]> {
  const rows: Row[] = [[`longest wait: ${probeNames.join("; ")}`, "", "", ""]];
  for (const [what, crowd] of Object.entries(crowds)) {
    if (!what.includes(only)) continue;
    await using cluster = await OwnCluster.make(1, { ...options, schema: crowdSchema });
    cluster.argsOf = () => ["--set", `api.workers=${workers}`, "--set", `limits.memory=${memory}`];
    const found = await measureCrowd(await cluster.start(0), crowd, seconds);
    const waits = found.longestMs.map((ms) => (ms === Infinity ? "failed" : ms.toFixed(0)));
    const answered = `${(found.tookMs / 1000).toFixed(1)} s, ${found.refused} refused`;
    rows.push(
      [`  beside ${what}`, `${waits.join("; ")} ms`, "", ""],
      ["    their answers; peak memory", `${answered}; ${formatBytes(found.peakBytes)}`, "", ""],
    );
  }
  return rows;
}

async function manyStreams(
  count: number,
  open: (i: number) => Promise<LiveStream>,
): Promise<LiveStream[]> {
  const streams: LiveStream[] = [];
  for (let from = 0; from < count; from += batch) {
    const size = Math.min(batch, count - from);
    streams.push(...(await Promise.all(Array.from({ length: size }, (_, i) => open(from + i)))));
  }
  return streams;
}
