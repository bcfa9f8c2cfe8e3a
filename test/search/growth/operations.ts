/** What users do and what befalls them, each with the sizes that its job grows with. */
import { until } from "../../../runtime/lab/whole/hosts/cluster.ts";
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import { sleep } from "../../support/whole-cluster.ts";
import { type Dimension, type Fleet, routesOf } from "./fleet.ts";

export interface Operation {
  readonly name: string;
  /** The work may be proportional to these sizes, and to the number of members, since it is that of all nodes. */
  readonly growsWith?: readonly Dimension[];
  /** Whether it may fetch again what was sent since its condition began. Its bytes are then counted from there. */
  readonly fetchesAgain?: boolean;
  /** @param n another number at each call, from 1 to 99 */
  run(fleet: Fleet, n: number): Promise<unknown>;
}

export interface Condition {
  readonly name: string;
  readonly begin?: Operation;
  readonly end?: Operation;
}

const data = ["rows", "tables", "instances"] as const;
const everything = [...data, "liveQueries"] as const;

async function consul(host: WholeHost, method: string, path: string, body?: object) {
  (await host.consul(method, `/v1/${path}`, body)).required();
}

async function command(host: WholeHost, ...words: string[]): Promise<void> {
  const { code, stderr } = await host.run(...words);
  if (code !== 0) throw new Error(`patina ${words.join(" ")}: ${stderr}`);
}

async function throughPostgres(host: WholeHost, sql: string): Promise<void> {
  const session = host.session();
  await session.query(sql);
  session.close();
}

const write = (name: string, sql: (n: number) => string, ...growsWith: Dimension[]): Operation => ({
  name,
  growsWith,
  run: ({ writing }, n) => writing.execute(sql(n)),
});

const read = (name: string, sql: string, ...growsWith: Dimension[]): Operation => ({
  name,
  growsWith,
  run: ({ reading }) => reading.query(sql).all(),
});

/** They run several times under each condition. */
export const frequent: readonly Operation[] = [
  { name: "a second without clients", run: () => sleep(1000) },
  write("insert a row", (n) => `INSERT INTO items VALUES (${-n}, 1, 'new${n}', 'new')`),
  write("update a row", (n) => `UPDATE items SET state = 's${n}' WHERE id = 1`),
  write("delete a row", (n) => `DELETE FROM items WHERE id = ${-n}`),
  write("rename an owner", (n) => `UPDATE owners SET name = 'o${n}' WHERE id = 2`),
  write("add to a counter", () => "UPDATE owners SET visits = visits + 1 WHERE id = 2"),
  write("update all rows", (n) => `UPDATE items SET state = 'a${n}'`, "rows", "liveQueries"),
  {
    name: "update a row through PostgreSQL",
    run: ({ writer }, n) =>
      throughPostgres(writer, `UPDATE owners SET name = 'p${n}' WHERE id = 3`),
  },
  read("read a row", "SELECT * FROM items WHERE id = 1"),
  read("read all rows", "SELECT * FROM items", "rows"),
  read("query a small service", routesOf("tiny")),
  read("query a large service", routesOf("web"), "instances"),
  read("query all instances", "SELECT * FROM catalog_health", "instances"),
  { name: "look up a small service", run: ({ reader }) => reader.dig("tiny.service.consul") },
  {
    name: "look up a large service",
    growsWith: ["instances"],
    run: ({ reader }) => reader.dig("web.service.consul"),
  },
  {
    name: "ask Consul's API for a small service",
    run: ({ reader }) => consul(reader, "GET", "health/service/tiny?passing"),
  },
  {
    name: "ask Consul's API for a large service",
    growsWith: ["instances"],
    run: ({ reader }) => consul(reader, "GET", "health/service/web?passing"),
  },
  ...["tiny", "web"].map((service) => ({
    name: `a check of the ${service === "web" ? "large" : "small"} service fails and passes`,
    async run({ writer }: Fleet) {
      await consul(writer, "PUT", `agent/check/fail/service:${service}`);
      await sleep(300);
      await consul(writer, "PUT", `agent/check/pass/service:${service}`);
    },
  })),
  {
    name: "register and deregister an instance",
    async run({ writer }, n) {
      await consul(writer, "PUT", "agent/service/register", { name: "web", id: `short${n}` });
      await consul(writer, "PUT", `agent/service/deregister/short${n}`);
    },
  },
  {
    name: "subscribe to a row",
    async run({ reading }, n) {
      for await (const _ of reading.subscribe(`SELECT * FROM items WHERE id = ${n}`)) break;
    },
  },
  // It counts the rows that break a constraint. `ConflictCount` bounds the share of time for that.
  { name: "ask for the status", growsWith: data, run: ({ reader }) => reader.status() },
];

/** They run once, at the end. */
export const rare: readonly Operation[] = [
  {
    name: "add a column",
    growsWith: ["tables"],
    async run({ writer }) {
      await throughPostgres(writer, "ALTER TABLE other0 ADD COLUMN w TEXT");
      // The nodes then compare their schemas.
      await sleep(3000);
    },
  },
  {
    name: "delete all rows, and revert that",
    growsWith: ["rows", "liveQueries"],
    async run({ writer, writing }) {
      const { version } = await writing.execute("DELETE FROM owners");
      await command(writer, "revert", `${writer.name}:${version}`, "--yes");
    },
  },
  { name: "purge", growsWith: everything, run: ({ writer }) => command(writer, "purge") },
  { name: "back up", growsWith: data, run: ({ writer }) => command(writer, "backup", "copy.db") },
  {
    name: "restart",
    growsWith: data,
    async run({ cluster, bystander }) {
      await bystander.stop();
      bystander.args = [];
      bystander.start();
      await cluster.ready(bystander);
    },
  },
  {
    name: "join",
    growsWith: data,
    async run({ cluster }) {
      const host = cluster.addHost("new");
      cluster.join(host);
      await cluster.ready(host);
    },
  },
];

async function untilBystanderIs(state: string, { reading, bystander }: Fleet): Promise<void> {
  const sql = "SELECT state = 'alive' FROM catalog_members WHERE name = ?";
  await until(`the bystander is ${state}`, async () => {
    const [[isAlive] = []] = await reading.query(sql, [bystander.name]).all();
    return (isAlive === 1) === (state === "alive");
  });
  await sleep(5000);
}

export const conditions: readonly Condition[] = [
  { name: "healthy" },
  {
    name: "with a silent host",
    begin: {
      name: "a host falls silent",
      growsWith: ["instances", "liveQueries"],
      run(fleet) {
        fleet.bystander.machine.isPaused = true;
        return untilBystanderIs("silent", fleet);
      },
    },
    end: {
      name: "a silent host returns",
      growsWith: everything,
      run(fleet) {
        fleet.bystander.machine.isPaused = false;
        return untilBystanderIs("alive", fleet);
      },
    },
  },
  {
    name: "on a stalled node",
    begin: {
      name: "a node stalls",
      growsWith: ["instances", "liveQueries"],
      async run({ reader, writing }) {
        await until("the file is locked", () => reader.lockDatabase());
        await writing.execute("UPDATE other0 SET v = 'waits'");
        await sleep(5000);
      },
    },
    end: {
      name: "a stall ends",
      growsWith: everything,
      // The node has kept a small backlog in memory, and fetches a large one again.
      fetchesAgain: true,
      run({ reader }) {
        reader.machine.disk.foreignLock?.release();
        return sleep(10_000);
      },
    },
  },
];
