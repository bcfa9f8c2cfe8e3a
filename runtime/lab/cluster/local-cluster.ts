/** A cluster of real nodes on this machine: one process for each node, and one folder for all their files. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Status } from "../../client/wire/node-status.ts";
import type { BadNetwork } from "./bad-network.ts";
import { type ClusterPlan, type NodePlan, writeCluster } from "./cluster-files.ts";
import { NodeProcess, type NodeProcessOptions } from "./node-process.ts";
import { until, WaitTimeout } from "./until.ts";

export interface ClusterOptions extends Omit<ClusterPlan, "dir" | "names" | "place"> {
  /** Default: a new temporary folder. */
  readonly dir?: string;
  /** The nodes' names, or their number, which names them n0, n1 and so on. */
  readonly nodes: number | readonly string[];
  /** Carries the traffic between the nodes. The caller closes it. */
  readonly network?: BadNetwork | undefined;
}

export type Launch = Pick<NodeProcessOptions, "env" | "program" | "under">;

/** Lets the first node found the cluster without the others. */
const newCluster = ["--set", "gossip.new_cluster=true"];

export class LocalCluster {
  readonly dir: string;
  readonly plans: readonly NodePlan[];
  /** Extra command-line arguments for every start of node `i`. */
  argsOf: (i: number) => readonly string[] = () => [];
  /** How every node is started. */
  launch: Launch = {};
  /** Describes the first node that ended without a call of `stop`. */
  unexpectedExit: string | null = null;
  readonly #network: BadNetwork | undefined;
  readonly #processes = new Map<number, NodeProcess>();
  readonly #stopped = new WeakSet<NodeProcess>();

  protected constructor(dir: string, plans: readonly NodePlan[], network?: BadNetwork) {
    this.dir = dir;
    this.plans = plans;
    this.#network = network;
  }

  /** Writes the cluster's files, but starts no node. */
  static async create({ nodes, network, ...plan }: ClusterOptions): Promise<LocalCluster> {
    const dir = plan.dir ?? mkdtempSync(join(tmpdir(), "patina-cluster-"));
    const names =
      typeof nodes === "number" ? Array.from({ length: nodes }, (_, i) => `n${i}`) : nodes;
    const plans = await writeCluster({ ...plan, dir, names, place: (i) => network?.place(i) });
    network?.connect(plans.map(({ gossip }) => gossip));
    return new LocalCluster(dir, plans, network);
  }

  /** The running nodes, in the order of `plans`. */
  get nodes(): readonly NodeProcess[] {
    return this.plans.flatMap((_, i) => this.running(i) ?? []);
  }

  /** The process of node `i`; null while it is not running. */
  running(i: number): NodeProcess | null {
    const node = this.#processes.get(i);
    return node?.running === true ? node : null;
  }

  node(i: number): NodeProcess {
    const node = this.running(i);
    if (node === null) throw new Error(`${this.plan(i).name} is not running`);
    return node;
  }

  plan(i: number): NodePlan {
    return this.plans[i] as NodePlan;
  }

  logFile(i: number): string {
    return join(this.dir, `${this.plan(i).name}.log`);
  }

  log(i: number): string {
    return readFileSync(this.logFile(i), "utf8");
  }

  /** @throws NodeStartError */
  start(i: number, args: readonly string[] = [], launch = this.launch): Promise<NodeProcess> {
    // Let a first start found the cluster, since the caller may never start the others. Other releases may lack the setting.
    const mayFound = !this.#processes.has(i) && this.isOfThisRelease(launch);
    return this.#start(i, mayFound ? [...newCluster, ...args] : args, launch);
  }

  protected isOfThisRelease({ program }: Launch): boolean {
    return program === undefined;
  }

  async #start(i: number, args: readonly string[], launch: Launch): Promise<NodeProcess> {
    const { name, configFile } = this.plan(i);
    const node = await NodeProcess.start({
      ...launch,
      name,
      configFile,
      logFile: this.logFile(i),
      args: [...this.argsOf(i), ...args],
      under: [...(this.#network?.under(i) ?? []), ...(launch.under ?? [])],
    });
    this.#processes.set(i, node);
    void node.exited.then(({ code, signal }) => {
      if (this.#stopped.has(node)) return;
      this.unexpectedExit ??= `${name} ended by itself: ${signal ?? `exit code ${code}`}`;
    });
    return node;
  }

  /** Starts the nodes that are not running. A failure is thrown after the other starts, so that `stopAll` misses none. */
  async startAll(): Promise<void> {
    const starts = this.plans.flatMap((_, i) =>
      this.running(i) === null ? this.#start(i, [], this.launch) : [],
    );
    await Promise.allSettled(starts);
    await Promise.all(starts);
  }

  /** Does nothing if the node is not running. */
  async stop(i: number, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const node = this.running(i);
    if (node === null) return;
    this.#stopped.add(node);
    await node.end(signal);
  }

  async stopAll(signal: NodeJS.Signals): Promise<void> {
    await Promise.all(this.plans.map((_, i) => this.stop(i, signal)));
  }

  /** Waits until each running node has joined, and sees all of them alive. @throws WaitTimeout */
  async meet(timeoutMs?: number): Promise<void> {
    const { nodes } = this;
    for (const node of nodes) {
      const seesAll = async () => {
        const { members, phase } = await node.status();
        return members.alive >= nodes.length && phase !== "joining";
      };
      await until(`${node.name} to join all other nodes`, seesAll, { timeoutMs });
    }
  }

  /** Whether all nodes are ready and know each other, so that `wait=all` means all of them. */
  async isReady(): Promise<boolean> {
    const all = await Promise.all(this.nodes.map((node) => node.status().catch(() => null)));
    return all.every((one) => one?.ready === true && one.members.alive >= this.plans.length);
  }

  /** Waits until all running nodes hold the same rows and versions. @returns that state @throws WaitTimeout */
  async agree(timeoutMs?: number): Promise<string> {
    let states: string[] = [];
    const areEqual = async (): Promise<boolean> => {
      states = await Promise.all(
        this.nodes.map((node) => node.get<Status>("/v1/status?all_heads=true").then(stateText)),
      );
      return new Set(states).size === 1;
    };
    await until("the nodes to agree", areEqual, { timeoutMs }).catch((error: unknown) => {
      if (!(error instanceof WaitTimeout)) throw error;
      throw new WaitTimeout(`${error.message}: ${states.join(" | ")}`);
    });
    return states[0] as string;
  }

  /** Kills all nodes and removes the folder. */
  async dispose(): Promise<void> {
    await this.stopAll("SIGKILL");
    // A node's child processes may write for a moment longer.
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.dispose();
  }
}

function stateText({ db, heads }: Status): string {
  const sorted = Object.entries(heads).sort(([a], [b]) => (a < b ? -1 : 1));
  return `${db.state_hash} ${db.rows} ${JSON.stringify(sorted)}`;
}
