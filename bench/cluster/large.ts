/** `npm run bench large`: what an operator's tasks cost on a large database, with TLS and signatures. */
import { execFile } from "node:child_process";
import { readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { OwnCluster, untilPurged } from "../common/cluster-own.ts";
import { cpuOf, cpuOfEnded, descendants } from "../common/process-use.ts";

const usage = `npm run bench large -- [--mb N] [--row-bytes N] [--part a,b] [--dir FOLDER]
  --mb         the size of the database (default 1000); the disk needs six times as much
  --row-bytes  default 3000
  --part       of start, backup, reseed (needs backup), snapshot, index, default, rewrite; fill and join always run
`;
const transactionBytes = 2e6;
const patienceMs = 3_600_000;

const schemaWith = (columns: string): string => `
  CREATE TABLE machines (id TEXT PRIMARY KEY, app INTEGER, ${columns});
  CREATE TABLE beat (id INTEGER PRIMARY KEY, n INTEGER);`;
const first = "state TEXT, config TEXT";
const numbers = "WITH RECURSIVE c (i) AS (SELECT ? UNION ALL SELECT i + 1 FROM c LIMIT ?)";

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      mb: { type: "string", default: "1000" },
      "row-bytes": { type: "string", default: "3000" },
      part: { type: "string", default: "start,backup,reseed,snapshot,index,default,rewrite" },
      dir: { type: "string", default: tmpdir() },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help) return void process.stdout.write(usage);
  const wants = (part: string): boolean => values.part.split(",").includes(part);
  const cluster = await OwnCluster.make(2, { parent: values.dir, schema: schemaWith(first) });
  try {
    await cluster.build();
    await cluster.start(0);
    const tasks = new Tasks(cluster);
    await tasks.fill(Number(values.mb) * 1e6, Number(values["row-bytes"]));
    if (wants("start")) await tasks.restart();
    if (wants("backup")) await tasks.backUp(wants("reseed"));
    await tasks.join("join by versions");
    if (wants("snapshot")) await tasks.joinBySnapshot();
    const index = wants("index") ? "CREATE INDEX by_app ON machines (app);" : "";
    const change = (what: string, columns: string) =>
      tasks.change(what, schemaWith(columns) + index);
    if (wants("index")) await change("index", first);
    const changed = "state TEXT NOT NULL DEFAULT 'new', config TEXT";
    if (wants("default")) {
      await change("default and NOT NULL", changed);
      await change("new column", `${changed}, note TEXT`);
      await change("default of that column", `${changed}, note TEXT DEFAULT 'none'`);
    }
    if (wants("rewrite")) await change("rewrite: drop a column", "config TEXT");
  } finally {
    await cluster.dispose();
  }
}

class Tasks {
  readonly #cluster: OwnCluster;
  #rows = 0;

  constructor(cluster: OwnCluster) {
    this.#cluster = cluster;
  }

