/** Forms a cluster of simulated hosts as an operator would: the first runs `patina agent --init`, and the others join it. */
import type { WallClock } from "../../../../sim/host/wall-clock.ts";
import { sleep } from "../../os/builtins/timers.ts";
import { running } from "../../os/kernel/thread.ts";
import type { Simulation } from "../../os/simulation.ts";
import { nodeFolder, type NodeSettings, ports, WholeHost } from "./host.ts";

/** On a network that loses a fifth of its packets, a voter may not answer in time. An operator would repeat the command. */
const initAttempts = 8;

export interface ClusterOptions {
  /** The text of the first host's schema file. */
  readonly schema?: string;
  /** For all hosts. */
  readonly settings?: NodeSettings;
  /** Whether the nodes keep the service catalog, and answer DNS and Consul's API. */
  readonly catalog?: boolean;
  /** Whether the nodes serve the clients of all hosts, and ask for no API token. */
  readonly isOpen?: boolean;
}

export const schemaFile = "/etc/patina/schema.sql";

/** The settings that simulation needs. QUIC is native code and API workers are handed real sockets, so neither can be used. */
const ofSimulation: NodeSettings = {
  "gossip.transport": "tcp",
  "api.workers": 0,
  "api.pg.addr": `127.0.0.1:${ports.postgres}`,
};

const ofCatalog: NodeSettings = {
  "catalog.enabled": true,
  "catalog.http_addr": `127.0.0.1:${ports.consul}`,
  "catalog.dns_addr": `127.0.0.1:${ports.dns}`,
};

const ofOpenNodes: NodeSettings = {
  "api.open": true,
  "api.addr": `0.0.0.0:${ports.api}`,
  "api.pg.addr": `0.0.0.0:${ports.postgres}`,
};

/** Any number of hosts may join a simulated cluster. */
export const joinTokenUses = 1_000_000;

/** Methods that return a promise must be called on `Simulation.outside`, the thread that drives the simulation. */
export class WholeCluster {
  readonly simulation: Simulation;
  /** By the numbers of their machines. */
  readonly hosts: WholeHost[] = [];
  /** At first the one that `--init` has made. */
  joinToken = "";
  readonly #options: ClusterOptions;

  constructor(simulation: Simulation, options: ClusterOptions = {}) {
    this.simulation = simulation;
    this.#options = options;
  }

  get nowMs(): number {
    return this.simulation.scheduler.nowUs / 1000;
  }

  /** Adds a machine on which no node runs yet. */
  addHost(name: string, own: NodeSettings = {}, clock?: WallClock): WholeHost {
    const { catalog = false, isOpen = false, settings } = this.#options;
    const all = {
      ...ofSimulation,
      ...(catalog && ofCatalog),
      ...(isOpen && ofOpenNodes),
      ...settings,
      ...own,
    };
    const host = new WholeHost(this.simulation, this.simulation.addMachine(name, clock), all);
    this.hosts.push(host);
    return host;
  }

  /** Starts all hosts, and waits until they are ready and know each other. @param whileAlone runs before the second joins */
  async found(whileAlone?: () => unknown): Promise<void> {
    const [founder, ...others] = this.hosts as [WholeHost, ...WholeHost[]];
    founder.machine.disk.write(schemaFile, this.#options.schema ?? "");
    founder.args = [
      "--init",
      "--token-uses",
      String(joinTokenUses),
      "--set",
      `db.schema_paths=${schemaFile}`,
    ];
    founder.start();
    await this.ready(founder);
    await whileAlone?.();
    this.joinToken = founder.machine.disk.read(`${nodeFolder}/join.token`).trim();
    for (const host of others) this.join(host);
    for (const host of this.hosts) {
      await this.ready(host);
      const knowsAll = async (): Promise<boolean> =>
        (await host.status()).members.alive === this.hosts.length;
      await until(`${host.name} knows all members`, knowsAll);
    }
  }

  /** Makes the first three hosts voters, or the first alone if there are fewer. @throws Error if that is refused */
  async startVoters(prefixes: readonly string[]): Promise<void> {
    const names = this.hosts.slice(0, this.hosts.length < 3 ? 1 : 3).map(({ name }) => name);
    const options = prefixes.flatMap((prefix) => ["--prefix", prefix]);
    const founder = this.hosts[0] as WholeHost;
    for (let attempt = 1; ; attempt++) {
      const { code, stderr } = await founder.run("agreement", "init", ...names, ...options);
      if (code === 0) return;
      if (attempt === initAttempts) throw new Error(stderr.trim());
      await sleep(1000 * attempt);
    }
  }

  /** Starts a new host's node, with the join token. */
  join(host: WholeHost, through: WholeHost = this.hosts[0] as WholeHost): void {
    host.args = ["--join", through.address, "--token", this.joinToken];
    host.start();
  }

  /** @throws Error with the end of the node's log if it exits, or is not ready in time */
  async ready(host: WholeHost, withinMs?: number): Promise<void> {
    const isOver = async (): Promise<boolean> => !host.isRunning || (await host.isReady());
    if ((await within(withinMs ?? 120_000, isOver)) && host.isRunning) return;
    throw new Error(
      `${host.name} ${host.isRunning ? "is not ready" : "has exited"}: ${host.lastWords}`,
    );
  }
}

type Condition = () => boolean | Promise<boolean>;

/** Whether the condition comes true within this much virtual time. It is tried less often as time goes on. */
export async function within(ms: number, condition: Condition): Promise<boolean> {
  const beganUs = running().nowUs;
  while (!(await condition())) {
    const pastMs = (running().nowUs - beganUs) / 1000;
    if (pastMs >= ms) return false;
    await sleep(Math.min(Math.max(50, pastMs / 8), ms - pastMs));
  }
  return true;
}

/** @param what the condition in words @throws Error unless it comes true in time */
export async function until(what: string, condition: Condition, withinMs = 60_000): Promise<void> {
  if (!(await within(withinMs, condition)))
    throw new Error(`waited in vain for ${withinMs / 1000} s until ${what}`);
}
