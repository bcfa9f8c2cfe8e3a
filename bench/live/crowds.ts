/** How long other clients wait while a crowd of subscribers arrives, stops reading or leaves. */
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import type { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { measureMemory } from "../../runtime/base/process/memory-use.ts";
import { LoadConnection } from "../common/http-load.ts";
import type { Crowd, CrowdResult } from "./crowd-worker.ts";
import { LiveStream } from "./load.ts";

export const crowdSchema = `
CREATE TABLE probe (id INTEGER PRIMARY KEY NOT NULL, n INTEGER);
CREATE TABLE big (id INTEGER PRIMARY KEY NOT NULL, v TEXT);`;

const bigRows = 20_000;
/** All rows together are 8 MB. */
const textBytes = 400;
const probeEveryMs = 20;

const one = "SELECT id, v FROM big WHERE id = $i";
const all = "SELECT id, v FROM big";

export const crowds: Readonly<Record<string, Crowd>> = {
  nobody: { clients: 0, sql: one },
  "5,000 different subscriptions": { clients: 5000, sql: one },
  "the same on one HTTP/2 connection": { clients: 5000, sql: one, isHttp2: true },
  "1,000 different ones that need a reader": {
    clients: 1000,
    sql: "SELECT v, value FROM big, json_each('[1]') WHERE big.id = $i",
  },
  "5,000 clients of one result of 200 kB": { clients: 5000, sql: `${all} WHERE id <= 500` },
  "1,000 clients that do not read 8 MB": { clients: 1000, sql: all, isDeaf: true },
  "the same, arriving over 10 s": { clients: 1000, sql: all, isDeaf: true, everyMs: 10 },
};

export interface CrowdFigures extends CrowdResult {
  /** The longest wait of each of `probeNames`, in ms. Infinity if one failed. */
  readonly longestMs: readonly number[];
  readonly peakBytes: number;
}

export const probeNames = ["new connection", "write", "line", "new subscription"] as const;

/** @param seconds how long the crowd stays after all its clients have had an answer. */
export async function measureCrowd(
  node: NodeProcess,
  crowd: Crowd,
  seconds: number,
): Promise<CrowdFigures> {
  const fill =
    "INSERT INTO big WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ?) SELECT x, printf('%.*c', ?, 'x') FROM c";
  await node.transact([[fill, [bigRows, textBytes]], "INSERT INTO probe VALUES (1, 0)"]);
  const probes = await Probes.start(node);
  const worker = new Worker(new URL("./crowd-worker.ts", import.meta.url), {
    workerData: { url: node.api, crowd },
  });
  await sleep(3000);
  probes.forget();
  worker.postMessage("arrive");
  const [result] = (await once(worker, "message")) as [CrowdResult];
  await sleep(seconds * 1000);
  await worker.terminate();
  await sleep(2000);
  return { ...result, ...(await probes.stop()) };
}

/** Ordinary clients, each of which asks again and again. */
class Probes {
  readonly #node: NodeProcess;
  readonly #longestMs = probeNames.map(() => 0);
  readonly #loops: Promise<void>[] = [];
  #peakBytes = 0;
  #isOver = false;

  private constructor(node: NodeProcess) {
    this.#node = node;
  }

  static async start(node: NodeProcess): Promise<Probes> {
    const probes = new Probes(node);
    await probes.#start();
    return probes;
  }

  async #start(): Promise<void> {
    const { api } = this.#node;
    const connection = await LoadConnection.open(api);
    let heard = (): void => {};
    // The crowd's large result, so that its end would be noticed.
    await LiveStream.open(api, all, () => heard());
    let n = 0;
    this.#repeat(async () => {
      await this.#time("new connection", async () => {
        const fresh = await LoadConnection.open(api);
        await post(fresh, "/v1/queries", "SELECT n FROM probe WHERE id = 1");
        fresh.close();
      });
    });
    this.#repeat(async () => {
      const line = new Promise<void>((resolve) => (heard = resolve));
      const write = [["UPDATE big SET v = ? WHERE id = 1", [`text ${++n}`]]];
      await this.#time("write", () => post(connection, "/v1/transactions", write));
      await this.#time("line", () => line);
    });
    this.#repeat(async () => {
      const statement = ["SELECT n FROM probe WHERE id = ?", [++n]];
      await this.#time("new subscription", async () =>
        (await LiveStream.open(api, statement, () => {})).close(),
      );
      await sleep(100);
    });
    this.#repeat(() => {
      this.#peakBytes = Math.max(this.#peakBytes, measureMemory(this.#node.pid)?.bytes ?? 0);
      return sleep(200);
    });
  }

  #repeat(probe: () => Promise<void>): void {
    const loop = async (): Promise<void> => {
      for (; !this.#isOver; await sleep(probeEveryMs)) await probe();
    };
    this.#loops.push(loop());
  }

  async #time(name: (typeof probeNames)[number], work: () => Promise<void>): Promise<void> {
    const i = probeNames.indexOf(name);
    const beganMs = performance.now();
    const tookMs = await Promise.race([
      work().then(
        () => performance.now() - beganMs,
        (error: unknown) => {
          if (this.#longestMs[i] !== Infinity) process.stderr.write(`${name}: ${String(error)}\n`);
          return Infinity;
        },
      ),
      sleep(20_000, Infinity, { ref: false }),
    ]);
    this.#longestMs[i] = Math.max(this.#longestMs[i] ?? 0, tookMs);
  }

  forget(): void {
    this.#longestMs.fill(0);
  }

  async stop(): Promise<Pick<CrowdFigures, "longestMs" | "peakBytes">> {
    this.#isOver = true;
    await Promise.all(this.#loops);
    return { longestMs: this.#longestMs, peakBytes: this.#peakBytes };
  }
}

async function post(connection: LoadConnection, path: string, body: unknown): Promise<void> {
  const answer = await connection.post(path, JSON.stringify(body));
  if (answer.status !== 200) throw new Error(`${answer.status} ${answer.body}`);
}
