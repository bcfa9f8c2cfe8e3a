/**
 * Simulated hosts n0, n1 and so on that are configured by files, without join tokens or API tokens. The files and the methods
 * are those of `LocalCluster`, so that a test moves easily between real and simulated nodes. Use it within `simulated`.
 */
import { symlinkSync } from "node:fs";
import { dirname } from "node:path";
import type * as Client from "../../../runtime/client/client.ts";
import type * as Files from "../../../runtime/lab/cluster/cluster-files.ts";
import {
  clientModule,
  nodeFolder,
  ports,
  WholeHost,
} from "../../../runtime/lab/whole/hosts/host.ts";
import { kvSchema } from "../kv-schema.ts";
import type { Finished } from "../patina-process.ts";
import { importSimulated, partition, runningCluster } from "../whole-cluster.ts";
import { fetch } from "./fetch.ts";
import { poll } from "./poll.ts";
import { RunningNode } from "./running-node.ts";

export interface PlanOptions
  extends Partial<Pick<Files.ClusterPlan, "schema" | "settings" | "plaintext">> {
  readonly nodes?: number;
}

export class PlannedCluster {
  /** A real folder with the files of all nodes. Every host has it under the same path, and runs commands in it. */
  readonly dir: string;
  readonly plans: readonly Files.NodePlan[];
  /** Extra command-line arguments for every start of node `i`. */
  argsOf: (i: number) => readonly string[] = () => [];
  /** Ends the last `cut`. */
  heal: () => void = () => {};
  readonly #hosts: readonly WholeHost[];
  readonly #client: typeof Client;
  readonly #nodes = new Map<number, RunningNode>();

  constructor(
    dir: string,
    plans: readonly Files.NodePlan[],
    hosts: readonly WholeHost[],
    client: typeof Client,
  ) {
    this.dir = dir;
    this.plans = plans;
    this.#hosts = hosts;
    this.#client = client;
  }

  /** The running nodes, in the order of `plans`. */
  get nodes(): readonly RunningNode[] {
    return this.plans.flatMap((_, i) => this.running(i) ?? []);
  }

  running(i: number): RunningNode | null {
    return this.host(i).isRunning ? (this.#nodes.get(i) ?? null) : null;
  }

  node(i: number): RunningNode {
    const node = this.running(i);
    if (node === null) throw new Error(`n${i} is not running`);
    return node;
  }

  host(i: number): WholeHost {
    return this.#hosts[i] as WholeHost;
  }

  plan(i: number): Files.NodePlan {
    return this.plans[i] as Files.NodePlan;
  }

  log(i: number): string {
    return this.host(i).log;
  }

  /** A client on virtual time, which ends with the simulation. */
  client(...nodes: RunningNode[]): Client.PatinaClient {
    return new this.#client.PatinaClient({ address: nodes.map(({ api }) => api), fetch });
  }

  /** Runs `patina` on host `i`, with that node's configuration. */
  async run(i: number, ...args: string[]): Promise<Finished> {
    const { code, ...printed } = await this.host(i).run(...args, "-c", this.plan(i).configFile);
    return { status: code, ...printed };
  }

  /** At its first start a node may found the cluster without the others, which the caller may never start. */
  start(i: number, args: readonly string[] = []): Promise<RunningNode> {
    return this.#start(
      i,
      this.#nodes.has(i) ? args : ["--set", "gossip.new_cluster=true", ...args],
    );
  }

