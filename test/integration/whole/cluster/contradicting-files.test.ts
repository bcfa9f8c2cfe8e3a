/** Schema files that define one table or column in different ways. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { removeDatabase } from "../../../../runtime/engine/writer/rebuild/database-files.ts";
import { simulated, sleep } from "../../../support/whole-cluster.ts";
import { type PlannedCluster, plannedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

const places = (columns: string): string => `CREATE TABLE place (${columns});`;
const schema = places("id INTEGER PRIMARY KEY, zip TEXT, n INTEGER");

/** Gives the host its own schema file. @returns the options that name it */
function install(cluster: PlannedCluster, i: number, text: string): string[] {
  const file = join(cluster.dir, `schema-${i}.sql`);
  writeFileSync(file, text);
  return ["--set", `db.schema_paths=${file}`];
}

async function readyz(cluster: PlannedCluster, i: number): Promise<string> {
  return await cluster
    .host(i)
    .get("/readyz")
    .then(
      ({ text }) => text,
      () => "not listening",
    );
}

test.each([
  ["id INTEGER PRIMARY KEY, zip INTEGER, n INTEGER", "place.zip: type INTEGER here, TEXT there"],
  ["id INTEGER PRIMARY KEY, zip TEXT, n INTEGER MAX", "place.n: merge policy"],
  ["id INTEGER PRIMARY KEY, zip TEXT, n INTEGER DEFAULT 1", "place.n: default 1 here, none there"],
  ["id INTEGER, zip TEXT PRIMARY KEY, n INTEGER", "place: primary key zip here, id there"],
])("RD17: a new node whose files say (%s) serves nothing until it is repaired", (columns, why) =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 3, schema });
    await Promise.all([0, 1].map((i) => cluster.start(i)));
    await cluster.node(0).commit(["INSERT INTO place VALUES (1, '007', 5)"]);
    const node = await cluster.start(2, install(cluster, 2, places(columns)));
    await poll(() => readyz(cluster, 2)).toContain(why);
    expect((await cluster.host(2).post("/v1/queries", "SELECT zip FROM place")).status).toBe(503);
    await Promise.all([0, 1].map((i) => cluster.stop(i)));
    await sleep(30_000);
    expect(await readyz(cluster, 2)).toContain(why);
    await Promise.all([0, 1].map((i) => cluster.start(i)));

    await node.end("SIGTERM");
    removeDatabase(cluster.plan(2).dbPath);
    const repaired = await cluster.start(2, install(cluster, 2, schema));
    expect(await repaired.rows("SELECT zip FROM place")).toEqual([["007"]]);
  }),
);

test("RD17: a new node joins with files that a reload could have led to", () =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 3, schema });
    await Promise.all([0, 1].map((i) => cluster.start(i)));
    await cluster.node(0).commit(["INSERT INTO place VALUES (1, '007', 5)"]);
    const grown = places("id integer primary key, zip VARCHAR(9), n INT CHECK (n > 0), city TEXT");
    const node = await cluster.start(2, install(cluster, 2, grown));
    expect(await node.rows("SELECT zip FROM place")).toEqual([["007"]]);
  }));

test.each([
  ["column", (type: string) => places(`id INTEGER PRIMARY KEY, zip TEXT, n INTEGER, code ${type}`)],
  [
    "table",
    (type: string) => `${schema} CREATE TABLE area (id SERIAL PRIMARY KEY, code ${type} NOT NULL);`,
  ],
])("SC27: a reload does not add a %s that a peer has added with another type", (_, grown) =>
  simulated(async () => {
    const cluster = await plannedCluster({ nodes: 2, schema });
    await Promise.all([0, 1].map((i) => cluster.start(i, install(cluster, i, schema))));
    const reload = async (i: number, text: string): Promise<string> => {
      install(cluster, i, text);
      return (await cluster.host(i).post("/v1/reload", {})).text;
    };
    expect(await reload(0, grown("TEXT DEFAULT ''"))).not.toContain("refused");
    await sleep(10_000);
    expect(await reload(1, grown("INTEGER DEFAULT 0"))).toMatch(
      /schema: refused: n0 has another definition \(\w+\.code: type INTEGER here, TEXT there/,
    );
    expect(await reload(1, grown("TEXT DEFAULT ''"))).not.toContain("refused");
  }),
);
