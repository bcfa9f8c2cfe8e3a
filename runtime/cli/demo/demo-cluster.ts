/**
 * The second half of `patina demo`: a cluster of real processes on loopback, with QUIC, fresh certificates and one
 * SQLite file per node. It writes through different nodes, kills and restarts one, and then checks that all hold the
 * same rows.
 */
import { join } from "node:path";
import { LocalCluster } from "../../lab/cluster/local-cluster.ts";
import { until } from "../../lab/cluster/until.ts";
import type { NodeProcess } from "../../lab/cluster/node-process.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import { formatCount, formatDuration, median, plural } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";
import { demoError, prepareFolder } from "./demo-folder.ts";

/** More processes than this would only be slow on one machine. */
const maxProcesses = 10;

export interface ClusterNode {
  readonly name: string;
  readonly actor_id: string;
  readonly gossip: string;
  readonly api: string;
  readonly rows: number;
  readonly hash: string;
}

export interface ClusterStory {
  readonly nodes: readonly ClusterNode[];
  /** Whether all nodes hold the same rows, and as many as were acknowledged. */
  readonly agreed: boolean;
  readonly acknowledged: number;
  /** Time from a write's commit until all nodes have it, in ms. */
  readonly spreadMs: { readonly median: number; readonly max: number };
  readonly killed: {
    readonly name: string;
    /** The number of rows written to the other nodes while the killed node was down. */
    readonly missed: number;
    /** Time from its restart until it held those rows, in ms. */
    readonly caughtUpMs: number;
  };
  readonly dir: string;
  readonly ui: string;
  readonly curl: string;
}

const schema = `CREATE TABLE services (
  name TEXT PRIMARY KEY NOT NULL,
  node TEXT,
  port INTEGER
);
`;
/** Rows written round-robin through all nodes. */
const firstRows = 30;
/** Rows written while one node is down. */
const missedRows = 50;
const agreeWithinMs = 30_000;

export class DemoCluster {
  readonly #terminal: Terminal;
  readonly #dir: string;
  readonly #count: number;
  #cluster: LocalCluster | null = null;
  #written = 0;
  #spread: number[] = [];

  /** @param dir the demo's folder; the cluster gets a subfolder of it */
  constructor(dir: string, count: number, terminal: Terminal) {
    this.#dir = join(dir, "cluster");
    this.#count = Math.min(count, maxProcesses);
    this.#terminal = terminal;
  }

