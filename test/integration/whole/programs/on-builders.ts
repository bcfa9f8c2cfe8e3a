/** Reaches the node through each library that the manual shows. */
import { resolve4 } from "node:dns/promises";
import { sql } from "drizzle-orm";
import { drizzle as drizzleOverPg } from "drizzle-orm/node-postgres";
import { Kysely, PostgresDialect } from "kysely";
import pg from "pg";
import postgres from "postgres";
import { PatinaClient } from "../../../../packaging/exports/client.ts";
import { drizzle } from "../../../../packaging/exports/drizzle.ts";
import { PatinaKysely } from "../../../../packaging/exports/kysely.ts";

interface Tables {
  notes: { id: number; text: string };
}

const where = { host: "127.0.0.1", user: "app", database: "app", password: "any" };
const [client, pool, tagged] = [
  new PatinaClient({ address: "127.0.0.1:8080" }),
  new pg.Pool(where),
  postgres(where),
];
const overPg = new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) });

await pool.query("INSERT INTO notes VALUES ($1, $2)", [11, "pg"]);
await overPg
  .transaction()
  .execute((db) => db.insertInto("notes").values({ id: 12, text: "kysely/pg" }).execute());
await new PatinaKysely<Tables>(client)
  .insertInto("notes")
  .values({ id: 13, text: "kysely" })
  .execute();
await drizzleOverPg(pool).execute(sql`INSERT INTO notes VALUES (14, ${"drizzle/pg"})`);
await drizzle(client).run(sql`INSERT INTO notes VALUES (15, ${"drizzle"})`);
const rows = await tagged`SELECT text FROM notes WHERE id > ${10} ORDER BY id`;
console.log(rows.map(({ text }) => text).join(), await resolve4("b.node.consul"));
await Promise.all([overPg.destroy(), tagged.end()]);
