/** The schema and the statements of `sessions.ts`. There are few rows and values, so that sessions meet often. */
import fc from "fast-check";

const tables = `
CREATE TABLE post (id INTEGER PRIMARY KEY, n INTEGER NOT NULL CHECK (n >= 0));
CREATE TABLE tag (
  post INTEGER NOT NULL REFERENCES post ON DELETE CASCADE, k TEXT NOT NULL, name TEXT, PRIMARY KEY (k, post)
);
CREATE UNIQUE INDEX tag_name ON tag (lower(name) DESC) WHERE post < 4;
CREATE TABLE archive (id INTEGER PRIMARY KEY, n INTEGER NOT NULL DEFAULT 7);
CREATE TABLE report (id INTEGER PRIMARY KEY, n INTEGER);`;
const trigger = "CREATE TRIGGER summed AFTER INSERT ON report FOR EACH ROW";
const body = "UPDATE report SET n = (SELECT sum(n) FROM post) WHERE id = NEW.id;";

export const schemas = {
  ours: `${tables} ${trigger} BEGIN ${body} END;`,
  theirs: `${tables} CREATE FUNCTION summed() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN ${body} RETURN NULL; END';
    ${trigger} EXECUTE FUNCTION summed()`,
};
export const fill = `DELETE FROM post; DELETE FROM archive; DELETE FROM report;
  INSERT INTO post VALUES (1, 1), (2, 2), (3, 3); INSERT INTO archive VALUES (1, 4), (4, 2)`;
export const everything = `SELECT 'post', id, n, k, name FROM post LEFT JOIN tag ON post = id
  UNION ALL SELECT 'archive', id, n, '', '' FROM archive UNION ALL SELECT 'report', id, n, '', '' FROM report
  ORDER BY 1, 2, 4`;

type Text = fc.Arbitrary<string>;

const sql = (texts: TemplateStringsArray, ...parts: Text[]): Text =>
  fc.tuple(...parts).map((drawn) => String.raw(texts, ...drawn));
const any = (...choices: (Text | string)[]): Text =>
  fc.oneof(...choices.map((one) => (typeof one === "string" ? fc.constant(one) : one)));

const small = any("1", "2", "3", "4");
const table = any("post", "archive");
const name = any("'a'", "'A'", "'b'", "NULL");
const order = any("n, id", "n DESC, id", "id DESC");
const locking = sql`FOR ${any("UPDATE", "NO KEY UPDATE", "SHARE")} ${any("", "NOWAIT", "SKIP LOCKED")}`;
const plain = any(sql`id = ${small}`, sql`${any("id", "n")} ${any("=", "<=", ">=")} ${small}`);
const source = sql`FROM ${table} WHERE ${any("true", plain)} ORDER BY ${order} LIMIT ${any("1", "2")}`;
const scalar = sql`(SELECT coalesce(${any("max(n)", "sum(n) % 5", "count(*)")}, 0) FROM ${table})`;
const condition = any(plain, plain, sql`id IN (SELECT id ${source})`, sql`n < ${scalar}`);
const where = any(sql`WHERE id = ${small}`, sql`WHERE ${condition}`, sql`WHERE ${condition}`, "");
const value = any(small, "t.n", "t.n + 1", "t.n - 2");
const returning = any("", "", "RETURNING t.id", "RETURNING t.n");
const guard = any("", "WHERE false", "WHERE t.n < excluded.n");
const upsert = sql`ON CONFLICT (id) DO UPDATE SET n = ${any(value, "excluded.n")} ${guard}`;
const inserted = any(
  sql`VALUES (${small}, ${any(small, scalar)})`,
  sql`VALUES (${small}, 1), (5, ${small})`,
  sql`SELECT id + ${any("0", "4")}, n ${source}`,
);
const insert = sql`INSERT INTO ${table} AS t ${inserted} ${any("", "ON CONFLICT DO NOTHING", upsert, upsert)} ${returning}`;
const update = sql`UPDATE ${table} t SET n = ${any(value, value, scalar, sql`n + ${scalar}`)} ${where} ${returning}`;
const advisory = any("advisory_xact_lock", "try_advisory_lock", "advisory_unlock");

export const statement = any(
  "COMMIT",
  any("SAVEPOINT s", "ROLLBACK TO s", "ROLLBACK TO s"),
  any(everything, sql`SELECT ${any("n", "6 / (n - 1)")} FROM ${table} WHERE id = ${small}`),
  any(
    sql`SELECT ${any("id", "id, n")} ${source} ${locking}`,
    sql`SELECT id FROM ${table} ORDER BY random() LIMIT 2 ${locking}`,
    sql`SELECT k, name FROM tag WHERE post = ${small} ORDER BY k ${locking}`,
  ),
  insert,
  insert,
  update,
  update,
  any(
    sql`WITH s AS (SELECT id, n ${source}) UPDATE ${table} t SET n = s.n FROM s WHERE s.id = t.id ${any(returning, "RETURNING s.id, s.n")}`,
    sql`UPDATE post SET n = n + 1 WHERE id = (SELECT id FROM post ORDER BY n, id LIMIT 1 ${locking}) RETURNING *`,
    sql`INSERT INTO archive (id) SELECT id + 8 ${source}`,
    sql`INSERT INTO report VALUES (${small})`,
  ),
  any(
    sql`DELETE FROM ${table} t ${where} ${returning}`,
    sql`DELETE FROM ${table} t USING ${table} s WHERE s.id = ${small} AND t.id = s.n`,
    sql`SELECT pg_${advisory}${any("", "_shared")}(${any("0", "1")})`,
  ),
  any(
    sql`INSERT INTO tag VALUES (${small}, 'k${small}', ${name}) ${any("", "ON CONFLICT DO NOTHING")}`,
    sql`UPDATE tag SET name = ${name} WHERE post = ${small} AND k = 'k${small}'`,
    sql`DELETE FROM tag WHERE post = ${small}`,
  ),
);
