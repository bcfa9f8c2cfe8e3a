/** PostgreSQL's JavaScript clients, unchanged, on the first of two nodes. */
import { eq, relations } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { bigint, boolean, pgTable, text } from "drizzle-orm/pg-core";
import { type Generated, Kysely, PostgresDialect } from "kysely";
import { jsonArrayFrom } from "kysely/helpers/postgres";
import pg from "pg";
import postgres from "postgres";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { sharedCluster } from "./shared-cluster.ts";

const { cluster, ports, token } = await sharedCluster(2, true);
const login = {
  host: "127.0.0.1",
  port: ports.plain,
  user: "postgres",
  password: token,
  database: "app",
};
const pool = new pg.Pool({ ...login, max: 8 });
afterAll(() => pool.end());
const other = cluster.node(1);

const sample = {
  flag: true,
  ratio: 0.25,
  note: "it's é\\n",
  data: Buffer.from([0, 255]),
  at: new Date("2024-02-29T12:34:56.789Z"),
  doc: { a: [1, "two"] },
  tag: "0b0c7a52-5c0e-4d0b-9c55-1f0f6a4a7e11",
};

test("node-postgres: values, arrays, errors and named statements", async () => {
  const names = Object.keys(sample).join();
  const insert = `INSERT INTO samples (${names}) VALUES ($1, $2, $3, $4, $5, $6, $7) RETURNING id`;
  const { rows } = await pool.query<{ id: string }>(insert, Object.values(sample));
  const select = { name: "by-ids", text: `SELECT ${names} FROM samples WHERE id = ANY($1)` };
  for (let i = 0; i < 2; i++)
    expect((await pool.query(select, [[rows[0]?.id, 0]])).rows).toEqual([sample]);
  await expect(
    pool.query("INSERT INTO kv VALUES ('twice', ''), ('twice', '')"),
  ).rejects.toMatchObject({
    code: "23505",
    table: "kv",
    constraint: "kv_pkey",
  });
  await expect(
    pool.query("CREATE TRIGGER t AFTER INSERT ON kv EXECUTE FUNCTION f()"),
  ).rejects.toMatchObject({
    code: "0A000",
    hint: expect.stringContaining("patina schema apply") as string,
  });
});

test("node-postgres: eight connections that move money keep the sum", async () => {
  await pool.query("INSERT INTO accounts VALUES (0, 100), (1, 100), (2, 100)");
  const move = async (client: pg.PoolClient, from: number): Promise<void> => {
    await client.query("BEGIN");
    for (const [id, change] of [
      [from % 3, -7],
      [(from + 1) % 3, 7],
    ] as const) {
      const { rows } = await client.query<{ balance: string }>(
        "SELECT balance FROM accounts WHERE id = $1 FOR UPDATE",
        [id],
      );
      await client.query("UPDATE accounts SET balance = $2 WHERE id = $1", [
        id,
        Number(rows[0]?.balance) + change,
      ]);
    }
    await client.query("COMMIT");
  };
  const mover = async (_: unknown, n: number): Promise<void> => {
    const client = await pool.connect();
    for (let done = 0; done < 3; ) {
      try {
        await move(client, n + done);
        done++;
      } catch (error) {
        if ((error as pg.DatabaseError).code !== "40P01") throw error;
        await client.query("ROLLBACK");
      }
    }
    client.release();
  };
  await Promise.all(Array.from({ length: 8 }, mover));
  expect((await pool.query("SELECT balance::int FROM accounts")).rows).toEqual(
    [100, 100, 100].map((balance) => ({ balance })),
  );
});

test("postgres.js: TLS, values, pipelines, savepoints, cursors and notifications", async () => {
  const sql = postgres({ ...login, ssl: { rejectUnauthorized: false }, max: 1 });
  onTestFinished(() => sql.end());
  const [row] =
    await sql`INSERT INTO samples ${sql({ ...sample, doc: sql.json(sample.doc) } as never)} RETURNING *`;
  expect(row).toMatchObject(sample);
  await Promise.all(["p1", "p2", "p3"].map((k) => sql`INSERT INTO kv (k) VALUES (${k})`));
  await sql.begin(async (tx) => {
    await tx`DELETE FROM kv WHERE k = ${"p3"}`;
    const failing = tx.savepoint((inner) => inner`INSERT INTO kv (k) VALUES ('p4'), ('p1')`);
    await expect(failing).rejects.toMatchObject({ code: "23505" });
  });
  const parts: unknown[] = [];
  for await (const part of sql`SELECT k FROM kv WHERE k LIKE 'p%' ORDER BY k`.cursor(1))
    parts.push([...part]);
  expect(parts).toEqual([[{ k: "p1" }], [{ k: "p2" }]]);
  const heard = Promise.withResolvers<string>();
  await sql.listen("news", heard.resolve);
  await sql.notify("news", "hello");
  expect(await heard.promise).toBe("hello");
});

