/** Problems with the schema, and with writes that it keeps out of the tables. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { schemaFile } from "../../../../runtime/lab/whole/hosts/cluster.ts";
import { kvSchema as schema } from "../../../support/kv-schema.ts";
import { onWholeNodes, partition, simulated } from "../../../support/whole-cluster.ts";
import { startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command, commit, start } from "../../../support/whole/steps.ts";
import { listNothing, lists } from "./listed.ts";

const insert = ["INSERT INTO kv VALUES (random(), 'v')"];

const wider = schema.replace("v TEXT", "v TEXT, owner TEXT");

test("a node with older schema files reports the difference and the versions that wait, until a reload", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 2 });
    const [a, b] = [cluster.host(0), cluster.host(1)];
    writeFileSync(join(cluster.dir, "schema.sql"), wider);
    await cluster.run(0, "reload");
    await lists(b, "schema_differs", "kv.owner");
    await commit(a, ["INSERT INTO kv VALUES ('k', 'v', 'me')"]);
    await lists(b, "schema_lacking", "owner");
    await cluster.run(1, "reload");
    await listNothing(a, b);
  }));

test("TU10: a minority does not restore a dropped table", () =>
  onWholeNodes({ schema }, async ([a, b, c]) => {
    await commit(c, insert);
    c.machine.disk.write("/next.sql", "CREATE TABLE other (k TEXT PRIMARY KEY);");
    await command(c, "schema", "apply", "/next.sql", "--allow-destructive");
    const heal = partition([a, b], [c]);
    const undo = ["schema", "undo", "--allow-destructive", "--allow-absent"];
    expect((await c.run(...undo)).stderr).toMatch(/cannot copy the rows of kv without a majority/);
    heal();
    await poll(async () => (await c.run(...undo)).stderr).toEqual("");
    expect(await c.rows("SELECT v FROM kv")).toEqual([["v"]]);
  }));

test("TU10: a new primary key needs a majority; after it, outdated files are reported, and so are rows that wait for the node that changed it", () =>
  onWholeNodes({ schema }, async ([a, b, c]) => {
    const rekeyed = "CREATE TABLE kv (k TEXT, v TEXT PRIMARY KEY NOT NULL);";
    const heal = partition([a, b], [c]);
    await commit(c, insert);
    await lists(a, "member_down");
    a.machine.disk.write("/next.sql", rekeyed);
    const apply = ["schema", "apply", "/next.sql", "--allow-destructive"];
    expect(await a.run(...apply)).toMatchObject({
      stderr: expect.stringMatching(/rows of kv while members are absent: c .*--allow-absent/),
    });
    await lists(c, "member_down");
    c.machine.disk.write("/next.sql", rekeyed);
    for (const words of [
      [...apply, "--allow-absent"],
      ["schema", "adopt"],
    ])
      expect((await c.run(...words)).stderr).toMatch(/cannot copy .* without a majority.*: [ab] /);
    await command(a, ...apply, "--allow-absent");
    await lists(a, "schema_files_differ", "kv");
    a.machine.disk.write(schemaFile, rekeyed);
    await a.stop();
    heal();
    await lists(c, "schema_unapplied", "written under the old primary key");
    await start(a);
    await listNothing(a, b, c);
    expect(await b.rows("SELECT v FROM kv")).toEqual([["v"]]);
  }));

test("a conflict is reported until its row is deleted, and a canary's write until it is released", () =>
  onWholeNodes({ hosts: 2, schema: schema.replace("v TEXT", "v TEXT UNIQUE") }, async ([a, b]) => {
    const heal = partition([a], [b]);
    for (const host of [a, b]) await commit(host, insert);
    heal();
    await lists(a, "conflicts", "1 row");
    await commit(a, ["DELETE FROM kv"]);
    await listNothing(a, b);

    await command(a, "canary", "start", "kv");
    await commit(a, ["INSERT INTO kv VALUES ('k', 'new')"]);
    await lists(b, "versions_held", "1 version of the canary table kv");
    await command(a, "canary", "release", "kv");
    await listNothing(a, b);
  }));
