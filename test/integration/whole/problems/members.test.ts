/** Problems with members and voters that are away, and with nodes of other clusters. */
import { test } from "vitest";
import { nodeFolder } from "../../../../runtime/lab/whole/hosts/host.ts";
import { onWholeNodes, simulated } from "../../../support/whole-cluster.ts";
import { plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { command, commit, start } from "../../../support/whole/steps.ts";
import { listNothing, lists } from "./listed.ts";

const insert = ["INSERT INTO kv VALUES (random(), 'v')"];

test("as members fail, a node reports them, the voters, its reserve of numbers and the writes that only it has", () =>
  onWholeNodes(
    { schema: "CREATE TABLE t (id SERIAL PRIMARY KEY);", catalog: true },
    async ([a, b, c]) => {
      await command(a, "agreement", "init", "a", "b", "c", "--prefix", "locks/");
      await listNothing(a, b, c);
      c.machine.powerOff();
      await lists(b, "member_silent", "member c");
      await lists(b, "member_down", "member c");
      await lists(b, "voters_degraded", "0 more voters may fail; c is unreachable");
      await lists(b, "sequence_low", "t_id_seq");
      await a.stop();
      await lists(b, "member_stopped", "member a");
      await lists(b, "no_leader");
      await lists(b, "no_issuer");
      await commit(b, ["INSERT INTO t DEFAULT VALUES"]);
      await lists(b, "writes_unshared");
      await commit(b, ["SELECT setval('t_id_seq', 900000000)"]);
      await lists(b, "sequence_exhausted", "t_id_seq");
      await Promise.all([start(a), start(c)]);
      await listNothing(a, b, c);
    },
  ));

test("a peer without the catalog is reported until it has one", () =>
  onWholeNodes({ hosts: 2 }, async ([a, b]) => {
    const withCatalog = ["--set", "catalog.enabled=true"];
    await a.stop();
    await start(a, withCatalog);
    await lists(a, "catalog_missing", ": b");
    await b.stop();
    await start(b, withCatalog);
    await listNothing(a, b);
  }));

test("a founder that has lost its disk and runs --init again is reported as of another authority", () =>
  onWholeNodes({ hosts: 2 }, async ([a, b]) => {
    await a.stop("SIGKILL");
    a.machine.disk.remove(nodeFolder);
    a.machine.disk.makeFolder(nodeFolder);
    await start(a);
    await lists(b, "other_authority");
  }));

test("a node with another history is not ready, and is reported for a while after it has gone", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    const seed = (i: number) => ["--set", `gossip.bootstrap=${cluster.plan(i).dialled}`];
    for (const i of [0, 1]) await (await cluster.start(i, seed(i))).commit(insert);
    await cluster.stop(1);
    await cluster.start(1, seed(0));
    await lists(cluster.host(1), "not_ready", "another cluster");
    await cluster.stop(1);
    await lists(cluster.host(0), "other_cluster");
    await listNothing(cluster.host(0));
  }));

test("a new node whose seed is down reports a warning first, and then an error", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    cluster.argsOf = () => ["--set", `gossip.bootstrap=${cluster.plan(0).dialled}`];
    const { host } = await cluster.start(1);
    await lists(host, "not_ready_yet", "not joined");
    await lists(host, "not_ready", "not joined");
    await cluster.start(0);
    await listNothing(host);
  }));
