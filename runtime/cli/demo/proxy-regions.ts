/** The setting of `patina demo --proxy`: three regions on 127.0.0.1, each with a real node, a proxy and web service instances. */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import Database from "better-sqlite3";
import { EdgeProxy } from "../../../experiments/examples/proxy/proxy.ts";
import { PatinaClient } from "../../client/client.ts";
import { LocalCluster } from "../../lab/cluster/local-cluster.ts";
import { UdpNetwork } from "../../lab/cluster/udp-network.ts";

export const regions = ["london", "virginia", "oregon"] as const;
export type Region = (typeof regions)[number];

/**
 * Each region's first host runs its proxy. Virginia has two hosts, because a host that is cut off alone cannot tell a partition
 * from its own failure to receive packets.
 */
const hosts = [...regions, "virginia-b"] as const;
type Host = (typeof hosts)[number];
const regionOf = (host: number): Region => regions[host] ?? "virginia";

/** The hosts lie on a line, at these round trips from the first. */
const placesMs = [0, 90, 140, 90];
export const roundTripMs = (from: number, to: number): number =>
  Math.abs((placesMs[from] ?? 0) - (placesMs[to] ?? 0));

export interface Edge {
  readonly region: Region;
  readonly api: string;
  readonly url: string;
  readonly client: PatinaClient;
  readonly proxy: EdgeProxy;
}

export class ProxyRegions {
  readonly edges: Edge[] = [];
  /** Why a proxy has stopped following its node. */
  #failure: string | null = null;
  readonly #network: UdpNetwork;
  readonly #cluster: LocalCluster;
  readonly #instances = new Map<string, Server>();
  #cutOff: Region | null = null;
  #lock: Database.Database | null = null;

  private constructor(network: UdpNetwork, cluster: LocalCluster) {
    this.#network = network;
    this.#cluster = cluster;
  }

  static async create(dir: string): Promise<ProxyRegions> {
    const network = await UdpNetwork.open(hosts.length, "demo");
    network.weather((from, to) => {
      const ms = roundTripMs(from, to) / 2;
      return { loss: 0, delayMs: [ms, ms] };
    });
    // The links carry no TCP.
    const settings = {
      "catalog.enabled": true,
      "gossip.transport": "quic",
    };
    const cluster = await LocalCluster.create({
      dir,
      nodes: hosts,
      schema: "",
      network,
      settings,
    });
    cluster.argsOf = (i) => ["--set", `gossip.region=${regionOf(i)}`];
    return new ProxyRegions(network, cluster);
  }

  get failure(): string | null {
    return this.#cluster.unexpectedExit ?? this.#failure;
  }

  async start(): Promise<void> {
    await this.#cluster.startAll();
    await this.#cluster.meet();
    for (const [i, region] of regions.entries()) {
      const { api } = this.#cluster.node(i);
      const [client, proxy] = [new PatinaClient({ address: api }), new EdgeProxy()];
      // A step waits this long for its POSTs into a region that is cut off. GETs move on sooner, with the routes.
      proxy.timeoutMs = 6000;
      proxy.follow(client, "web").catch((error: Error) => (this.#failure ??= error.message));
      const url = `http://127.0.0.1:${await listen(proxy.server)}`;
      this.edges.push({ region, api, url, client, proxy });
    }
  }

  /** Starts an instance that answers with its id, and registers it at its host's node. */
  async deploy(host: Host, id: string): Promise<void> {
    const to = hosts.indexOf(host);
    const region = regionOf(to);
    // HTTP does not pass through the links, so the instance applies their delay and cut. `Host` names the proxy.
    const server = createServer(({ headers }, response) => {
      const from = this.edges.findIndex(({ url }) => url === `http://${headers.host}`);
      if (from === -1 || regions[from] === region) response.end(`${id}\n`);
      else if (this.#cutOff !== region && this.#cutOff !== regions[from])
        setTimeout(() => response.end(`${id}\n`), roundTripMs(from, to));
    });
    this.#instances.set(id, server);
    const port = await listen(server);
    const check = { http: `http://127.0.0.1:${port}/health`, interval: "1s" };
    await this.register(host, { name: "web", id, port, check });
  }

  async register(host: Host, service: object): Promise<void> {
    const client = new PatinaClient({ address: this.#cluster.node(hosts.indexOf(host)).api });
    await client.changeServices("register", { service }).finally(() => client.close());
  }

  /** Kills the node with its instance, so that no health check is left to report it. */
  async killHost(host: Host, id: string): Promise<void> {
    await this.#cluster.stop(hosts.indexOf(host), "SIGKILL");
    this.kill(id);
  }

  /** Tells no node: the health check has to find out. */
  kill(id: string): void {
    this.#instances.get(id)?.close().closeAllConnections();
  }

  /** @param region null heals the cut */
  cutOff(region: Region | null): void {
    this.#cutOff = region;
    const sides = Map.groupBy(hosts.keys(), (i) => regionOf(i) === region);
    this.#network.cut([...sides.values()]);
  }

  /** Keeps the node from storing anything. Unlike a full disk, a lock needs no privileges and works on every system. */
  lockDatabase(host: Host): void {
    const { dbPath } = this.#cluster.plan(hosts.indexOf(host));
    this.#lock = new Database(dbPath, { fileMustExist: true });
    this.#lock.exec("BEGIN IMMEDIATE");
  }

  unlockDatabase(): void {
    this.#lock?.close();
    this.#lock = null;
  }

  /** What the host's node says about stalled members; null if it knows of none. */
  async stallSeenBy(host: Host): Promise<string | null> {
    const { problems } = await this.#cluster.node(hosts.indexOf(host)).status();
    return problems.find(({ code }) => code === "member_stalled")?.message ?? null;
  }

  async stop(): Promise<void> {
    this.unlockDatabase();
    for (const { client, proxy } of this.edges) {
      client.close();
      proxy.server.close().closeAllConnections();
    }
    for (const id of this.#instances.keys()) this.kill(id);
    await this.#cluster.stopAll("SIGKILL");
    await this.#network.close();
  }
}

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}
