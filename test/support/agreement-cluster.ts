/** Real nodes with the catalog, Consul's API and a group of voters. */
import type { AgreementStatus } from "../../runtime/client/wire/node-status.ts";
import { freePorts } from "../../runtime/lab/cluster/free-ports.ts";
import type { ClusterOptions, LocalCluster } from "../../runtime/lab/cluster/local-cluster.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { plannedCluster } from "./node-process.ts";

export interface AgreementCluster {
  readonly cluster: LocalCluster;
  /** The URL of Consul's API at node `i`, without a path. */
  readonly consul: (i: number) => string;
  /** Posts to `/v1/agreement`, by default at the first running node. Rejects with the node's answer. */
  readonly order: (body: object, at?: number) => Promise<AgreementStatus>;
  /** Waits for a leader, and returns its index. */
  readonly leader: (at?: number) => Promise<number>;
}

/** Gives each node of a cluster that has not started an address for Consul's API. */
export async function withConsulApi(cluster: LocalCluster): Promise<AgreementCluster> {
  const ports = await freePorts(cluster.plans.length);
  const address = (i: number) => cluster.plan(i).api.replace(/\d+$/, String(ports[i]));
  const { argsOf } = cluster;
  cluster.argsOf = (i) => [
    ...argsOf(i),
    "--set",
    "catalog.enabled=true",
    "--set",
    `catalog.http_addr=${address(i)}`,
  ];
  const first = () => cluster.plans.findIndex((_, i) => cluster.running(i) !== null);
  return {
    cluster,
    consul: (i) => `http://${address(i)}`,
    order: async (body, at = first()) => {
      const answer = await cluster.node(at).post("/v1/agreement", body);
      if (!answer.ok) throw new Error(await answer.text());
      return (await answer.json()) as AgreementStatus;
    },
    leader: async (at = first()) => {
      let found = -1;
      await until("a leader", async () => {
        const { group } = await cluster.node(at).get<AgreementStatus>("/v1/agreement");
        const addr = group?.voters.find(({ state }) => state === "leader")?.addr;
        return (found = cluster.plans.findIndex(({ dialled }) => dialled === addr)) >= 0;
      });
      return found;
    },
  };
}

export interface GroupOptions {
  /** The first so many nodes vote. Default: three, or one of fewer nodes. */
  readonly voters?: number;
  /** Default: `locks/` and `service/`. */
  readonly prefixes?: readonly string[];
}

/** Starts the nodes and their group. The caller disposes of the cluster. */
export async function startGroup(
  cluster: LocalCluster,
  options: GroupOptions = {},
): Promise<AgreementCluster> {
  const { voters = cluster.plans.length < 3 ? 1 : 3, prefixes = ["locks/", "service/"] } = options;
  const group = await withConsulApi(cluster);
  await cluster.startAll();
  await until("the nodes to be ready", () => cluster.isReady());
  await group.order({
    order: "init",
    voters: cluster.plans.slice(0, voters).map(({ name }) => name),
    prefixes,
  });
  return group;
}

/** By default three nodes. They end with the test. */
export async function agreementCluster(
  options: Partial<ClusterOptions> & GroupOptions = {},
): Promise<AgreementCluster> {
  return await startGroup(await plannedCluster(options), options);
}
