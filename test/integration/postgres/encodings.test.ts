/** PGlite has no conversions between encodings, so these are compared with a server's. */
import pg from "pg";
import { expect, onTestFinished, test } from "vitest";
import { encodings } from "../../../runtime/front/postgres/wire/encodings.ts";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { testFolder } from "../../support/folders.ts";
import { skipFor } from "../../support/needs.ts";
import { postgresPrograms, startPostgres } from "./frameworks/scratch-postgres.ts";

const needsServer = skipFor(postgresPrograms === null ? "needs PostgreSQL's server" : null);

test("every byte of each encoding is PostgreSQL's character", needsServer, async () => {
  const [port = 0] = await freePorts(1);
  const stop = await startPostgres(testFolder(), port);
  const db = new pg.Client({ host: "127.0.0.1", port, user: "app", database: "postgres" });
  onTestFinished(async () => void (await db.end().then(stop)));
  await db.connect();
  await db.query(`CREATE FUNCTION decoded(int, name) RETURNS text LANGUAGE plpgsql AS $$
    BEGIN RETURN convert_from(set_byte(' ', 0, $1), $2);
    EXCEPTION WHEN untranslatable_character THEN RETURN NULL; END $$`);
  const query = "SELECT n, decoded(n, $1) AS text FROM generate_series(1, 255) n";
  for (const [name, encoding] of encodings) {
    const { rows } = await db.query<{ n: number; text: string | null }>(query, [name]);
    for (const { n, text } of rows) {
      const decode = () => String(encoding.toUtf8(Buffer.of(n)));
      if (text === null) expect.soft(decode, `${name} ${n}`).toThrow("no equivalent");
      else expect.soft([decode(), ...encoding.encode(text)], name).toEqual([text, n]);
    }
  }
});
