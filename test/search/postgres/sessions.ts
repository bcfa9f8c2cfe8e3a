/**
 * Interleaves the transactions of three sessions on a node, and compares every answer with a PostgreSQL server's. At
 * READ COMMITTED the server runs the same interleaving. At the stricter levels it runs each transaction when that has
 * committed, with its failed and undone statements. With a short lock_timeout a wait shows as 55P03, so no result
 * depends on timing.
 */
import fc from "fast-check";
import pg from "pg";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { scriptOptions, wrongUse } from "../../script-options.ts";
import { everything, fill, schemas, statement } from "./session-statements.ts";

const usage = "usage: npm run search:sessions -- URL-OF-A-POSTGRESQL-SERVER [HOW MANY] [SEED]";
const [url = "", count = "200", seed = "1"] = scriptOptions(usage, {
  allowPositionals: true,
}).positionals;
if (!URL.canParse(url) || !(Number(count) > 0)) wrongUse("give a server's URL", usage);

const levels = ["READ COMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"];
const history = fc.tuple(
  fc.constantFrom(...levels),
  fc.array(fc.tuple(fc.nat(2), statement), { minLength: 1, maxLength: 60, size: "max" }),
);
const [waits, conflicts] = ["ERROR 55P03", "ERROR 40001"];
const counts = { statements: 0, waits: 0, early: 0, conflicts: 0, wrong: 0 };

const isWrite = (text: string): boolean => /^(INSERT|UPDATE|DELETE|WITH)/.test(text);
/** Whether the result of a write depends on rows that it does not lock. Only that may conflict at READ COMMITTED. */
const usesOtherRows = (text: string): boolean => isWrite(text) && /SELECT|USING|NOTHING/.test(text);

async function answer(client: pg.Client, text: string): Promise<string> {
  try {
    const { rowCount, rows } = await client.query({ text, rowMode: "array" });
    const lines = rows.map(String);
    return `${rowCount}: ${(/RETURNING|random/.test(text) ? lines.sort() : lines).join(" | ")}`;
  } catch (error) {
    return `ERROR ${(error as pg.DatabaseError).code}`;
  }
}

/** A savepoint lets the transaction go on after an error. */
async function guarded(client: pg.Client, text: string): Promise<string> {
  await client.query("SAVEPOINT step");
  const given = await answer(client, text);
  if (given.startsWith("ERROR") && text !== "COMMIT") await client.query("ROLLBACK TO step");
  return given;
}

const [port = 0] = await freePorts(1);
const space = `search_${process.pid}`;

/** A session on the node, and its twin on the server. */
class Session {
  readonly ours = new pg.Client({ host: "127.0.0.1", port, user: "search" });
  readonly theirs = new pg.Client({ connectionString: url, options: `-c search_path=${space}` });
  /** Null if it sends no BEGIN. */
  level: string | null = null;
  /** Whether another session has committed since the transaction's first statement. */
  isOvertaken = false;
  #seen: [text: string, got: string][] = [];
  /** Whether it has writes that are not undone, and had any at its savepoint. */
  #writes = { now: false, saved: false };

