/** A custom merge policy on real nodes that sign their versions. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import tags from "../../../experiments/examples/tags.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

const source = readFileSync(
  new URL("../../../experiments/examples/tags.ts", import.meta.url),
  "utf8",
);
const patience = { timeout: 120_000, interval: 100 };
const add = (id: string) =>
  `INSERT INTO photo VALUES (1, '{"${id}":"red"}') ON CONFLICT DO UPDATE SET tags = excluded.tags`;

test("CR31, CR33: a joined cell survives a wrong module, a purge, a snapshot and a backup", async () => {
  const cluster = await plannedCluster({
    schema: tags.schema.join(),
    settings: { "db.merge_modules": ["tags.ts"] },
  });
  const seed = ["--set", `gossip.bootstrap=${cluster.plan(0).gossip}`];
  const shows = (i: number, ...ids: string[]) =>
    expect
      .poll(
        () => cluster.node(i).rows("SELECT key FROM photo, json_each(tags)").catch(String),
        patience,
      )
      .toEqual(ids.map((id) => [id]));
  // As `npm init` writes it.
  writeFileSync(`${cluster.dir}/package.json`, '{"type": "commonjs"}');
  writeFileSync(`${cluster.dir}/tags.ts`, source);
  writeFileSync(`${cluster.dir}/edited.ts`, `${source}// edited`);
  const first = await cluster.start(0, seed);
  await cluster.start(1, [...seed, "--set", `db.merge_modules=${cluster.dir}/edited.ts`]);
  await cluster.meet();
  const stream = await first.post("/v1/subscriptions", "SELECT tags FROM photo WHERE id = 1");
  const lines = (stream.body as ReadableStream<Uint8Array>).getReader();
  onTestFinished(() => lines.cancel().catch(() => {}));
  await first.commit([add("a")]);
  await first.commit([add("b")]);
  for (let seen = ""; !seen.includes(JSON.stringify('{"a":"red","b":"red"}')); )
    seen += Buffer.from((await lines.read()).value as Uint8Array).toString();

  // The nodes hold back each other's writes, which makes them concurrent.
  await cluster.node(1).commit([add("c")]);
  const mismatch = /merge policy tags has version (\w+) here, not (\w+)/;
  await expect.poll(() => cluster.log(0), patience).toMatch(mismatch);
  await shows(0, "a", "b");
  await shows(1, "c");
  const logged = /^.*loaded a merge policy.*$/m.exec(cluster.log(0))?.[0];
  expect(logged).toContain(mismatch.exec(cluster.log(0))?.[1]);
  // The first node's module does not accept the version under which the second has written.
  await cluster.stop(1, "SIGKILL");
  const changed = await cluster.start(1, seed);
  await expect
    .poll(async () => (await changed.status()).problems?.map(({ code }) => code), patience)
    .toContain("policy_changed");
  const accepts = JSON.stringify(mismatch.exec(cluster.log(0))?.slice(1));
  writeFileSync(`${cluster.dir}/tags.ts`, source.replace("  join(", `accepts: ${accepts}, join(`));
  for (const i of [0, 1]) {
    await cluster.stop(i, "SIGKILL");
    await cluster.start(i, seed);
    await shows(i, "a", "b", "c");
  }

  await cluster.meet();
  await cluster
    .node(0)
    .transact([
      "WITH RECURSIVE s(i) AS (SELECT 2 UNION ALL SELECT i + 1 FROM s WHERE i < 3000) INSERT INTO photo SELECT i, '{}' FROM s",
    ]);
  await cluster.node(0).commit(["DELETE FROM photo WHERE id > 1"]);
  const highest = async (metric: string) =>
    Math.max(...(await Promise.all(cluster.nodes.map((node) => node.metric(metric)))));
  await expect.poll(() => highest("patina_collections_total"), patience).toBeGreaterThan(0);
  // The first round may precede the delete's arrival. A second one after the backup would leave the restored node behind.
  await expect.poll(() => highest("patina_db_tombstones"), patience).toBe(0);
  await cluster.start(2, seed);
  await shows(2, "a", "b", "c");
  expect(cluster.log(2)).toMatch(/was rebuilt from/);
  // A rebuild starts the node again in the same process.
  const versions = () => cluster.log(2).match(/(?<=loaded a merge policy.*version\W+)\w+/g) ?? [];
  await expect.poll(() => versions().length, patience).toBeGreaterThan(1);
  expect(new Set(versions()).size).toBe(1);

  const { configFile, dbPath } = cluster.plan(2);
  const backup = `${cluster.dir}/backup.db`;
  expect(await patina(["backup", backup, "-c", configFile])).toMatchObject({ status: 0 });
  await cluster.stop(2);
  for (const suffix of ["", "-wal", "-shm"]) rmSync(dbPath + suffix, { force: true });
  expect(await patina(["restore", backup, "-c", configFile])).toMatchObject({ status: 0 });
  const lacking = await cluster.start(2, [...seed, "--set", "db.merge_modules="]);
  await cluster.meet();
  await cluster.node(0).commit([add("d")]);
  await expect
    .poll(async () => (await lacking.status()).db.quarantined_for?.join(), patience)
    .toContain("not loaded");
  await shows(2, "a", "b", "c");
  const codes = (await lacking.status()).problems?.map(({ code }) => code);
  expect(codes).toContain("policy_lacking");
}, 300_000);
