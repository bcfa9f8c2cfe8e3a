/** The same work on one table, through each interface of a node and through the `sqlite3` shell. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatCount } from "../../runtime/cli/common/format.ts";
import { PatinaClient } from "../../runtime/client/client.ts";
import { freePorts } from "../../runtime/lab/cluster/free-ports.ts";
import { OwnCluster } from "../common/cluster-own.ts";
import { type Comparison, timeOften, timeOnce } from "./timing.ts";

const schema = `CREATE TABLE parcels (code TEXT PRIMARY KEY NOT NULL, sender TEXT, depot TEXT,
  grams INTEGER, price REAL, scanned TEXT);`;
const keyOf = (i: number): string => `p${i.toString(36).padStart(7, "0")}`;

function csvOf(rows: number): string {
  const lines = Array.from(
    { length: rows },
    (_, i) =>
      `${keyOf(i)},sender ${i % 4999},depot ${i % 37},${i % 20_011},${(i % 997) / 8},2027-01-${10 + (i % 19)} 08:00:00`,
  );
  return `code,sender,depot,grams,price,scanned\n${lines.join("\n")}\n`;
}

/** Runs a whole command, and discards what it prints. @throws Error if it fails */
async function command(cwd: string, program: string, ...words: string[]): Promise<void> {
  const env = { ...process.env, XDG_STATE_HOME: cwd };
  const child = spawn(program, words, { cwd, env, stdio: ["ignore", "ignore", "pipe"] });
  const [errors, [code]] = await Promise.all([child.stderr.toArray(), once(child, "exit")]);
  if (code !== 0) throw new Error(`${program} ${words.join(" ")}: ${errors.join("")}`);
}

type Interface = Readonly<Record<"read" | "write", (sql: string) => Promise<unknown>>>;

/** @param program the installed `patina` */
export async function tableWork(program: string, rows: number): Promise<Comparison[]> {
  await using cluster = await OwnCluster.make(1, { schema });
  const [{ dir }, [port]] = [cluster, await freePorts(1)];
  cluster.launch = { program };
  cluster.argsOf = () => [`--set=api.pg.addr=127.0.0.1:${port}`];
  await cluster.form();
  const { api } = cluster.node(0);
  const client = new PatinaClient({ address: api });
  const sqlite = (sql: string) => command(dir, "sqlite3", "plain.db", sql);
  const patina = (...words: string[]) =>
    command(dir, process.execPath, program, ...words, "--api-addr", api);
  const curl = (path: string, body: unknown) =>
    command(dir, "curl", "-sSf", `${api}/v1/${path}`, "--json", JSON.stringify(body));
  const psql = (sql: string) =>
    command(dir, "psql", `postgres://bench@127.0.0.1:${port}/patina`, "-XAt", "-c", sql);
  const interfaces: Readonly<Record<string, Interface>> = {
    HTTP: { read: (sql) => curl("queries", sql), write: (sql) => curl("transactions", [sql]) },
    client: { read: (sql) => client.query(sql).all(), write: (sql) => client.execute(sql) },
    PostgreSQL: { read: psql, write: psql },
    "command line": { read: (sql) => patina("query", sql), write: (sql) => patina("exec", sql) },
  };

  const all: Comparison[] = [];
  const add = (work: string, through: string, ms: number, peerMs: number): void =>
    void all.push({
      work,
      through,
      input: `${formatCount(rows)} rows`,
      ms,
      peer: "sqlite3",
      peerMs,
    });
  const single = async (work: string, through: string, ours: () => Promise<unknown>, sql: string) =>
    add(work, through, await timeOnce(ours), await timeOnce(() => sqlite(sql)));
  const everywhere = async (work: string, kind: keyof Interface, sql: string): Promise<void> => {
    const peerMs = await timeOften(() => sqlite(sql));
    for (const [name, one] of Object.entries(interfaces))
      add(work, name, await timeOften(() => one[kind](sql)), peerMs);
  };

  writeFileSync(join(dir, "parcels.csv"), csvOf(rows));
  await sqlite(`PRAGMA journal_mode = wal; ${schema}`);
  const line = "command line";
  const imports = ".import --csv --skip 1 parcels.csv parcels";
  await single("import", line, () => patina("import", "parcels.csv"), imports);
  const oneRow = `WHERE code = '${keyOf(rows >> 1)}'`;
  await everywhere("read one row", "read", `SELECT * FROM parcels ${oneRow}`);
  await everywhere("read all rows", "read", "SELECT * FROM parcels");
  await everywhere("sum by group", "read", "SELECT depot, sum(grams) FROM parcels GROUP BY depot");
  await everywhere("update one row", "write", `UPDATE parcels SET grams = grams + 1 ${oneRow}`);
  await everywhere("update all rows", "write", "UPDATE parcels SET grams = grams + 1");
  await single("first description", "PostgreSQL", () => psql("\\d parcels"), ".schema parcels");
  await single("export", line, () => patina("export", "export.sql"), ".dump");
  await single(
    "back up",
    line,
    () => patina("backup", join(dir, "copy.db")),
    ".backup plain-copy.db",
  );
  const drop = "ALTER TABLE parcels DROP COLUMN scanned";
  await single("drop a column", "PostgreSQL", () => psql(drop), drop);
  const remove = "DELETE FROM parcels WHERE grams > 0";
  await single("delete all rows", "client", () => client.execute(remove), remove);
  client.close();
  return all;
}
