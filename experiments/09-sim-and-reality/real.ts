/** The same scenarios with real processes on loopback: QUIC with certificates, one SQLite file each. */
import { cpus } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import Database from "better-sqlite3";
import { LocalCluster } from "../../runtime/lab/cluster/local-cluster.ts";
import type { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { UdpNetwork } from "../../runtime/lab/cluster/udp-network.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { halvesOf, link, type Measured, quietMs, timedPerSec, writeAfterMs } from "./setup.ts";

const schema = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT);\n";
const patienceMs = 60_000;
const filePollMs = 5;
/** Unmeasured load before that on the shared core, since code is compiled late. */
const warmUp = { perSec: 200, seconds: 10 };

interface ClusterSetup {
  readonly network?: UdpNetwork;
  readonly under?: readonly string[];
  readonly settings?: Readonly<Record<string, number>>;
}

interface Member {
  readonly name: string;
  readonly state: string;
}

/**
 * Starts a cluster in a folder of its own, hands it to `work`, and always removes it afterwards.
 */
async function withCluster<Result>(
  nodes: number,
  work: (cluster: LocalCluster) => Promise<Result>,
  { network, under = [], settings = {} }: ClusterSetup = {},
): Promise<Result> {
  await using cluster = await LocalCluster.create({ nodes, schema, network, settings });
  cluster.launch = { under };
  await cluster.startAll();
  await cluster.meet();
  return await work(cluster);
}

/** Reads the nodes' files, because a query through the API takes long on a busy machine. */
async function untilRow(
  cluster: LocalCluster,
  nodes: readonly number[],
  key: string,
): Promise<void> {
  for (const i of nodes) {
    const db = new Database(cluster.plan(i).dbPath, { readonly: true, timeout: patienceMs });
    try {
      const row = db.prepare("SELECT 1 FROM kv WHERE k = ?");
      await until(`row ${key}`, () => row.get(key) !== undefined, { everyMs: filePollMs });
    } finally {
      db.close();
    }
  }
}

/** One time for each kill: until the last of the others declares the node down. */
export async function realCrashes(nodes: number, kills: number): Promise<number[]> {
  return await withCluster(nodes, async (cluster) => {
    const times: number[] = [];
    for (let kill = 0; kill < kills; kill++) {
      const at = kill % nodes;
      const victim = cluster.node(at);
      const others = cluster.nodes.filter((node) => node !== victim);
      const killedMs = performance.now();
      await victim.end("SIGKILL");
      const down = async (node: NodeProcess): Promise<number> => {
        const knows = async () => stateOf(await membersOf(node), victim.name) === "down";
        await until(`${node.name} to declare ${victim.name} down`, knows);
        return performance.now() - killedMs;
      };
      times.push(Math.max(...(await Promise.all(others.map(down)))));
      await cluster.start(at);
      await cluster.meet();
      // Vary the moment within the others' protocol periods.
      await pause(500 + ((kill * 379) % 1000));
    }
    return times;
  });
}

/** From the commit until every other node has confirmed that it applied it. */
export async function realSpread(nodes: number, commits: number): Promise<number[]> {
  return await withCluster(nodes, async (cluster) => {
    const times: number[] = [];
    const write = async (i: number): Promise<number> => {
      const node = cluster.node(i % nodes);
      const from = performance.now();
      const sql = "INSERT INTO kv (k, v) VALUES (?, ?)";
      const answer = await node.transact(
        [[sql, [`k${i}`, "x".repeat(100)]]],
        "?wait=all&wait_timeout=10",
      );
      const tookMs = performance.now() - from;
      if (answer.version === null)
        throw new Error(`${node.name}: ${answer.results[0]?.error ?? "no version"}`);
      return Math.max(0, tookMs - answer.time * 1000);
    };
    // The first ones compile code and shape the tree.
    for (let i = 0; i < 5 * nodes; i++) await write(i);
    for (let i = 0; i < commits; i++) {
      times.push(await write(5 * nodes + i));
      await pause(20);
    }
    return times;
  });
}

/**
 * One time for each cut: from its end until the row that was written meanwhile is on the other side's nodes. With a
 * `cutMs` of 0 nothing is cut, and the time runs from the write: that is what the machine adds.
 */