  fill(bytes: number, rowBytes: number): Promise<void> {
    const count = Math.ceil(transactionBytes / rowBytes);
    const size = (): number => statSync(this.#cluster.plan(0).dbPath).size;
    const row = `printf('%014x', i), i % 50000, 'started', hex(randomblob(${rowBytes / 2}))`;
    return this.#measure("fill", [], async () => {
      for (; size() < bytes; this.#rows += count)
        await this.#write(
          0,
          `${numbers} INSERT INTO machines SELECT ${row} FROM c`,
          this.#rows,
          count,
        );
      return `${this.#rows} rows, ${Math.round(size() / 1e6)} MB`;
    });
  }

  async restart(): Promise<void> {
    await this.#cluster.stopAll("SIGKILL");
    await this.#measure("start after kill -9", [], () => this.#cluster.start(0));
    // The node looks for its absent peer before it accepts writes. That wait is no part of the next task.
    await this.#write(0, "REPLACE INTO beat VALUES (0, 0)");
  }

  async backUp(reseeds: boolean): Promise<void> {
    const cluster = this.#cluster;
    const file = join(cluster.dir, "backup.db");
    await this.#measure("backup", [0], () => this.#patina("backup", file));
    if (reseeds) {
      await cluster.stop(0);
      await this.#measure("reseed of the first node", [], async () => {
        const { reseed_id } = await this.#patina("reseed", file);
        cluster.argsOf = () => ["--set", `gossip.reseed_id=${reseed_id}`];
        await cluster.start(0);
      });
    }
    const folder = dirname(cluster.plan(0).dbPath);
    const former = readdirSync(folder).filter((name) => name.includes("-before-"));
    for (const path of [file, ...former.map((name) => join(folder, name))])
      rmSync(path, { recursive: true });
  }

  join(what: string): Promise<void> {
    return this.#measure(what, [0], async () => {
      const node = await this.#cluster.start(1);
      await until(async () => (await node.status()).db.rows >= this.#rows);
    });
  }

  /** Once deleted rows were purged, a new node needs a snapshot. */
  async joinBySnapshot(): Promise<void> {
    await this.#write(
      0,
      `${numbers} INSERT INTO beat SELECT i, 0 FROM c`,
      10,
      1000 + Math.ceil(this.#rows / 10),
    );
    await this.#write(0, "DELETE FROM beat WHERE id >= 10");
    await untilPurged(this.#cluster.node(0));
    await this.#cluster.wipe(1);
    await this.join("join by a snapshot");
  }

  async change(what: string, schema: string): Promise<void> {
    const file = join(this.#cluster.dir, "next.sql");
    writeFileSync(file, schema);
    const { pause } = await this.#patina("schema", "plan", file);
    const shape =
      "SELECT name, dflt_value FROM pragma_table_info('machines') UNION SELECT name, 0 FROM pragma_index_list('machines')";
    const shapeAt = async (i: number) => JSON.stringify(await this.#cluster.node(i).rows(shape));
    await this.#measure(what, [0, 1], async () => {
      await this.#patina("schema", "apply", "--allow-destructive", file);
      await until(async () => (await shapeAt(0)) === (await shapeAt(1)));
      return pause === undefined ? null : `the plan expected ${pause} s`;
    });
  }

  /** Prints a line, with the result of `work` if that is a text. @param writers the nodes that get small writes meanwhile */
  async #measure(
    what: string,
    writers: readonly number[],
    work: () => Promise<unknown>,
  ): Promise<void> {
    const [beganMs, beganCpu] = [performance.now(), cpuOfOthers()];
    const over = new AbortController();
    const waits = writers.map(async (i) => {
      let longestMs = 0;
      for (; !over.signal.aborted; await sleep(100)) {
        const fromMs = performance.now();
        await until(() => this.#write(i, "REPLACE INTO beat VALUES (?, 0)", i).then(() => true));
        longestMs = Math.max(longestMs, performance.now() - fromMs);
      }
      return (longestMs / 1000).toFixed(2);
    });
    const said = await work().finally(() => over.abort());
    const parts = [
      `${((performance.now() - beganMs) / 1000).toFixed(1)} s`,
      `CPU ${(cpuOfOthers() - beganCpu).toFixed(1)} s`,
    ];
    if (waits.length > 0)
      parts.push(`writes waited up to ${(await Promise.all(waits)).join(" and ")} s`);
    if (typeof said === "string") parts.push(said);
    process.stdout.write(`${what.padEnd(26)} ${parts.join(", ")}\n`);
  }

  async #write(i: number, sql: string, ...parameters: number[]): Promise<void> {
    const answer = await this.#cluster.node(i).post("/v1/transactions", [[sql, parameters]]);
    const text = await answer.text();
    if (!answer.ok) throw new Error(text);
  }

  /** Runs a command for the first node. */
  async #patina(...words: string[]): Promise<Partial<Record<"reseed_id" | "pause", number>>> {
    const all = [
      this.#cluster.launch.program as string,
      ...words,
      "--json",
      "-c",
      this.#cluster.plan(0).configFile,
    ];
    return JSON.parse((await promisify(execFile)(process.execPath, all)).stdout) as object;
  }
}

/** Errors count as "not yet": a node refuses requests while it is rebuilt, and a write may time out. */
async function until(holds: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + patienceMs; !(await holds().catch(() => false)); ) {
    if (performance.now() > endMs) throw new Error(`timed out after ${patienceMs / 1000} s`);
    await sleep(200, null, { ref: false });
  }
}

/** CPU seconds of all processes that this one has started, running or ended. */
function cpuOfOthers(): number {
  return descendants(process.pid).reduce((sum, pid) => {
    try {
      return sum + cpuOf(pid) + cpuOfEnded(pid);
    } catch {
      // It has just ended.
      return sum;
    }
  }, cpuOfEnded(process.pid));
}