test("Kysely: defaults, transactions, upserts and nested rows", async () => {
  interface Tables {
    authors: { id: Generated<string>; name: string; active: Generated<boolean> };
    books: { id: Generated<string>; author_id: string; title: string };
  }
  const db = new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) });
  await db
    .transaction()
    .setIsolationLevel("serializable")
    .execute(async (tx) => {
      const people = [{ name: "Kay" }, { name: "Kim", active: false }];
      const [kay] = await tx.insertInto("authors").values(people).returning("id").execute();
      await tx.insertInto("books").values({ author_id: kay!.id, title: "One" }).execute();
    });
  await db
    .insertInto("authors")
    .values({ name: "Kay" })
    .onConflict((on) => on.column("name").doNothing())
    .execute();
  const found = await db
    .selectFrom("authors")
    .select((eb) => [
      "name",
      "active",
      jsonArrayFrom(
        eb.selectFrom("books").select("title").whereRef("author_id", "=", "authors.id"),
      ).as("books"),
    ])
    .where("name", "ilike", "k%")
    .orderBy("name")
    .execute();
  expect(found).toEqual([
    { name: "Kay", active: true, books: [{ title: "One" }] },
    { name: "Kim", active: false, books: [] },
  ]);
});

test("Drizzle: generated keys, nested transactions and relations", async () => {
  const key = () => bigint({ mode: "bigint" }).primaryKey().generatedByDefaultAsIdentity();
  const authors = pgTable("authors", {
    id: key(),
    name: text().notNull(),
    active: boolean().default(true),
  });
  const books = pgTable("books", {
    id: key(),
    authorId: bigint("author_id", { mode: "bigint" }),
    title: text(),
  });
  const ofAuthors = relations(authors, ({ many }) => ({ books: many(books) }));
  const ofBooks = relations(books, ({ one }) => ({
    author: one(authors, { fields: [books.authorId], references: [authors.id] }),
  }));
  const db = drizzle(pool, { schema: { authors, books, ofAuthors, ofBooks } });
  const id = await db.transaction(async (tx) => {
    const [author] = await tx.insert(authors).values({ name: "Dee" }).returning();
    await tx.transaction((inner) =>
      inner.insert(books).values({ authorId: author!.id, title: "Two" }),
    );
    return author!.id;
  });
  const found = await db.query.authors.findFirst({
    where: eq(authors.id, id),
    with: { books: { columns: { title: true } } },
  });
  expect(found).toEqual({ id, name: "Dee", active: true, books: [{ title: "Two" }] });
  const book = await db.query.books.findFirst({
    where: eq(books.authorId, id),
    with: { author: { columns: { name: true } } },
  });
  expect(book?.author).toEqual({ name: "Dee" });
});

test("a row written here reaches a subscriber on another node", async () => {
  const client = new PatinaClient({ address: other.api });
  onTestFinished(() => client.close());
  const seen: unknown[] = [];
  for await (const { rows } of client.subscribe("SELECT v FROM kv WHERE k = 'far'")) {
    if (seen.push(rows) === 2) break;
    await pool.query("INSERT INTO kv VALUES ($1, $2)", ["far", "away"]);
  }
  expect(seen).toEqual([[], [["away"]]]);
});

test("a row written over HTTP on another node reads right here, and is announced", async () => {
  const listener = new pg.Client(login);
  await listener.connect();
  onTestFinished(() => listener.end());
  const heard: unknown[] = [];
  await listener
    .on("notification", ({ payload }) => heard.push(JSON.parse(payload ?? "")))
    .query("LISTEN samples");
  const values = [5, true, 2, "2024-02-29T13:34:56.789+01:00", '{"b":1,"a":2}'];
  await other.commit([
    ["INSERT INTO samples (id, flag, ratio, at, doc) VALUES (?, ?, ?, ?, ?)", values],
  ]);
  await expect.poll(() => heard).toEqual([{ type: "insert", key: [5] }]);
  const { rows } = await pool.query(
    "SELECT flag, ratio, at, doc FROM samples WHERE id = 5 AND at = $1",
    [sample.at],
  );
  expect(rows).toEqual([{ flag: true, ratio: 2, at: sample.at, doc: { a: 2, b: 1 } }]);
});