export async function realCuts(nodes: number, cuts: number, cutMs: number): Promise<number[]> {
  const network = await UdpNetwork.open(nodes, "cuts");
  const halves = halvesOf(nodes);
  const measure = async (cluster: LocalCluster): Promise<number[]> => {
    const times: number[] = [];
    const write = (key: string) =>
      cluster.node(0).transact([["INSERT INTO kv (k) VALUES (?)", [key]]]);
    // The first write compiles code.
    await write("first");
    await untilRow(cluster, halves[1], "first");
    for (let cut = 0; cut < cuts; cut++) {
      await pause(quietMs + ((cut * 379) % 1000));
      if (cutMs > 0) network.cut(halves);
      const written = pause(cutMs > 0 ? writeAfterMs : 0).then(() => write(`k${cut}`));
      if (cutMs > 0) await Promise.all([pause(cutMs), written]);
      network.heal();
      const healedMs = performance.now();
      await Promise.all([untilRow(cluster, halves[1], `k${cut}`), written]);
      times.push(performance.now() - healedMs);
      await cluster.meet();
    }
    return times;
  };
  try {
    return await withCluster(nodes, measure, { network });
  } finally {
    await network.close();
  }
}

/** Large transactions over a slow link between two nodes: from each commit until the other node has it. */
export async function realLink(transactions: number): Promise<Measured> {
  const network = await UdpNetwork.open(2, "link");
  const measure = async (cluster: LocalCluster): Promise<Measured> => {
    const ms: number[] = [];
    network.weather({
      loss: 0,
      delayMs: [link.delayMs, link.delayMs],
      bytesPerSec: link.bytesPerSec,
    });
    network.carriedBytes = 0;
    for (let i = 0; i < transactions; i++) {
      await cluster
        .node(0)
        .transact(
          Array.from({ length: link.rows }, (_, row) => [
            "INSERT INTO kv (k, v) VALUES (?, ?)",
            [`k${i}/${row}`, `${"x".repeat(link.characters)}${row}`],
          ]),
        );
      const committedMs = performance.now();
      await untilRow(cluster, [1], `k${i}/0`);
      ms.push(performance.now() - committedMs);
      await pause(quietMs);
    }
    return { ms, used: network.carriedBytes / 1000 / transactions };
  };
  try {
    // One of loopback's packets of 16 kB would fill the link's queue.
    return await withCluster(2, measure, { network, settings: { "gossip.max_mtu": 1350 } });
  } finally {
    await network.close();
  }
}

/** All nodes share the first core and write in turn: from a write's request until the others have it. */
export async function realCore(nodes: number, timed: number, perSec: number): Promise<Measured> {
  const idleMs = (): number => cpus()[0]?.times.idle ?? NaN;
  const measure = async (cluster: LocalCluster): Promise<Measured> => {
    let keys = 0;
    const write = async (n: number): Promise<string> => {
      const key = `k${keys++}`;
      const insert = ["INSERT INTO kv (k, v) VALUES (?, ?)", [key, "x".repeat(100)]];
      await cluster.node(n % nodes).transact([insert]);
      return key;
    };
    await steadily(warmUp.perSec, warmUp.seconds, write);
    await pause(1000);
    const ms: number[] = [];
    const [begunMs, idleBeforeMs] = [performance.now(), idleMs()];
    const seconds = timed / timedPerSec;
    await Promise.all([
      steadily(perSec - timedPerSec, seconds, write),
      steadily(timedPerSec, seconds, async (n) => {
        const askedMs = performance.now();
        await untilRow(cluster, [...cluster.nodes.keys()], await write(n));
        ms.push(performance.now() - askedMs);
      }),
    ]);
    return { ms, used: 100 * (1 - (idleMs() - idleBeforeMs) / (performance.now() - begunMs)) };
  };
  return await withCluster(nodes, measure, { under: ["taskset", "--cpu-list", "0"] });
}

/** Begins `work` at a fixed rate, whether or not earlier calls have ended. */
async function steadily(perSec: number, seconds: number, work: (n: number) => Promise<unknown>) {
  await Promise.all(
    Array.from({ length: perSec * seconds }, (_, n) =>
      pause((1000 * n) / perSec).then(() => work(n)),
    ),
  );
}

async function membersOf(node: NodeProcess): Promise<readonly Member[]> {
  return await node.get<readonly Member[]>("/v1/members");
}

function stateOf(members: readonly Member[], name: string): string {
  // A member that is not listed has been discarded, which also counts as down.
  return members.find((member) => member.name === name)?.state ?? "down";
}
