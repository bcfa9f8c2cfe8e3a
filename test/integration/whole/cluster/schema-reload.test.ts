/** Schema files that reach nodes at different times. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { kvSchema } from "../../../support/kv-schema.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { fetch } from "../../../support/whole/fetch.ts";
import { plannedCluster, startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import type { RunningNode } from "../../../support/whole/running-node.ts";

const grown = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT, owner TEXT);";
const insert = JSON.stringify(["INSERT OR REPLACE INTO kv VALUES ('a', '1', 'x')"]);
const json = { "content-type": "application/json" };

test("a version that waits for a schema does not count as applied until its rows can be read", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    const files = [0, 1].map((i) => join(cluster.dir, `schema-${i}.sql`));
    const schemaOf = (i: number): string[] => ["--set", `db.schema_paths=${files[i] as string}`];
    writeFileSync(files[0] as string, grown);
    writeFileSync(files[1] as string, kvSchema);
    const writer = await cluster.start(0, schemaOf(0));
    let behind = await cluster.start(1, schemaOf(1));
    const write = async (wait: string): Promise<unknown> => {
      const url = `${writer.api}/v1/transactions?${wait}`;
      const answer = await fetch(url, { method: "POST", headers: json, body: insert });
      return answer.json();
    };
    await poll(async () => (await writer.status()).members.alive).toBe(2);
    const { version, actor_id: actor } = (await write("wait=all&wait_timeout=2")) as {
      version: number;
      actor_id: string;
    };
    const read = async (timeout: number): Promise<unknown> => {
      const answer = await fetch(`${behind.api}/v1/queries?timeout=${timeout}`, {
        method: "POST",
        headers: { ...json, "x-patina-min-version": `${actor}:${version}` },
        body: JSON.stringify("SELECT k FROM kv"),
      });
      const lines = (await answer.text()).trim().split("\n");
      return answer.status === 200 ? JSON.parse(lines[1] as string) : answer.status;
    };
    await poll(async () => (await behind.status()).db.quarantined).toBe(1);
    expect(await read(1)).not.toEqual({ row: [1, ["a"]] });
    expect(await write("wait=all&wait_timeout=1")).toMatchObject({
      peers: { wanted: 1, applied: 0 },
    });

    const waiting = read(60);
    writeFileSync(files[1] as string, grown);
    expect((await behind.post("/v1/reload", {})).status).toBe(200);
    expect(await waiting).toEqual({ row: [1, ["a"]] });

    // The same where the new files are there at the next start.
    writeFileSync(files[0] as string, grown.replace("owner", "owner TEXT, more"));
    expect((await writer.post("/v1/reload", {})).status).toBe(200);
    await writer.commit(["INSERT INTO kv (k, more) VALUES ('b', 2)"]);
    await poll(async () => (await behind.status()).db.quarantined).toBe(1);
    await behind.end("SIGTERM");
    writeFileSync(files[1] as string, grown.replace("owner", "owner TEXT, more"));
    behind = await cluster.start(1, schemaOf(1));
    expect((await behind.status()).db.quarantined).toBe(0);
    expect(await behind.rows("SELECT more FROM kv WHERE k = 'b'")).toEqual([["2"]]);
  }));

test("log, status and metrics report how the schemas of nodes differ, and when they agree again", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2 });
    const other = join(cluster.dir, "other.sql");
    writeFileSync(other, grown);
    const nodes = await Promise.all([
      cluster.start(0),
      cluster.start(1, ["--set", `db.schema_paths=${other}`]),
    ]);
    const told = async (node: RunningNode): Promise<readonly unknown[]> => {
      const metrics = await (await fetch(`${node.api}/metrics`)).text();
      return [
        (await node.status()).schema_differences,
        /^patina_schema_differing_peers (\d+)$/m.exec(metrics)?.[1],
      ];
    };
    const timeout = 30_000;
    await poll(() => told(nodes[0]), { timeout }).toEqual([
      ["n1: kv.owner: column only there"],
      "1",
    ]);
    await poll(() => told(nodes[1]), { timeout }).toEqual([
      ["n0: kv.owner: column only here"],
      "1",
    ]);
    const schemaLines = (i: number): string[] => {
      return (
        cluster.log(i).match(/(?:INFO|WARN|ERROR) .*?nodes have .*?schemas?\b(?: again)?/g) ?? []
      );
    };
    const reload = async (i: number, file: string, schema: string): Promise<void> => {
      writeFileSync(join(cluster.dir, file), schema);
      expect((await nodes[i]?.post("/v1/reload", {}))?.status).toBe(200);
    };
    const over = async (): Promise<void> => {
      for (const node of nodes) await poll(() => told(node)).toEqual([[], "0"]);
    };
    // They were started with different files.
    for (const i of [0, 1]) {
      await poll(() => schemaLines(i), { timeout }).toEqual([
        `WARN  [n${i}] nodes have different schemas`,
      ]);
    }
    await reload(0, "schema.sql", grown);
    await over();
    // New files reach one after the other.
    const next = grown.replace("owner TEXT", "owner TEXT, more");
    await reload(0, "schema.sql", next);
    await poll(() => schemaLines(1).at(-1), { timeout }).toBe(
      "INFO  [n1] nodes have different schemas",
    );
    await reload(1, "other.sql", next);
    await over();
    for (const i of [0, 1]) {
      const last = (): string | undefined => schemaLines(i).at(-1);
      await poll(last, { timeout }).toMatch(/nodes have the same schema again/);
      const levels = schemaLines(i).map((line) => line.slice(0, 4));
      expect([levels[0], levels.at(-1)]).toEqual(["WARN", "INFO"]);
    }
    // The hash of a schema says nothing of indexes.
    const unique = `${next}; CREATE UNIQUE INDEX one_owner ON kv (owner)`;
    await reload(0, "schema.sql", unique);
    const index = "kv: UNIQUE index";
    await poll(() => told(nodes[0]), { timeout }).toEqual([
      [`n1: ${index} (owner) here, none there`],
      "1",
    ]);
    await poll(() => told(nodes[1]), { timeout }).toEqual([
      [`n0: ${index} none here, (owner) there`],
      "1",
    ]);
    await reload(1, "other.sql", unique);
    await over();
  }));

test("full-text search added by a reload finds existing rows and other nodes' writes", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 2 });
    const [a, b] = cluster.nodes as [RunningNode, RunningNode];
    await a.commit(["INSERT INTO kv VALUES ('1', 'red fox'), ('2', 'blue fox')"]);
    const search =
      "SELECT k FROM kv_fts JOIN kv ON kv.rowid = kv_fts.rowid WHERE kv_fts MATCH 'fox' ORDER BY k";
    writeFileSync(
      join(cluster.dir, "schema.sql"),
      `${kvSchema} CREATE VIRTUAL TABLE kv_fts USING fts5(v, content='kv');`,
    );
    for (const node of [a, b]) expect((await node.post("/v1/reload", {})).status).toBe(200);
    await poll(() => b.rows(search)).toEqual([["1"], ["2"]]);
    await a.commit(["DELETE FROM kv WHERE k = '1'", "INSERT INTO kv VALUES ('3', 'a fox')"]);
    await poll(() => b.rows(search)).toEqual([["2"], ["3"]]);
    await b.commit(["UPDATE kv SET v = 'hen' WHERE k = '3'"]);
    await poll(() => a.rows(search)).toEqual([["2"]]);
  }));
