/** A writer that answers every half second may still leave work waiting for ever longer. */
import { expect, test } from "vitest";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { onWholeNodes, sleep } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { listNothing } from "../problems/listed.ts";
import { schema as tables } from "./sickness.ts";

const schema = `${tables} CREATE TABLE files (id INTEGER PRIMARY KEY NOT NULL, content BLOB);`;
const options = { schema, hosts: 2, catalog: true };

/** Makes a sync take half a second. @returns the cure */
function slowDown({ machine: { disk } }: WholeHost): () => void {
  disk.slowFactor = 1000;
  return () => void (disk.slowFactor = 1);
}

/** Keeps as many writes waiting as a slow disk commits in four seconds. @returns a function that ends the load */
function crowd(host: WholeHost): () => void {
  const load = new AbortController();
  const client = async (id: number): Promise<void> => {
    const sql = `REPLACE INTO other VALUES (${id})`;
    while (!load.signal.aborted && (await host.write([sql])).status === 200);
  };
  for (let id = 0; id < 512; id++) void client(id);
  return () => load.abort();
}

test("ST01: a node whose clients queue for a slow disk is named, and keeps its right to migrate", () =>
  onWholeNodes(options, async ([a, b]) => {
    const cures = [slowDown(b), crowd(b)];
    // By then a node that is busy for other reasons has lost that right.
    await sleep(6000);
    expect(await a.problems()).toMatchObject([
      { message: "member b is stalled: the writer does not keep up with its work" },
    ]);
    expect(await b.problems()).toMatchObject([{ code: "store_stalled" }]);
    expect(await b.isReady()).toBe(true);
    await a.session().query("ALTER TABLE items ALTER price TYPE bigint USING price * 100");
    await b.session().query("CREATE INDEX by_price ON items (price)");
    for (const cure of cures) cure();
    await poll(() => a.problems()).toMatchObject([{ code: "schema_files_differ" }]);
  }));

test("ST01, CA11: a node that merges more slowly than a peer writes drops a failed instance in time", () =>
  onWholeNodes(options, async ([a, b]) => {
    const service = { name: "web", check: { ttl: "1h", status: "passing" } };
    const offered = async () => (await b.dig("web.service.consul")).addresses;
    (await a.consul("PUT", "/v1/agent/service/register", service)).required();
    await poll(offered).toEqual([a.machine.ip]);
    const cure = slowDown(b);
    // No two fit into one merge, and none is large enough to make its actor send notes.
    for (let id = 0; id < 16; id++)
      (await a.write([`INSERT INTO files VALUES (${id}, randomblob(900000))`])).required();
    (await a.consul("PUT", "/v1/agent/check/fail/service:web")).required();
    await sleep(5000);
    expect(await offered()).toEqual([]);
    cure();
    await listNothing(b);
  }));
