/** Simulated nodes with the catalog, Consul's API and a group of voters. */
import type { AgreementStatus } from "../../../../runtime/client/wire/node-status.ts";
import { ports } from "../../../../runtime/lab/whole/hosts/host.ts";
import { keysOn } from "../../../support/agreed-keys.ts";
import { until } from "../../../support/whole-cluster.ts";
import { fetch } from "../../../support/whole/fetch.ts";
import { type PlanOptions, plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

const settings = { "catalog.enabled": true, "catalog.http_addr": `127.0.0.1:${ports.consul}` };

/** No node is started, and none votes yet. */
export async function plannedGroup(options: PlanOptions = {}) {
  const cluster = await plannedCluster({ ...options, settings });
  const consul = (i: number) => `http://n${i}:${ports.consul}`;
  const first = () => cluster.plans.findIndex((_, i) => cluster.running(i) !== null);
  return {
    ...keysOn({ cluster, consul, fetch, poll }),
    cluster,
    run: (i: number, ...args: string[]) => cluster.run(i, ...args),
    /** Posts to `/v1/agreement`, by default at the first running node. Rejects with the node's answer. */
    order: async (body: object, at = first()): Promise<AgreementStatus> => {
      const answer = await cluster.host(at).post("/v1/agreement", body);
      if (answer.status !== 200) throw new Error(answer.text);
      return answer.json;
    },
    /** Waits for a leader, and returns its index. */
    leader: async (): Promise<number> => {
      let found = -1;
      await until("there is a leader", async () => {
        const { group } = await cluster.node(first()).get<AgreementStatus>("/v1/agreement");
        const leader = group?.voters.find(({ state }) => state === "leader");
        return (found = cluster.plans.findIndex(({ name }) => name === leader?.name)) >= 0;
      });
      return found;
    },
    /** @returns a function that ends the pause */
    pauseWriter: (i: number): (() => void) => {
      const writer = cluster.host(i).child("writer");
      if (writer === undefined) throw new Error(`n${i} has no writer process`);
      writer.kill("SIGSTOP");
      return () => writer.kill("SIGCONT");
    },
  };
}

/** The first three nodes vote, or one of fewer nodes. */
export async function startedGroup({ nodes = 3 } = {}) {
  const group = await plannedGroup({ nodes });
  await group.cluster.startAll();
  await poll(() => group.cluster.isReady()).toBe(true);
  const voters = nodes < 3 ? ["n0"] : ["n0", "n1", "n2"];
  await group.order({ order: "init", voters, prefixes: ["locks/", "service/"] });
  return group;
}
