/** Patina's nodes or Consul's servers on loopback, driven through the API and the DNS names that they share. */
import { type ChildProcess, spawn } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { join } from "node:path";
import type { AgreementStatus } from "../../runtime/client/wire/node-status.ts";
import { freePorts } from "../../runtime/lab/cluster/free-ports.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { OwnCluster } from "../common/cluster-own.ts";
import { cpuOfTree } from "../common/process-use.ts";

export const serviceCount = 100;
export const instancesEach = 10;

export interface Reply {
  readonly status: number;
  readonly index: string;
  readonly text: string;
}

/** One node or server. */
export class Server {
  readonly httpPort: number;
  readonly dnsPort: number;
  pid = 0;
  readonly #connections = new Agent({ keepAlive: true });
  readonly #resolver = new Resolver({ timeout: 2000, tries: 1 });

  constructor(httpPort: number, dnsPort: number) {
    this.httpPort = httpPort;
    this.dnsPort = dnsPort;
    this.#resolver.setServers([`127.0.0.1:${dnsPort}`]);
  }

  static async onFreePorts(count: number): Promise<Server[]> {
    const ports = await freePorts(2 * count);
    return Array.from({ length: count }, () => new Server(ports.pop() ?? 0, ports.pop() ?? 0));
  }

  /** @param sent called when the request has been written to its connection */
  get(path: string, sent?: () => void): Promise<Reply> {
    return this.#send("GET", path, "", sent);
  }

  /** @throws Error unless the status is 200 */
  async put(path: string, body: unknown = null): Promise<string> {
    const { status, text } = await this.#send("PUT", path, JSON.stringify(body));
    if (status !== 200) throw new Error(`PUT ${path}: status ${status}: ${text}`);
    return text;
  }

  /** Empty if the name has none, or the query fails. */
  addresses(service: string): Promise<string[]> {
    return this.#resolver.resolve4(`${service}.service.consul`).catch(() => []);
  }

  hangUp(): void {
    this.#connections.destroy();
  }

  #send(method: string, path: string, body: string, sent?: () => void): Promise<Reply> {
    const url = `http://127.0.0.1:${this.httpPort}/v1/${path}`;
    return new Promise((resolve, reject) => {
      request(url, { method, agent: this.#connections }, (response) => {
        const index = String(response.headers["x-consul-index"]);
        let text = "";
        response.setEncoding("utf8").on("data", (chunk) => (text += chunk));
        response.on("end", () => resolve({ status: response.statusCode ?? 0, index, text }));
        response.on("error", reject);
      })
        .on("error", reject)
        .end(body, sent);
    });
  }
}

export abstract class Fleet {
  /** Requests go to the first. For Consul that is the leader, which answers fastest. */
  readonly servers: Server[];

  constructor(servers: Server[]) {
    this.servers = servers;
  }

  abstract start(): Promise<void>;
  abstract kill(i: number): Promise<void>;
  abstract revive(i: number): Promise<void>;
  /** Waits for a leader, and returns its position. */
  abstract leader(): Promise<number>;
  abstract dispose(): Promise<void>;

  server(i: number): Server {
    return this.servers[i] as Server;
  }

  /** Seconds of CPU that all servers have used so far. */
  cpu(): number {
    return this.servers.reduce((sum, { pid }) => sum + cpuOfTree(pid), 0);
  }

  /** Registers the services `s0`, `s1`, …, each with instances on all servers. Their addresses are never called. */
  async fill(): Promise<void> {
    for (let s = 0; s < serviceCount; s++) {
      await Promise.all(
        Array.from({ length: instancesEach }, (_, i) =>
          this.server(i % this.servers.length).put("agent/service/register", {
            ID: `s${s}-${i}`,
            Name: `s${s}`,
            Address: `127.1.${s}.${i + 1}`,
            Port: 8000 + i,
            Tags: ["v1"],
            Check: { TTL: "1h", Status: "passing" },
          }),
        ),
      );
    }
    for (let s = 0; s < serviceCount; s++) {
      await until(`all instances of s${s}`, async () => {
        const { status, text } = await this.server(0).get(`health/service/s${s}?passing`);
        return status === 200 && JSON.parse(text).length === instancesEach;
      });
    }
  }
}

export class PatinaFleet extends Fleet {
  readonly cluster: OwnCluster;