  async #start(i: number, args: readonly string[] = []): Promise<RunningNode> {
    const node = await RunningNode.start(this.host(i), this.plan(i), [...this.argsOf(i), ...args]);
    this.#nodes.set(i, node);
    return node;
  }

  async startAll(): Promise<void> {
    await Promise.all(this.#hosts.flatMap(({ isRunning }, i) => (isRunning ? [] : this.#start(i))));
  }

  async stop(i: number, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    await this.running(i)?.end(signal);
  }

  async stopAll(signal: NodeJS.Signals): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.end(signal)));
  }

  /** Cuts the groups of nodes off from each other, in place of an earlier cut. */
  cut(groups: readonly (readonly number[])[]): void {
    this.heal();
    this.heal = partition(...groups.map((group) => group.map((i) => this.host(i))));
  }

  /** Waits until each running node has joined, and sees all of them alive. */
  async meet(): Promise<void> {
    const unmet = async () =>
      (await this.#statuses()).filter(
        ({ members, phase }) => members.alive < this.nodes.length || phase === "joining",
      );
    await poll(unmet, patience).toHaveLength(0);
  }

  /** Whether all nodes are ready and know each other, so that `wait=all` means all of them. */
  async isReady(): Promise<boolean> {
    return (await this.#statuses()).every(
      ({ ready, members }) => ready && members.alive >= this.plans.length,
    );
  }

  /** Waits until all running nodes hold the same rows and versions. */
  async agree(): Promise<void> {
    const stateOf = ({ db, heads }: Client.Status) =>
      `${db.state_hash} ${db.rows} ${JSON.stringify(heads, Object.keys(heads).sort())}`;
    await poll(
      async () => [...new Set((await this.#statuses()).map(stateOf))],
      patience,
    ).toHaveLength(1);
  }

  #statuses(): Promise<Client.Status[]> {
    return Promise.all(this.nodes.map((node) => node.status()));
  }
}

const patience = { timeout: 180_000 };

/** By default three nodes with `kvSchema`; none is started. */
export async function plannedCluster({
  nodes = 3,
  schema = kvSchema,
  ...plan
}: PlanOptions = {}): Promise<PlannedCluster> {
  const whole = runningCluster();
  const { disk } = whole.simulation.outside.machine;
  const folder = `/cluster-${whole.hosts.length}`;
  const names = Array.from({ length: nodes }, (_, i) => `n${i}`);
  const { plaintext = false } = plan;
  const hosts = plaintext ? onOneMachine(nodes) : names.map((name) => whole.addHost(name));
  const { writeCluster } = await importSimulated<typeof Files>(
    "runtime/lab/cluster/cluster-files.ts",
  );
  const written = await writeCluster({
    ...plan,
    schema,
    dir: folder,
    names,
    ports: names.flatMap((_, i) =>
      [ports.gossip, ports.api].map((port) => (plaintext ? port + i : port)),
    ),
    place: (i) =>
      plaintext ? undefined : { gossip: (hosts[i] as WholeHost).machine.ip, api: "127.0.0.1" },
  });
  const dir = disk.realPath(folder);
  for (const host of hosts) for (const path of [dir, nodeFolder]) mount(host, path, dir);
  const plans = written.map((one) => ({
    ...one,
    configFile: disk.realPath(one.configFile),
    dbPath: disk.realPath(one.dbPath),
  }));
  return new PlannedCluster(dir, plans, hosts, await clientModule(whole.simulation));
}

/** All nodes are running and know each other. */
export async function startedCluster(options?: PlanOptions): Promise<PlannedCluster> {
  const cluster = await plannedCluster(options);
  await cluster.startAll();
  await cluster.meet();
  return cluster;
}

/** Nodes without certificates may only use loopback. They have consecutive ports, and no cut can part them. */
function onOneMachine(nodes: number): WholeHost[] {
  const { simulation, hosts } = runningCluster();
  const machine = simulation.addMachine("loopback");
  return Array.from({ length: nodes }, (_, i) => {
    const host = new WholeHost(simulation, machine, {
      "gossip.transport": "tcp",
      "api.workers": 0,
    });
    hosts.push(host);
    return Object.assign(host, { apiPort: ports.api + i });
  });
}

function mount({ machine: { disk } }: WholeHost, path: string, realFolder: string): void {
  disk.remove(path);
  disk.makeFolder(dirname(path));
  symlinkSync(realFolder, disk.realPath(path));
}
