/** Both sides of a partition purge, so the side that is rebuilt has lost the signatures of its writes. */
import { expect, test } from "vitest";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { onWholeNodes, partition, sleep } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command, commit } from "../../../support/whole/steps.ts";

const schema = `
  CREATE TABLE pages (id TEXT PRIMARY KEY NOT NULL, title TEXT, views INTEGER COUNTER NOT NULL DEFAULT 0);
  CREATE TABLE audit (id INTEGER PRIMARY KEY, page TEXT);
  CREATE TRIGGER viewed AFTER UPDATE OF views ON pages BEGIN INSERT INTO audit (page) VALUES (new.id); END;`;
const patience = { timeout: 300_000 };
const view = (id: string, n: number): string =>
  `UPDATE pages SET views = views + ${n} WHERE id = '${id}'`;

async function purgeWithout(side: readonly WholeHost[], others: readonly WholeHost[]) {
  const first = side[0] as WholeHost;
  for (const { name } of others) await command(first, "members", "forget", name, "--force");
  await command(first, "purge");
}

async function expectEverywhere(hosts: readonly WholeHost[], pages: string, audits: number) {
  const sql = `SELECT (SELECT group_concat(id || '=' || views, ' ' ORDER BY id) FROM pages) || ', '
    || (SELECT count(*) FROM audit) || ' audits, ' || (SELECT count(*) FROM patina_left_out) || ' listed'`;
  const expected = `${pages}, ${audits} audits, 0 listed`;
  const shown = () => Promise.all(hosts.map(async (host) => (await host.run("query", sql)).stdout));
  const all = hosts.map(() => expect.stringContaining(expected));
  await poll(shown, patience).toEqual(all);
  await sleep(90_000);
  expect(await shown()).toEqual(all);
}

test("CT24: a node signs its own erased versions again, and they count at once", () =>
  onWholeNodes({ hosts: 2, schema }, async ([a, b]) => {
    await commit(a, ["INSERT INTO pages (id) VALUES ('home'), ('old')"], "?wait=all");
    const heal = partition([a], [b]);
    await commit(b, ["INSERT INTO pages (id) VALUES ('new'), ('brief')", view("home", 5)]);
    await commit(b, ["DELETE FROM pages WHERE id IN ('old', 'brief')", view("new", 2)]);
    await commit(a, [view("home", 1), view("old", 1)]);
    await sleep(60_000);
    await purgeWithout([b], [a]);
    await purgeWithout([a], [b]);
    heal();
    await expectEverywhere([a, b], "home=6 new=2", 4);
    expect(b.log).not.toContain("patina left-out");
  }));

test("CT25, CT40: erased increments of several nodes count once, also if a third side has the originals", () =>
  onWholeNodes({ hosts: 5, schema }, async ([a, b, c, d, e]) => {
    await commit(a, ["INSERT INTO pages (id) VALUES ('home'), ('old')"], "?wait=all");
    let heal = partition([a, b], [c, d, e]);
    await commit(c, ["INSERT INTO pages (id) VALUES ('new'), ('brief')", view("home", 5)]);
    await sleep(5000);
    await commit(d, [view("home", 20), view("new", 3)]);
    await sleep(5000);
    heal();
    heal = partition([a, b], [c, d], [e]);
    await commit(d, ["DELETE FROM pages WHERE id IN ('old', 'brief')", view("home", 100)]);
    await commit(a, [view("home", 1)]);
    await sleep(60_000);
    await purgeWithout([c, d], [a, b, e]);
    await purgeWithout([a, b], [c, d, e]);
    heal();
    await expectEverywhere([a, b, c, d, e], "home=126 new=3", 5);
  }));

test("CT27: a forgotten member's increments count, although the table has a new key and was purged", () =>
  onWholeNodes({ schema: schema.replace(/CREATE TRIGGER.*/s, "") }, async ([a, b, c]) => {
    await commit(a, ["INSERT INTO pages (id, title) VALUES ('home', 'Home')"], "?wait=all");
    const heal = partition([a, b], [c]);
    await commit(c, [view("home", 5), "INSERT INTO pages (id, title) VALUES ('new', 'New')"]);
    await sleep(20_000);
    const pages =
      "CREATE TABLE pages (id TEXT NOT NULL, title TEXT NOT NULL, views INTEGER COUNTER NOT NULL DEFAULT 0, PRIMARY KEY (title, id))";
    const current = await command(a, "schema", "show");
    a.machine.disk.write("/next.sql", current.replace(/CREATE TABLE "?pages\b[^;]*/, pages));
    await command(a, "schema", "apply", "/next.sql", "--allow-destructive", "--allow-absent");
    await command(a, "members", "forget", "c");
    expect((await a.run("purge")).stdout).toContain("keeps rows from before schema change");
    heal();
    await expectEverywhere([a, b, c], "home=5 new=0", 0);
    const { stdout } = await a.run("purge", "--json");
    expect(JSON.parse(stdout).members[0]).toMatchObject({ name: "a", state: "erased" });
  }));