  private constructor(servers: Server[], cluster: OwnCluster) {
    super(servers);
    this.cluster = cluster;
    cluster.argsOf = (i) => [
      `--set=catalog.http_addr=127.0.0.1:${this.server(i).httpPort}`,
      `--set=catalog.dns_addr=127.0.0.1:${this.server(i).dnsPort}`,
    ];
  }

  static async make(dir: string, count: number): Promise<PatinaFleet> {
    return new PatinaFleet(
      await Server.onFreePorts(count),
      await OwnCluster.make(count, { parent: dir }),
    );
  }

  async start(): Promise<void> {
    await this.cluster.form();
    for (const [i, server] of this.servers.entries()) server.pid = this.cluster.node(i).pid;
  }

  /** Makes all nodes voters. */
  async agreeOn(prefix: string): Promise<void> {
    await until("the nodes to be ready", () => this.cluster.isReady());
    const voters = this.cluster.plans.map(({ name }) => name);
    const answer = await this.cluster
      .node(0)
      .post("/v1/agreement", { order: "init", voters, prefixes: [prefix] });
    if (!answer.ok) throw new Error(await answer.text());
  }

  async leader(): Promise<number> {
    let leader = -1;
    await until("a leader", async () => {
      const { group } = await this.cluster.node(0).get<AgreementStatus>("/v1/agreement");
      const addr = group?.voters.find(({ state }) => state === "leader")?.addr;
      return (leader = this.cluster.plans.findIndex(({ dialled }) => dialled === addr)) >= 0;
    });
    return leader;
  }

  async revive(i: number): Promise<void> {
    this.server(i).pid = (await this.cluster.start(i)).pid;
  }

  async kill(i: number): Promise<void> {
    await this.cluster.stop(i, "SIGKILL");
  }

  async dispose(): Promise<void> {
    for (const server of this.servers) server.hangUp();
    await this.cluster.dispose();
  }
}

export class ConsulFleet extends Fleet {
  readonly #dir: string;
  readonly #settings: object;
  readonly #raftPorts = new Map<Server, number | undefined>();
  readonly #processes = new Map<Server, ChildProcess>();

  private constructor(servers: Server[], parent: string, settings: object) {
    super(servers);
    this.#settings = settings;
    mkdirSync(parent, { recursive: true });
    this.#dir = mkdtempSync(join(parent, "consul-"));
  }

  static async make(dir: string, settings = {}): Promise<ConsulFleet> {
    return new ConsulFleet(await Server.onFreePorts(3), dir, settings);
  }

  async start(): Promise<void> {
    const [serf, raft] = [await freePorts(3), await freePorts(3)];
    for (const [i, server] of this.servers.entries()) {
      const ports = {
        http: server.httpPort,
        dns: server.dnsPort,
        serf_lan: serf[i],
        server: raft[i],
      };
      const config = {
        node_name: `n${i}`,
        data_dir: join(this.#dir, `n${i}`),
        server: true,
        bootstrap_expect: 3,
        bind_addr: "127.0.0.1",
        retry_join: serf.map((port) => `127.0.0.1:${port}`),
        retry_interval: "1s",
        ports: { ...ports, serf_wan: -1, grpc: -1 },
        disable_update_check: true,
        ...this.#settings,
      };
      writeFileSync(this.#configFile(i), JSON.stringify(config));
      this.#raftPorts.set(server, raft[i]);
      await this.revive(i);
    }
    this.servers.unshift(...this.servers.splice(await this.leader(), 1));
  }

  #configFile(i: number): string {
    return join(this.#dir, `${this.server(i).httpPort}.json`);
  }

  async revive(i: number): Promise<void> {
    const child = spawn("consul", ["agent", "-config-file", this.#configFile(i)], {
      stdio: "ignore",
    });
    this.#processes.set(this.server(i), child);
    this.server(i).pid = child.pid ?? 0;
    await once(child, "spawn");
  }

  async leader(): Promise<number> {
    const raft = this.servers.map((server) => this.#raftPorts.get(server));
    let leader = -1;
    for (const server of this.servers) {
      await until("Consul's leader", async () => {
        const reply = await server.get("status/leader").catch(() => null);
        leader = raft.findIndex((port) => reply?.text.includes(`:${port}"`));
        return leader >= 0;
      });
    }
    return leader;
  }

  async kill(i: number): Promise<void> {
    const child = this.#processes.get(this.server(i));
    if (child?.kill("SIGKILL") === true) await once(child, "exit");
  }

  async dispose(): Promise<void> {
    for (const server of this.servers) server.hangUp();
    await Promise.all(this.servers.map((_, i) => this.kill(i)));
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
