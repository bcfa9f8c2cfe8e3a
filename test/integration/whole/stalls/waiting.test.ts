/** Requests that wait leave the node's capacity to all others, and are bounded themselves. */
import { expect, test } from "vitest";
import type { Reply } from "../../../../runtime/lab/whole/clients/fetch.ts";
import { onWholeNodes, sleep } from "../../../support/whole-cluster.ts";
import { commit } from "../../../support/whole/steps.ts";
import { schema, sicknesses } from "./sickness.ts";

const limit = 10;
const options = { schema, hosts: 3, catalog: true, settings: { "api.max_concurrent": limit } };

/** Sends one request more than may wait. @returns the answer to that one */
async function crowd(request: (i: number) => Promise<Reply>): Promise<string> {
  for (let i = 0; i < limit; i++, await sleep(20)) void request(i);
  return (await request(limit)).toString();
}

test("each kind of wait has its own limit, and none keeps out reads, heartbeats or other writes", () =>
  onWholeNodes(options, async ([a, b, c]) => {
    const service = { name: "web", check: { ttl: "1h", status: "passing" } };
    const isServed = async (): Promise<void> => {
      await b.rows("SELECT * FROM catalog_health");
      (await b.consul("PUT", "/v1/agent/service/register", service)).required();
      (await b.consul("PUT", "/v1/agent/check/pass/service:web")).required();
      (await b.post("/v1/services/heartbeat", { id: "web" })).required();
    };
    const write = (table: string, id: number, query = "") =>
      b.write([`INSERT INTO ${table} (id) VALUES (${id})`], query);
    const readAfter = (actor: string, version: number) =>
      b.post("/v1/queries?wait_timeout=60", "SELECT 1", {
        headers: { "x-patina-min-version": `${actor}:${version}` },
      });

    await a.session().query("BEGIN; ALTER TABLE items ADD COLUMN note text");
    expect(await crowd((i) => write("items", i))).toMatch(/^503 .*waiting for a migration/);
    sicknesses["an endless write"](c);
    expect(await crowd((i) => write("other", i, "?wait=all&wait_timeout=60"))).toMatch(/^202/);
    expect(await crowd(() => readAfter("f".repeat(32), 1))).toMatch(/^503 .*for a version/);
    await isServed();
    await commit(b, ["INSERT INTO other VALUES (100)"], "?wait=1");
    const { json } = await write("other", 101);
    (await readAfter(json.actor_id, json.version)).required();

    sicknesses["an endless write"](b);
    expect(await crowd((i) => write("other", 200 + i))).toMatch(/^503 .*write requests/);
    await isServed();
  }));

test.each(["HTTP", "PostgreSQL"])(
  "writes over %s that wait for a migration at their own node keep out neither it nor other writes",
  (protocol) =>
    onWholeNodes(options, async ([a]) => {
      await a.session().query("ALTER TABLE items RENAME TO things");
      const migration = a.session();
      await migration.query("BEGIN; ALTER TABLE things ADD COLUMN note text");
      const writes = Array.from({ length: limit }, async (_, i) => {
        const sql = `INSERT INTO things (id) VALUES (${100 + i})`;
        await sleep(20 * i);
        await (protocol === "HTTP" ? commit(a, [sql]) : a.session().query(sql));
      });
      await sleep(20 * limit + 100);
      await commit(a, ["INSERT INTO other VALUES (100)"]);
      await migration.query("COMMIT");
      await Promise.all(writes);
      expect(await a.rows("SELECT count(*) FROM things WHERE id >= 100")).toEqual([[limit]]);
    }),
);
