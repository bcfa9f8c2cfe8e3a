/**
 * The client of the simulated workload `session-locks`. It relies on PostgreSQL's locks or on SERIALIZABLE, as on one server. Each
 * of its jobs reads a table of entries, thinks for a moment, and adds an entry.
 */
import pg from "pg";
import { below, host, pick, postgres, repeat, report, sleep } from "../../application/program.ts";
import type { Guard, JobEvent, JobReport } from "./reports.ts";

let count = 0;

class Job {
  readonly id = `${host.name}.${Date.now().toString(36)}.${++count}`;
  readonly #session: pg.Client;
  readonly #guard: Guard;

  constructor(session: pg.Client, guard: Guard) {
    this.#session = session;
    this.#guard = guard;
  }

  /** @returns the first column of the last statement */
  async run(text: string): Promise<unknown[]> {
    const results = [await this.#session.query({ text, rowMode: "array" })].flat();
    return (results.at(-1)?.rows ?? []).map(([value]) => value);
  }

  ask(way: string): Promise<unknown[]> {
    this.tell({ is: "asked", guard: this.#guard, way });
    return this.run(way);
  }

  async read(...tables: string[]): Promise<void> {
    const queries = tables.map((table) => `SELECT id FROM ${table} WHERE guard = '${this.#guard}'`);
    const entries = (await this.run(queries.join(" UNION ALL "))) as string[];
    this.tell({ is: "read", entries });
    await sleep(100 + below(400));
  }

  insert(table: string): string {
    return `INSERT INTO ${table} (id, guard) VALUES ('${this.id}', '${this.#guard}')`;
  }

  async commit(sql = "COMMIT"): Promise<void> {
    this.tell({ is: "committing" });
    await this.run(sql);
    this.tell({ is: "committed" });
  }

  /** The usual job, in the transaction that holds the lock. */
  async finish(table: string): Promise<void> {
    await this.read(table);
    await this.run(this.insert(table));
    await this.commit();
  }

  tell(event: JobEvent): void {
    report<JobReport>({ job: this.id, ...event });
  }
}

async function underAdvisoryLock(job: Job): Promise<void> {
  const name = pick(["lock", "lock", "xact_lock", "xact_lock", "lock_shared", "xact_lock_shared"]);
  const isOfTransaction = name.startsWith("xact");
  const call = `SELECT pg_${pick(["", "", "try_"])}advisory_${name}(7)`;
  const [answer] = await job.ask(isOfTransaction ? `BEGIN; ${call}` : call);
  if (answer === false) return isOfTransaction ? void (await job.run("ROLLBACK")) : undefined;
  job.tell({ is: "granted" });
  if (name === "xact_lock") return await job.finish("ledger");
  await job.read("ledger");
  if (name === "lock") await job.commit(job.insert("ledger"));
  await job.run(isOfTransaction ? "COMMIT" : `SELECT pg_advisory_un${name}(7)`);
}

/** The locked row counts the entries, so the statement that locks it must already show the last holder's write. */
async function underRowLock(job: Job): Promise<void> {
  const mode = pick(["UPDATE", "UPDATE", "NO KEY UPDATE", "SHARE"]);
  const clause = `FOR ${mode}${pick(["", "", " NOWAIT", " SKIP LOCKED"])}`;
  const [counted] = await job.ask(`BEGIN; SELECT entries FROM guards WHERE id = 1 ${clause}`);
  if (counted !== undefined) job.tell({ is: "granted", counted: Number(counted) });
  if (counted === undefined || mode === "SHARE") return void (await job.run("COMMIT"));
  await job.run("UPDATE guards SET entries = entries + 1 WHERE id = 1");
  await job.finish("ledger");
}

async function underTableLock(job: Job): Promise<void> {
  const mode = pick(["ACCESS EXCLUSIVE", "EXCLUSIVE", "SHARE ROW EXCLUSIVE", "SHARE"]);
  await job.ask(`BEGIN; LOCK TABLE locked_ledger IN ${mode} MODE${pick(["", "", " NOWAIT"])}`);
  job.tell({ is: "granted" });
  if (mode !== "SHARE") return await job.finish("locked_ledger");
  await job.read("locked_ledger");
  await job.run("COMMIT");
}

/** Each reads two tables and writes one, so two of them can show write skew as well. */
async function serializably(job: Job): Promise<void> {
  await job.ask("BEGIN ISOLATION LEVEL SERIALIZABLE");
  // All hosts commit on a full second, so that their transactions overlap and cannot see each other's entries by luck.
  await job.read("sales", "refunds");
  await job.run(job.insert(pick(["sales", "refunds"])));
  await sleep(1000 - (Date.now() % 1000));
  await job.commit();
}

/** A session lasts as long as it can, and ends after any error but a refusal that leaves it without locks. */
function work(guard: Guard, doJob: (job: Job) => Promise<void>): Promise<never> {
  return repeat(300, async () => {
    // A node that cannot store must not keep a lock from the others.
    const session = new pg.Client({ ...postgres, lock_timeout: 6000, statement_timeout: 7000 });
    try {
      await session.on("error", () => {}).connect();
      for (;;) {
        await doJob(new Job(session, guard)).catch(async (error: pg.DatabaseError) => {
          if (error.code !== "55P03" && error.code !== "40001") throw error;
          await session.query("ROLLBACK; SELECT pg_advisory_unlock_all()");
        });
        await sleep(500 + below(1300));
      }
    } finally {
      void session.end().catch(() => {});
    }
  });
}

await Promise.all([
  work("advisory", underAdvisoryLock),
  work("row", underRowLock),
  work("table", underTableLock),
  work("serializable", serializably),
]);