  /** Starts the cluster, writes to it, kills and restarts a node, and checks that all agree. @throws CliError */
  async prove(): Promise<ClusterStory> {
    try {
      const dir = this.#dir;
      prepareFolder(dir);
      this.#cluster = await LocalCluster.create({
        dir,
        nodes: this.#count,
        schema,
        cluster: "demo",
      });
      return await this.#run(this.#cluster);
    } catch (error) {
      throw demoError(error, this.#dir);
    }
  }

  async #run(cluster: LocalCluster): Promise<ClusterStory> {
    await this.#startAll(cluster);
    await this.#write(firstRows, cluster.nodes);
    this.#say(
      `${plural(firstRows, "row")} written through ${plural(this.#count, "node")} in ` +
        `turn; median time from acknowledgement to all nodes: ${formatDuration(median(this.#spread))}`,
    );
    const killed = await this.#killAndRestart(cluster);
    // Nodes that still differ are shown in the table.
    await cluster.agree(agreeWithinMs).catch(() => {});
    const nodes = await Promise.all(cluster.plans.map((_, i) => describeNode(cluster.node(i))));
    const { api } = cluster.node(0);
    const agreed = nodes.every(
      ({ hash, rows }) => hash === nodes[0]?.hash && rows === this.#written,
    );
    return {
      nodes,
      agreed,
      acknowledged: this.#written,
      spreadMs: { median: median(this.#spread), max: Math.max(...this.#spread) },
      killed,
      dir: this.#dir,
      ui: `${api}/ui/`,
      curl: `curl -s ${api}/v1/queries -H 'content-type: application/json' -d '"SELECT * FROM services LIMIT 5"'`,
    };
  }

  async stop(): Promise<void> {
    await this.#cluster?.stopAll("SIGTERM");
  }

  #say(text: string): void {
    this.#terminal.clearProgress();
    this.#terminal.talk(`  ${text}`);
  }

  async #startAll(cluster: LocalCluster): Promise<void> {
    const { paintTalk } = this.#terminal;
    this.#terminal.talk("");
    this.#terminal.talk(
      `${paintTalk("bold", "a real cluster")}: ${this.#count} processes on loopback, QUIC with fresh certificates, one SQLite file each in ${this.#dir}`,
    );
    this.#terminal.progress("  starting…");
    const from = performance.now();
    await cluster.startAll();
    this.#terminal.progress("  waiting for the nodes to find each other…");
    await cluster.meet(agreeWithinMs);
    this.#say(
      `${plural(this.#count, "node")} started and found each other in ${formatDuration(performance.now() - from)}`,
    );
  }

  /** Writes rows through the nodes in turn. If all nodes are up, each write waits until all have it. */
  async #write(count: number, through: readonly NodeProcess[]): Promise<void> {
    for (let i = 0; i < count; i++) {
      const node = through[i % through.length] as NodeProcess;
      const n = this.#written;
      const row = [`service-${n}`, node.name, 8000 + n];
      const sql = "INSERT INTO services (name, node, port) VALUES (?, ?, ?)";
      const everybody = through.length === this.#count;
      const from = performance.now();
      const answer = await node.transact(
        [[sql, row]],
        everybody ? "?wait=all&wait_timeout=10" : "",
      );
      const tookMs = performance.now() - from;
      if (answer.version === null) {
        const why = answer.results[0]?.error ?? "no version";
        throw new CliError(exitCodes.failure, `${node.name} rejected a row: ${why}`);
      }
      if (everybody) this.#spread.push(Math.max(0, tookMs - answer.time * 1000));
      this.#written++;
    }
  }

  async #killAndRestart(cluster: LocalCluster): Promise<ClusterStory["killed"]> {
    const at = this.#count - 1;
    const victim = cluster.node(at);
    await cluster.stop(at, "SIGKILL");
    await this.#write(missedRows, cluster.nodes);
    this.#say(
      `${victim.name} was killed (kill -9 ${victim.pid}); the others accepted ` +
        `${plural(missedRows, "row")} meanwhile`,
    );
    const from = performance.now();
    const back = await cluster.start(at);
    this.#terminal.progress(`  waiting for ${back.name} to catch up…`);
    const hasAll = async () => (await back.status()).db.rows === this.#written;
    await until(`${back.name} to catch up`, hasAll, { timeoutMs: agreeWithinMs, everyMs: 25 });
    const caughtUpMs = performance.now() - from;
    this.#say(`${back.name} was restarted and caught up ${formatDuration(caughtUpMs)} later`);
    return { name: victim.name, missed: missedRows, caughtUpMs };
  }
}

async function describeNode(node: NodeProcess): Promise<ClusterNode> {
  const { db } = await node.status();
  const [[rows] = [0]] = await node.rows("SELECT count(*) FROM services");
  const { name, actorId, gossip, api } = node;
  return { name, actor_id: actorId, gossip, api, rows: Number(rows), hash: db.state_hash };
}

/** The result table, and suggestions for what to try next. */
export function clusterText(story: ClusterStory, once: boolean, terminal: Terminal): string[] {
  const { paint } = terminal;
  const { nodes, agreed, killed } = story;
  const mark = agreed ? paint("green", "✓") : paint("red", "✗");
  const words = agreed
    ? `All ${nodes.length} nodes hold the same ${formatCount(story.acknowledged)} rows, ` +
      `including ${killed.name}, which was killed during the writes.`
    : "The nodes do not hold the same rows.";
  const width = Math.max(4, ...nodes.map(({ name }) => name.length));
  const line = (cells: readonly string[]): string =>
    `  ${(cells[0] ?? "").padEnd(width)}  ${(cells[1] ?? "").padStart(5)}  ${(cells[2] ?? "").padEnd(16)}  ${cells[3] ?? ""}`;
  const lines = [
    `${mark} ${paint("bold", words)}`,
    "",
    paint("dim", line(["node", "rows", "state hash", "API"])),
    ...nodes.map(({ name, rows, hash, api }) => line([name, formatCount(rows), hash, api])),
    "",
  ];
  if (once) return lines;
  return [
    ...lines,
    `  look    ${paint("cyan", story.ui)}  shows what happens on ${nodes[0]?.name ?? ""}`,
    `  ask     ${story.curl}`,
    `  kill    any of them: kill -9 its process and watch the others continue; logs are in ${story.dir}`,
    "",
    "The nodes run until you press Ctrl-C.",
  ];
}
