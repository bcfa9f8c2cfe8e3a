/** A cluster of whole nodes with data of a given size. */
import type { PatinaClient } from "../../../runtime/client/client.ts";
import type { WholeCluster } from "../../../runtime/lab/whole/hosts/cluster.ts";
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import { sleep } from "../../support/whole-cluster.ts";

export const dimensions = ["rows", "tables", "instances", "liveQueries", "members"] as const;
export type Dimension = (typeof dimensions)[number];
export type Sizes = Readonly<Record<Dimension, number>>;

/** What a seed draws besides the sizes. */
export interface Shape {
  readonly key: "INTEGER" | "TEXT";
  readonly tableOptions: "" | "STRICT" | "WITHOUT ROWID";
  readonly isWholeRows: boolean;
  /** Whether the instances are all of one service, or ten of each. */
  readonly isOneService: boolean;
}

export interface Fleet {
  readonly cluster: WholeCluster;
  /** Has the live queries, and answers the reads. */
  readonly reader: WholeHost;
  readonly writer: WholeHost;
  /** Has half of the instances, and no clients. */
  readonly bystander: WholeHost;
  readonly reading: PatinaClient;
  readonly writing: PatinaClient;
}

export const routesOf = (service: string): string =>
  `SELECT address, port FROM catalog_health WHERE service = '${service}' AND state <> 'critical'`;

/** Each follows all of its table, and one write changes one of its rows. */
const wideQueries = [
  "SELECT id, state FROM items",
  "SELECT owner, count(*), max(state) FROM items GROUP BY owner",
  "SELECT i.id, o.name FROM items i LEFT JOIN owners o ON o.id = i.owner",
  "SELECT service, address, port FROM catalog_health WHERE state <> 'critical'",
  routesOf("web"),
  routesOf("tiny"),
];

export function schemaOf({ key, tableOptions, isWholeRows }: Shape, { tables }: Sizes): string {
  const others = Array.from(
    { length: tables },
    (_, n) => `CREATE TABLE other${n} (id INTEGER PRIMARY KEY, v TEXT);`,
  );
  return `
    CREATE TABLE owners (id INTEGER PRIMARY KEY, name TEXT, visits INTEGER COUNTER NOT NULL DEFAULT 0);
    CREATE TABLE items ${isWholeRows ? "/* patina: whole rows */" : ""} (
      id ${key} PRIMARY KEY NOT NULL,
      owner INTEGER REFERENCES owners ON DELETE CASCADE,
      serial_number TEXT UNIQUE,
      state TEXT
    ) ${tableOptions};
    CREATE INDEX items_by_owner ON items (owner);
    ${others.join("\n")}`;
}

const numbers = (count: number): string =>
  `(WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s LIMIT ${count}) SELECT i FROM s)`;

export async function foundFleet(cluster: WholeCluster, shape: Shape, sizes: Sizes) {
  for (let n = 0; n < sizes.members; n++) cluster.addHost(`n${n}`);
  await cluster.found();
  const [writer, reader, bystander] = cluster.hosts as [WholeHost, WholeHost, WholeHost];
  const [reading, writing] = [await reader.client(), await writer.client()];
  const fleet: Fleet = { cluster, reader, writer, bystander, reading, writing };
  await fill(fleet, shape, sizes);
  for (const sql of wideQueries) follow(reading, sql);
  for (let n = 0; n < sizes.liveQueries; n++) {
    follow(reading, `SELECT state FROM items WHERE id = ${100 + n}`);
    follow(reading, routesOf(`unknown${n}`));
  }
  await sleep(15_000);
  return fleet;
}

async function fill({ writer, writing, bystander }: Fleet, shape: Shape, sizes: Sizes) {
  const service = shape.isOneService ? "'web'" : "iif(i <= 5, 'web', 'service' || (i / 5))";
  const instances = [bystander, writer].flatMap(({ name }) => [
    `INSERT INTO catalog_instances (node, id, service, port)
       SELECT '${name}', 'i' || i, ${service}, i FROM ${numbers(sizes.instances >> 1)}`,
    `INSERT INTO catalog_checks (node, id, instance, status)
       SELECT '${name}', 'c' || i, 'i' || i, 'passing' FROM ${numbers(sizes.instances >> 1)}`,
  ]);
  await writing.transaction([
    `INSERT INTO owners (id, name) SELECT i, 'owner' || i FROM ${numbers(Math.ceil(sizes.rows / 10))}`,
    `INSERT INTO items SELECT i, (i + 9) / 10, 's' || i, 'new' FROM ${numbers(sizes.rows)}`,
    ...Array.from({ length: sizes.tables }, (_, n) => `INSERT INTO other${n} VALUES (1, 'v')`),
    ...instances,
  ]);
  for (const name of ["web", "tiny"]) {
    const definition = { name, port: 80, check: { ttl: "24h", status: "passing" } };
    (await writer.consul("PUT", "/v1/agent/service/register", definition)).required();
  }
}

/** Reads the results until the node stops. */
function follow(client: PatinaClient, sql: string): void {
  void Array.fromAsync(client.subscribe(sql), () => null).catch(() => {});
}
