/** The same scenarios with real processes on loopback: QUIC with certificates, one SQLite file each. */
import { mkdtempSync, rmSync } from "node:fs";
import { cpus, tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { type NodePlan, writeCluster } from "../../runtime/lab/cluster/cluster-files.ts";
import { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { UdpNetwork } from "../../runtime/lab/cluster/udp-network.ts";
import { halvesOf, link, type Measured, quietMs, timedPerSec, writeAfterMs } from "./setup.ts";

const schema = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT);\n";
const patienceMs = 60_000;
const pollMs = 50;
const filePollMs = 5;
/** Unmeasured load before that on the shared core, since code is compiled late. */
const warmUp = { perSec: 200, seconds: 10 };

interface Member {
  readonly name: string;
  readonly state: string;
}

/**
 * Starts a cluster in a folder of its own, hands it to `work`, and always removes it afterwards.
 */
async function withCluster<Result>(
  nodes: number,
  work: (cluster: Cluster) => Promise<Result>,
  { network, under = [] }: { network?: UdpNetwork; under?: readonly string[] } = {},
): Promise<Result> {
  const dir = mkdtempSync(join(tmpdir(), "patina-experiment-"));
  const names = Array.from({ length: nodes }, (_, i) => `n${i}`);
  const places = network === undefined ? {} : { place: (i: number) => network.place(i) };
  const plans = await writeCluster({ dir, names, schema, ...places });
  network?.connect(plans.map(({ gossip }) => gossip));
  const cluster = new Cluster(dir, plans, under);
  try {
    await cluster.startAll();
    return await work(cluster);
  } finally {
    await cluster.stop();
    rmSync(dir, { recursive: true, force: true });
  }
}

class Cluster {
  readonly nodes: NodeProcess[] = [];
  readonly #dir: string;
  readonly #plans: readonly NodePlan[];
  readonly #under: readonly string[];

  constructor(dir: string, plans: readonly NodePlan[], under: readonly string[]) {
    this.#under = under;
    this.#dir = dir;
    this.#plans = plans;
  }

  async startAll(): Promise<void> {
    const started = await Promise.allSettled(this.#plans.map((_, i) => this.#start(i)));
    for (const each of started) if (each.status === "fulfilled") this.nodes.push(each.value);
    for (const each of started) if (each.status === "rejected") throw each.reason as Error;
    await this.everybodyKnown();
  }

  async restart(i: number): Promise<void> {
    this.nodes[i] = await this.#start(i);
    await this.everybodyKnown();
  }

  async everybodyKnown(): Promise<void> {
    for (const node of this.nodes) {
      await until(
        async () =>
          (await membersOf(node)).filter(({ state }) => state === "alive").length ===
          this.#plans.length,
      );
    }
  }

  /** Reads the nodes' files, because a query through the API takes long on a busy machine. */
  async untilRow(nodes: readonly number[], key: string): Promise<void> {
    for (const i of nodes) {
      const { dbPath } = this.#plans[i] as NodePlan;
      const db = new Database(dbPath, { readonly: true, timeout: patienceMs });
      try {
        const row = db.prepare("SELECT 1 FROM kv WHERE k = ?");
        await until(() => row.get(key) !== undefined, filePollMs);
      } finally {
        db.close();
      }
    }
  }

  async stop(): Promise<void> {
    await Promise.all(
      this.nodes.filter(({ running }) => running).map((node) => node.end("SIGKILL")),
    );
  }

  #start(i: number): Promise<NodeProcess> {
    const { name, configFile } = this.#plans[i] as NodePlan;
    return NodeProcess.start({
      name,
      configFile,
      logFile: join(this.#dir, `${name}.log`),
      under: this.#under,
    });
  }
}

/** One time for each kill: until the last of the others declares the node down. */
export async function realCrashes(nodes: number, kills: number): Promise<number[]> {
  return await withCluster(nodes, async (cluster) => {
    const times: number[] = [];
    for (let kill = 0; kill < kills; kill++) {
      const at = kill % nodes;
      const victim = cluster.nodes[at] as NodeProcess;
      const others = cluster.nodes.filter((node) => node !== victim);
      const killedMs = performance.now();
      await victim.end("SIGKILL");
      const down = async (node: NodeProcess): Promise<number> => {
        await until(async () => stateOf(await membersOf(node), victim.name) === "down");
        return performance.now() - killedMs;
      };
      times.push(Math.max(...(await Promise.all(others.map(down)))));
      await cluster.restart(at);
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
      const node = cluster.nodes[i % nodes] as NodeProcess;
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
  const measure = async (cluster: Cluster): Promise<number[]> => {
    const times: number[] = [];
    const write = (key: string) =>
      (cluster.nodes[0] as NodeProcess).transact([["INSERT INTO kv (k) VALUES (?)", [key]]]);
    // The first write compiles code.
    await write("first");
    await cluster.untilRow(halves[1], "first");
    for (let cut = 0; cut < cuts; cut++) {
      await pause(quietMs + ((cut * 379) % 1000));
      if (cutMs > 0) network.cut(halves);
      const written = pause(cutMs > 0 ? writeAfterMs : 0).then(() => write(`k${cut}`));
      if (cutMs > 0) await Promise.all([pause(cutMs), written]);
      network.heal();
      const healedMs = performance.now();
      await Promise.all([cluster.untilRow(halves[1], `k${cut}`), written]);
      times.push(performance.now() - healedMs);
      await cluster.everybodyKnown();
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
  const measure = async (cluster: Cluster): Promise<Measured> => {
    const ms: number[] = [];
    network.weather({
      loss: 0,
      delayMs: [link.delayMs, link.delayMs],
      bytesPerSec: link.bytesPerSec,
    });
    network.carriedBytes = 0;
    for (let i = 0; i < transactions; i++) {
      await (cluster.nodes[0] as NodeProcess).transact(
        Array.from({ length: link.rows }, (_, row) => [
          "INSERT INTO kv (k, v) VALUES (?, ?)",
          [`k${i}/${row}`, `${"x".repeat(link.characters)}${row}`],
        ]),
      );
      const committedMs = performance.now();
      await cluster.untilRow([1], `k${i}/0`);
      ms.push(performance.now() - committedMs);
      await pause(quietMs);
    }
    return { ms, used: network.carriedBytes / 1000 / transactions };
  };
  try {
    return await withCluster(2, measure, { network });
  } finally {
    await network.close();
  }
}

/** All nodes share the first core and write in turn: from a write's request until the others have it. */
export async function realCore(nodes: number, timed: number, perSec: number): Promise<Measured> {
  const idleMs = (): number => cpus()[0]?.times.idle ?? NaN;
  const measure = async (cluster: Cluster): Promise<Measured> => {
    let keys = 0;
    const write = async (n: number): Promise<string> => {
      const key = `k${keys++}`;
      const insert = ["INSERT INTO kv (k, v) VALUES (?, ?)", [key, "x".repeat(100)]];
      await (cluster.nodes[n % nodes] as NodeProcess).transact([insert]);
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
        await cluster.untilRow([...cluster.nodes.keys()], await write(n));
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
  // A member that is not listed has been forgotten, which also counts as down.
  return members.find((member) => member.name === name)?.state ?? "down";
}

async function until(holds: () => boolean | Promise<boolean>, everyMs = pollMs): Promise<void> {
  const end = performance.now() + patienceMs;
  while (!(await holds())) {
    if (performance.now() > end)
      throw new Error(`a cluster of processes took more than ${patienceMs / 1000} s`);
    await pause(everyMs);
  }
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
