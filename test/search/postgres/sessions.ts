/**
 * Interleaves the transactions of three sessions at READ COMMITTED, on a node and on a PostgreSQL server, and compares
 * every answer. With a short lock_timeout a wait shows as 55P03, so no result depends on timing.
 */
import fc from "fast-check";
import pg from "pg";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { scriptOptions, wrongUse } from "../../script-options.ts";

const usage = "usage: npm run search:sessions -- URL-OF-A-POSTGRESQL-SERVER [HOW MANY] [SEED]";
const [url = "", count = "200", seed = "1"] = scriptOptions(usage, {
  allowPositionals: true,
}).positionals;
if (!URL.canParse(url) || !(Number(count) > 0)) wrongUse("give a server's URL", usage);

const schema = `
CREATE TABLE post (id INTEGER PRIMARY KEY, n INTEGER NOT NULL CHECK (n >= 0));
CREATE TABLE tag (
  post INTEGER NOT NULL REFERENCES post ON DELETE CASCADE, k TEXT NOT NULL, name TEXT, PRIMARY KEY (k, post)
);
CREATE UNIQUE INDEX tag_name ON tag (lower(name) DESC) WHERE post < 4;`;
const reset = `ROLLBACK; SELECT pg_advisory_unlock_all(); SET lock_timeout = 2`;
const fill = "DELETE FROM post; INSERT INTO post VALUES (1, 1), (2, 2), (3, 3)";
const everything = "SELECT * FROM post LEFT JOIN tag ON post = id ORDER BY id, k";

const small = fc.integer({ min: 1, max: 4 });
const strength = fc.constantFrom("UPDATE", "NO KEY UPDATE", "SHARE");
const policy = fc.constantFrom("", "NOWAIT", "SKIP LOCKED");
const name = fc.constantFrom("'a'", "'A'", "'b'", "NULL");
const shared = fc.constantFrom("", "_shared");
const statement = fc
  .tuple(small, small, strength, policy, name, shared)
  .chain(([id, n, mode, wait, text, kind]) =>
    fc.constantFrom(
      "COMMIT",
      "ROLLBACK TO start",
      everything,
      `SELECT n FROM post WHERE id = ${id} FOR ${mode} ${wait}`,
      `SELECT id FROM post WHERE n >= ${n} ORDER BY n DESC, id LIMIT 2 FOR ${mode} ${wait}`,
      `SELECT k, name FROM tag WHERE post = ${id} ORDER BY k FOR ${mode} ${wait}`,
      `INSERT INTO post VALUES (${id + 1}, ${n})`,
      `INSERT INTO post VALUES (${id}, ${n}) ON CONFLICT (id) DO UPDATE SET n = post.n + 1 RETURNING n`,
      `INSERT INTO tag VALUES (${id}, 'k${n}', ${text})`,
      `INSERT INTO tag VALUES (${id}, 'k${n}', ${text}) ON CONFLICT DO NOTHING`,
      `UPDATE post SET n = n - 1 WHERE id = ${id} RETURNING n`,
      `UPDATE post SET n = ${n} WHERE n <= ${id}`,
      `UPDATE post SET n = n + 1 WHERE id = (SELECT id FROM post ORDER BY n, id LIMIT 1 FOR UPDATE ${wait}) RETURNING *`,
      `UPDATE tag SET name = ${text} WHERE post = ${id} AND k = 'k${n}'`,
      `DELETE FROM post WHERE id = ${id} AND n <= ${n}`,
      `DELETE FROM tag WHERE post = ${id}`,
      `SELECT pg_advisory_xact_lock${kind}(${id % 2})`,
      `SELECT pg_try_advisory_lock${kind}(${id % 2})`,
      `SELECT pg_advisory_unlock${kind}(${id % 2})`,
    ),
  );
/** Session 0 sends no BEGIN. */
const history = fc.array(fc.tuple(fc.nat(2), statement), {
  minLength: 1,
  maxLength: 80,
  size: "max",
});

async function answer(client: pg.Client, text: string): Promise<string> {
  try {
    const { rowCount, rows } = await client.query({ text, rowMode: "array" });
    return `${rowCount}: ${rows.join(" | ")}`;
  } catch (error) {
    return `ERROR ${(error as pg.DatabaseError).code}`;
  }
}

/** A savepoint lets the transaction go on after an error. */
async function step(clients: readonly pg.Client[], i: number, text: string): Promise<string> {
  const client = clients[i] as pg.Client;
  if (i > 0) await client.query("SAVEPOINT step");
  const given = await answer(client, text);
  if (i > 0 && text === "COMMIT") await client.query("BEGIN; SAVEPOINT start");
  else if (i > 0 && given.startsWith("ERROR")) await client.query("ROLLBACK TO step");
  return given;
}

const [port = 0] = await freePorts(1);
const settings = { "db.synchronous": "normal", "api.pg.addr": `127.0.0.1:${port}` };
const cluster = await LocalCluster.create({ nodes: 1, schema, settings });
const space = `search_${process.pid}`;
const sessions = (config: pg.ClientConfig) => [0, 1, 2].map(() => new pg.Client(config));
const ours = sessions({ host: "127.0.0.1", port, user: "search" });
const theirs = sessions({ connectionString: url, options: `-c search_path=${space}` });
const counts = { statements: 0, waits: 0, early: 0 };

async function compare(steps: readonly (readonly [number, string])[]): Promise<void> {
  for (const clients of [ours, theirs]) {
    for (const client of clients) await client.query(reset);
    for (const [i, client] of clients.entries())
      await client.query(i === 0 ? fill : "BEGIN; SAVEPOINT start");
  }
  for (const [i, text] of [...steps, [1, "COMMIT"], [2, "COMMIT"], [0, everything]] as const) {
    const [got, wanted] = await Promise.all([step(ours, i, text), step(theirs, i, text)]);
    counts.statements++;
    const waits = wanted === "ERROR 55P03";
    // A node judges constraints by the committed rows, without waiting to see whether they change.
    const isEarly = got.startsWith("ERROR 23") || (got === "0: " && text.endsWith("DO NOTHING"));
    if (got === wanted) counts.waits += Number(waits);
    else if (waits && isEarly) counts.early++;
    // PostgreSQL does the same with a CHECK.
    else if (wanted === "ERROR 23514" && got === "ERROR 55P03") counts.early++;
    else throw new Error(`session ${i}: ${text} gives ${got}, and in PostgreSQL ${wanted}`);
  }
}

try {
  await cluster.startAll();
  for (const client of [...theirs, ...ours]) await client.connect();
  await theirs[0]?.query(`CREATE SCHEMA ${space}; ${schema}`);
  const options = {
    numRuns: Number(count),
    seed: Number(seed),
    unbiased: true,
    endOnFailure: true,
  };
  await fc.assert(fc.asyncProperty(history, compare), options).finally(async () => {
    for (const client of theirs) await client.query("ROLLBACK; RESET lock_timeout");
    await theirs[0]?.query(`DROP SCHEMA ${space} CASCADE`);
  });
  console.log(
    `${counts.statements} statements, seed ${seed}: none differs, ${counts.waits} wait in both, ${counts.early} meet a constraint in one while the other waits`,
  );
} finally {
  await Promise.all([...ours, ...theirs].map((client) => client.end()));
  await cluster.dispose();
}
