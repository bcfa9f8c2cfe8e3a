/** What speaks for the cluster succeeds only if it is true, on every side of a partition. */
import { rmSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ports } from "../../../../runtime/lab/whole/hosts/host.ts";
import { kvSchema } from "../../../support/kv-schema.ts";
import { simulated, sleep } from "../../../support/whole-cluster.ts";
import { fetch } from "../../../support/whole/fetch.ts";
import {
  type PlannedCluster,
  plannedCluster,
  startedCluster,
} from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

async function statusOf(cluster: PlannedCluster, i: number, sql: string, wait: number | string) {
  const path = `/v1/transactions?wait=${wait}&wait_timeout=2`;
  return (await cluster.host(i).post(path, [sql])).status;
}

test("WT12, WT13: a retry that changes nothing is confirmed only once the first attempt has spread", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 5 });
    const insert = "INSERT OR IGNORE INTO kv VALUES ('order', 'paid')";
    const statuses = (i: number) =>
      Promise.all([1, 2, "all", "decided"].map((wait) => statusOf(cluster, i, insert, wait)));
    cluster.cut([
      [0, 1],
      [2, 3, 4],
    ]);
    await poll(() => statusOf(cluster, 0, insert, 1)).toBe(200);
    for (const pauseMs of [0, 30_000]) {
      await sleep(pauseMs);
      for (const i of [0, 1]) expect(await statuses(i)).toEqual([200, 202, 202, 202]);
    }
    expect(await statusOf(cluster, 2, "DELETE FROM kv WHERE k = 'none'", "all")).toBe(200);

    cluster.heal();
    await poll(() => statusOf(cluster, 1, insert, "decided")).toBe(200);
    for (const node of cluster.nodes)
      expect(await node.rows("SELECT v FROM kv")).toEqual([["paid"]]);
  }));

test("WT13: wait=all is not met on one disk, although the other of two members was shut down", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 2 });
    await cluster.stop(1);
    const put = "REPLACE INTO kv VALUES ('a', 'b')";
    expect(await statusOf(cluster, 0, put, "all")).toBe(202);
    expect(await cluster.run(0, "members", "forget", "n1")).toMatchObject({ status: 0 });
    expect(await statusOf(cluster, 0, put, "all")).toBe(200);
  }));

test("WT12, WT13: only the region confirms a regional write, and its retry", () =>
  simulated(async () => {
    const schema = `${kvSchema} CREATE TABLE Near /* patina: regional */ (k TEXT PRIMARY KEY NOT NULL);`;
    const cluster = await plannedCluster({ nodes: 5, schema });
    cluster.argsOf = (i) => ["--set", `gossip.region=${i < 2 ? "east" : "west"}`];
    await cluster.startAll();
    await cluster.meet();
    const insert = (key: string, wait: number | string) =>
      statusOf(cluster, 0, `INSERT OR IGNORE INTO near VALUES ('${key}')`, wait);

    cluster.cut([
      [0, 1],
      [2, 3, 4],
    ]);
    await sleep(30_000);
    expect(await insert("a", "all")).toBe(200);
    cluster.cut([[1], [0, 2, 3, 4]]);
    await sleep(90_000);
    for (const wait of [1, 1, "all"]) expect(await insert("b", wait)).toBe(202);
  }));

test("WT14, MR06: Consul's consistent reads are current or refused, and stale ones say so", () =>
  simulated(async () => {
    const settings = { "catalog.enabled": true, "catalog.http_addr": `127.0.0.1:${ports.consul}` };
    const cluster = await startedCluster({ nodes: 3, settings });
    const ask = (i: number, path: string, init?: RequestInit) =>
      fetch(`http://n${i}:${ports.consul}/v1/${path}`, init);
    const put = (value: string) => ask(0, "kv/primary", { method: "PUT", body: value });
    const read = async (i: number, mode: string) => {
      const answer = await ask(i, `kv/primary?raw&${mode}`);
      return answer.ok ? await answer.text() : `${answer.status} ${await answer.text()}`;
    };
    const refused = expect.stringMatching(/^500 No cluster leader/);

    for (const value of ["a", "b", "c"]) {
      await put(value);
      expect(await read(2, "consistent")).toBe(value);
    }
    const index = (await ask(2, "kv/primary?raw")).headers.get("x-consul-index");
    const held = read(2, `consistent&index=${index}&wait=20s`);
    await sleep(100);
    cluster.cut([[0, 1], [2]]);
    await put("d");
    expect(await Promise.all([1, 2].map((i) => read(i, "consistent")))).toEqual(["d", refused]);
    expect(await held).toEqual(refused);

    const { headers } = await ask(2, "kv/primary?stale");
    expect(headers.get("x-consul-knownleader")).toBe("false");
    expect(Number(headers.get("x-consul-lastcontact"))).toBeGreaterThan(5000);
    const modes = ["", "stale", "max_stale=1h", "max_stale=2s"];
    expect(await Promise.all(modes.map((mode) => read(2, mode)))).toEqual(["c", "c", "c", refused]);
    expect((await ask(2, "catalog/nodes?consistent")).status).toBe(500);
    expect(await (await ask(2, "status/leader")).json()).toBe("");
    expect((await ask(1, "kv/primary")).headers.get("x-consul-lastcontact")).toBe("0");

    cluster.heal();
    await poll(async () => (await ask(2, "status/leader")).json()).not.toBe("");
    expect(await read(2, "consistent")).toBe("d");
  }));

test.each([
  ["lost", (path: string) => rmSync(path)],
  ["damaged", (path: string) => writeFileSync(path, "{")],
])(
  "MR09: a node without bootstrap nodes whose file of peers is %s decides nothing alone",
  (_, harm) =>
    simulated(async () => {
      const cluster = await plannedCluster({ nodes: 3 });
      const startFirst = () => cluster.start(0, ["--set", "gossip.bootstrap="]);
      const claim = "UPDATE kv SET v = 'ada' WHERE k = 'seat' AND v IS NULL";
      await startFirst();
      await Promise.all([1, 2].map((i) => cluster.start(i)));
      await cluster.node(1).commit(["INSERT INTO kv VALUES ('seat', NULL)"]);
      await cluster.agree();
      await sleep(2000);
      await cluster.stop(0);
      harm(`${cluster.plan(0).dbPath}-peers`);
      cluster.cut([[0], [1, 2]]);
      await startFirst();
      for (const wait of ["all", "decided"])
        expect(await statusOf(cluster, 0, claim, wait)).toBe(202);
      cluster.heal();
      await poll(() => statusOf(cluster, 0, claim, "decided")).toBe(200);
    }),
);