  async begin(): Promise<void> {
    [this.#seen, this.#writes] = [[], { now: false, saved: false }];
    if (this.level === null) return;
    await this.ours.query(`ROLLBACK; BEGIN ISOLATION LEVEL ${this.level}; SAVEPOINT s`);
    await this.theirs.query("ROLLBACK; BEGIN; SAVEPOINT s");
  }

  ask(client: pg.Client, text: string): Promise<string> {
    return this.level === null ? answer(client, text) : guarded(client, text);
  }

  /** @returns false if the two may have different rows from here on. @throws if the node's answer is wrong */
  async check(text: string, got: string, isSerial: boolean): Promise<boolean> {
    if (this.#seen.length === 0) this.isOvertaken = false;
    if (got === conflicts) {
      const mayConflict = isSerial || this.#seen.some(([earlier]) => usesOtherRows(earlier));
      if (!this.isOvertaken || !mayConflict) throw new Error(`40001 without a cause: ${text}`);
      counts.conflicts++;
      await this.begin();
      return true;
    }
    if (got === waits && (isSerial || text.includes("random"))) return true;
    this.#seen.push([text, got]);
    const writes = this.#writes;
    writes.now ||= isWrite(text) && !got.startsWith("ERROR");
    if (text === "SAVEPOINT s") writes.saved = writes.now;
    if (text === "ROLLBACK TO s") writes.now = writes.saved;
    let isSame = true;
    if (!isSerial || this.level === null) isSame = await this.#compare(text, got);
    // A transaction without writes has its place in the serial order before its COMMIT.
    else if (text === "COMMIT" && writes.now)
      for (const step of this.#seen) await this.#compare(...step);
    if (text === "COMMIT" || this.level === null) await this.begin();
    return isSame;
  }

  async #compare(text: string, got: string): Promise<boolean> {
    const drawn = `WHERE id IN (${got.slice(3).replace("|", ",") || "NULL"}) $&`;
    const wanted = await this.ask(this.theirs, text.replace("ORDER BY random()", drawn));
    if (got === wanted) {
      counts.waits += Number(got === waits);
      return true;
    }
    // Which of two obstacles a statement meets first is not defined.
    const bothFail = [got, wanted].every((one) => /^ERROR (23|55P03)/.test(one));
    // A node judges constraints by the committed rows, without waiting to see whether they change.
    if (!bothFail && !(wanted === waits && text.includes("DO NOTHING")))
      throw new Error(`${text} gives ${got}, and in PostgreSQL ${wanted}`);
    counts.early++;
    return bothFail || got === "0: ";
  }
}

const sessions = [new Session(), new Session(), new Session()] as const;
const [single] = sessions;
const clients = sessions.flatMap(({ ours, theirs }) => [ours, theirs]);

async function run(level: string, steps: readonly [number, string][], told: string[]) {
  for (const client of clients)
    await client.query("ROLLBACK; SELECT pg_advisory_unlock_all(); SET lock_timeout = 2");
  for (const client of [single.ours, single.theirs]) await client.query(fill);
  for (const session of sessions.slice(1)) await Object.assign(session, { level }).begin();
  const isSerial = level !== "READ COMMITTED";
  for (const [i, text] of [...steps, [1, "COMMIT"], [2, "COMMIT"], [0, everything]] as const) {
    // These show the locks of others, which a serial run does not have.
    if (isSerial && /advisory|SKIP LOCKED/.test(text) && !text.includes("random")) continue;
    const session = sessions[i] as Session;
    const got = await session.ask(session.ours, text);
    told.push(`  session ${i}: ${text} => ${got}`);
    counts.statements++;
    if (!(await session.check(text, got, isSerial))) return;
    if (!got.startsWith("ERROR") && (session === single ? isWrite(text) : text === "COMMIT"))
      for (const other of sessions) other.isOvertaken = true;
  }
}

const settings = { "db.synchronous": "normal", "api.pg.addr": `127.0.0.1:${port}` };
const cluster = await LocalCluster.create({ nodes: 1, schema: schemas.ours, settings });
try {
  await cluster.startAll();
  for (const client of clients) await client.connect();
  await single.theirs.query(`CREATE SCHEMA ${space}; ${schemas.theirs}`);
  const options = { numRuns: Number(count), seed: Number(seed), unbiased: true };
  for (const [level, steps] of fc.sample(history, options)) {
    const told: string[] = [];
    await run(level, steps, told).catch((error: unknown) => {
      console.log(`${level}: ${(error as Error).message}\n${told.join("\n")}`);
      counts.wrong++;
      process.exitCode = 1;
    });
  }
  for (const { theirs } of sessions) await theirs.query("ROLLBACK; RESET lock_timeout");
  await single.theirs.query(`DROP SCHEMA ${space} CASCADE`);
  console.log(
    `${counts.statements} statements, seed ${seed}: ${counts.wrong} histories differ; ${counts.waits} statements wait in both, ${counts.conflicts} conflict, ${counts.early} meet another constraint or lock first`,
  );
} finally {
  await Promise.all(clients.map((client) => client.end()));
  await cluster.dispose();
}
