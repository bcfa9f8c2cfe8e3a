/** Indexes and unique keys over values that other front ends stored in their own spellings. */
import Database from "better-sqlite3";
import fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import { addPgFunctions } from "../../../../../../runtime/base/sqlite/pg-values/functions.ts";
import { lengthOf } from "../../../../../../runtime/base/sqlite/analysis/bounded-query.ts";
import { explain } from "../../../../../../runtime/base/sqlite/analysis/bytecode.ts";
import { operator } from "../../../../../../runtime/engine/rights/authenticator.ts";
import { bound } from "../../../../../../runtime/engine/service/query-rules.ts";
import { insertOf } from "../../../../../../runtime/front/postgres/sql/copy.ts";
import type { CopyIn, Query } from "../../../../../../runtime/front/postgres/sql/statement.ts";
import { Translator } from "../../../../../../runtime/front/postgres/sql/translator.ts";
import { types } from "../../../../../../runtime/front/postgres/types/types.ts";
import { session } from "../../../../../search/postgres/twins.ts";

const statements = [
  "CREATE TABLE events (id INTEGER PRIMARY KEY, owner INTEGER, at TIMESTAMPTZ, d DATE, seen TIMESTAMP NOT NULL)",
  "CREATE INDEX by_at ON events (at)",
  "CREATE INDEX by_d ON events (d)",
  "CREATE INDEX by_owner ON events (owner, seen)",
  `CREATE TABLE keyed (id INTEGER PRIMARY KEY, at TIMESTAMPTZ UNIQUE, d DATE UNIQUE, t TIME UNIQUE, u UUID UNIQUE,
    i INTERVAL UNIQUE, code CHAR(4) UNIQUE, ip INET UNIQUE, tags TEXT[] UNIQUE, z TIMETZ UNIQUE, j JSONB TEXT UNIQUE)`,
  "CREATE TABLE uses (id INTEGER PRIMARY KEY, u UUID REFERENCES keyed (u), code CHAR(4) REFERENCES keyed (code), b BOOLEAN, kind CHAR(1), loose CHAR(4))",
  "CREATE INDEX by_b ON uses (b)",
  "CREATE UNIQUE INDEX one_admin ON uses (u) WHERE kind = 'A'",
  "CREATE TABLE documents (id INTEGER PRIMARY KEY, u UUID, j JSONB, n INTEGER, UNIQUE (u, j, n))",
  "CREATE TABLE readings (u UUID, at TIMESTAMP, kind TEXT DEFAULT 'a', PRIMARY KEY (u, at, kind))",
];
const translator = await Translator.load(() => ({ statements, version: 1 }));
const db = new Database(":memory:");
let calls = 0;
addPgFunctions({
  aggregate: (name, options) => db.aggregate(name, options),
  function: (name, options, run: (...args: unknown[]) => unknown) =>
    db.function(name, options, (...args: unknown[]) => (calls++, run(...args))),
});
db.exec(statements.join(";"));

const style = { zone: "America/New_York", intervals: "postgres", bytea: "hex" };
const translate = (sql: string) =>
  translator.translate(translator.parse(sql)[0]!, [], operator, undefined, style);

function rows(text: string, prefix = ""): unknown[][] {
  const { sql, parameters } = (translate(text) as Query).bind([], session);
  return db
    .prepare(prefix + sql)
    .raw()
    .all(bound(parameters)) as unknown[][];
}

describe("an index on times in mixed spellings", () => {
  const count = 3000;
  const iso = (ms: number): string => new Date(ms).toISOString();
  const spellings = [
    iso,
    (ms: number) => iso(ms).slice(0, 19).replace("T", " "),
    (ms: number) => iso(ms + 15 * 3600e3).replace("Z", "+15"),
    (ms: number) => ms / 1000,
    (ms: number) => iso(ms - 12 * 3600e3).replace("Z", "-12:00"),
    (ms: number) => ms / 86_400e3 + 2_440_587.5,
    (ms: number) => iso(ms + 5.5 * 3600e3).replace(":00.000Z", "+05:30"),
  ];
  const insert = db.prepare("INSERT INTO events VALUES (?, ?, ?, ?, ?)");
  for (let id = 0; id < count; id++) {
    const time = spellings[id % 7]!(Date.UTC(2024, 0, 1, 5 * (id >> 1)));
    const optional = id % 1000 === 999 ? null : time;
    insert.run(id, id % 3, optional, optional, time);
  }

  /** An expression in place of each column leaves SQLite nothing but to compare all normalized values. */
  const byScan = (sql: string): unknown[][] =>
    rows(sql.replace(/\b(\w\.)?(at|d|seen)\b/g, "coalesce($&)"));

  test.each([
    "SELECT id FROM events ORDER BY at DESC, id LIMIT 20",
    "SELECT id FROM events ORDER BY at DESC NULLS LAST, id LIMIT 5 OFFSET 20",
    "SELECT id FROM events ORDER BY d DESC, id LIMIT 20",
    "SELECT id FROM events WHERE owner = 1 ORDER BY seen DESC, id LIMIT 20",
    "SELECT e.id FROM events e JOIN events o ON o.id = e.owner ORDER BY e.at DESC, 1 LIMIT 20",
    "SELECT id FROM events WHERE at < '2024-06-01' ORDER BY at DESC, id LIMIT 20",
    "SELECT id FROM events ORDER BY at, id LIMIT 20",
    "SELECT max(at) FROM events",
    "SELECT min(at), max(at), min(d) FROM events",
    "SELECT id FROM events WHERE at = '2024-01-06Z' ORDER BY id",
    "SELECT id FROM events WHERE d = timestamptz '2024-01-06' ORDER BY id",
    "SELECT id FROM events WHERE at IN ('2024-01-06Z', '2024-01-11Z', NULL) ORDER BY id",
    "SELECT id FROM events WHERE d = ANY('{2024-02-29,2024-03-01,0001-01-01,9999-12-31}') ORDER BY id",
    "SELECT id FROM events WHERE at IN (SELECT at FROM events WHERE id < 9) ORDER BY id",
    "SELECT a.id, b.id FROM events a JOIN events b ON a.at = b.at WHERE a.id BETWEEN 50 AND 57 ORDER BY 1, 2",
    "SELECT a.id, b.id FROM events a LEFT JOIN events b ON a.d = b.d WHERE a.id IN (998, 999) ORDER BY 1, 2",
  ])("is used: %s", (sql) => {
    const expected = byScan(sql);
    expect(expected).not.toEqual([]);
    for (const statistics of [
      "ANALYZE",
      "DELETE FROM sqlite_stat1; DROP TABLE IF EXISTS sqlite_stat4; ANALYZE sqlite_schema",
    ]) {
      db.exec(statistics);
      calls = 0;
      expect(rows(sql)).toEqual(expected);
      const used = calls;
      const plan = rows(sql, "EXPLAIN QUERY PLAN ")
        .map((row) => row[3])
        .join("\n");
      expect(used, plan).toBeLessThan(count / 4);
      expect(plan).toMatch(/INDEX by_\w+ \((owner=|\w+>\? AND \w+<)/);
    }
  });

  test.each([
    "SELECT id FROM events WHERE id > 2990 ORDER BY at, id LIMIT 20",
    "SELECT id FROM events WHERE at IS NULL ORDER BY at, id LIMIT 2",
    "SELECT id FROM events ORDER BY at, id LIMIT ALL OFFSET 2990",
    "SELECT id, count(*) OVER () FROM events ORDER BY at, id LIMIT 2",
    "SELECT max(at), count(*) FROM events",
    "SELECT max(at) FILTER (WHERE id < 9) FROM events",
    "SELECT max(at) FROM events WHERE id < 0",
    "SELECT (SELECT max(b.at) FROM events b WHERE b.id < a.id * 99) FROM events a WHERE id < 5",
    "SELECT a.id FROM events a LEFT JOIN events b ON b.id = a.id + 2 ORDER BY b.seen DESC, 1 LIMIT 9",
    "SELECT count(*) FROM events WHERE NOT at IN ('2024-01-06Z', NULL)",
    "SELECT count(*) FROM events WHERE NOT at = ANY('{}')",
    "SELECT count(*) FROM events WHERE NOT at = seen OR NOT d = '2024-01-06'",
  ])("changes no result: %s", (sql) => expect(rows(sql)).toEqual(byScan(sql)));

  test("gives way to the index of a selective filter", () => {
    db.exec("BEGIN; UPDATE events SET owner = id % 50; ANALYZE");
    const plan = rows(
      "SELECT * FROM events WHERE owner = 1 ORDER BY at DESC LIMIT 20",
      "EXPLAIN QUERY PLAN ",
    );
    db.exec("ROLLBACK");
    expect(plan.at(-2)?.[3]).toContain("by_owner");
  });
});

describe("a unique key", () => {
  const uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11";

  test.each([
    ["at", "2024-01-31T23:59:59Z", "2024-01-31 18:59:59"],
    ["at", "2024-01-31T23:59:59.500Z", "2024-01-31 23:59:59.5Z"],
    ["at", "2024-02-01T05:29:59.000+05:30", "2024-01-31 23:59:59Z"],
    ["at", "2024-01-31 16:00:00-08:00", "2024-02-01Z"],
    ["at", "2024-02-01", "2024-02-01Z"],
    ["at", 1_706_745_599, "2024-01-31 23:59:59Z"],
    ["at", 2_460_341.5, "2024-02-01Z"],
    ["d", "2024-02-01T00:00:00.000Z", "2024-02-01"],
    ["t", "09:30", "09:30:00"],
    ["u", uuid.toUpperCase(), uuid],
    ["z", "09:30:00", "09:30Z"],
    ["i", "P1D", "24 hours"],
    ["code", "ab  ", "ab  "],
    ["ip", "10.0.0.1/32", "10.0.0.1/32"],
    ["tags", "{a,b}", "{a,b}"],
    ["tags", '{"a","b"}', "{a,b}"],
    ["j", "1.0", "1"],
    ["j", '{"a": [10, "1.0", -0.50], "b": 2.0}', '{"b": 2, "a": [1e1, "1.0", -0.5000]}'],
  ])("%s that is stored as %s conflicts with %s", (column, stored, written) => {
    db.exec("DELETE FROM keyed");
    db.prepare(`INSERT INTO keyed (id, ${column}) VALUES (1, ?), (2, NULL)`).run(stored);
    const insert = `INSERT INTO keyed (${column}) VALUES ('${written}')`;
    expect(() => rows(`${insert} RETURNING id`)).toThrow("UNIQUE");
    expect(() =>
      rows(
        `WITH w AS (SELECT 1) INSERT INTO keyed (${column}) SELECT '${written}' FROM w RETURNING id`,
      ),
    ).toThrow("UNIQUE");
    expect(() =>
      rows(`UPDATE keyed SET ${column} = '${written}' WHERE id = 2 RETURNING id`),
    ).toThrow("UNIQUE");
    const copy = translate(`COPY keyed (${column}) FROM STDIN`) as CopyIn;
    expect(() =>
      db.prepare(insertOf(copy, 1, 0)).run(copy.columns[0]?.type.fromText(written)),
    ).toThrow("UNIQUE");
    expect(
      rows(`${insert} ON CONFLICT (${column}) DO UPDATE SET id = 7 RETURNING id, ${column}`),
    ).toEqual([[7, stored]]);
  });

  test("of several columns takes a stored spelling only if all are equal", () => {
    db.prepare("INSERT INTO readings (u, at) VALUES (?, '2024-01-01T00:00Z')").run(
      uuid.toUpperCase(),
    );
    const values = `('${uuid}', '2024-01-01'), ('${uuid}', '2024-01-02')`;
    expect(
      rows(`INSERT INTO readings VALUES ${values} ON CONFLICT DO NOTHING RETURNING *`),
    ).toEqual([[uuid, "2024-01-02 00:00:00", "a"]]);
  });

  test("of intervals holds within one statement, and a row can change its own spelling", () => {
    expect(
      rows(
        "INSERT INTO keyed (i) VALUES ('1 mon'), ('30 days') ON CONFLICT DO NOTHING RETURNING i",
      ),
    ).toEqual([["1 mon"]]);
    expect(rows("UPDATE keyed SET i = '30 days' WHERE i = '1 mon' RETURNING i")).toEqual([
      ["30 days"],
    ]);
  });

  test("of documents admits one of each value, whatever the zeros of its numbers", () => {
    const number = fc.constantFrom("0", "0.0", "1", "1.0", "1.00", "10", "10.0", "1.01", "1.010");
    const scalar = fc.oneof(number, fc.constantFrom('"1"', '"1.0"', String.raw`"\"1"`, "null"));
    const document = fc.oneof(
      scalar,
      fc.array(scalar, { maxLength: 2 }).map((items) => `[${items.join()}]`),
      number.map((value) => `{"1.0": ${value}}`),
    );
    const statement = fc.array(fc.tuple(document, fc.nat(1)), { minLength: 1, maxLength: 12 });
    fc.assert(
      fc.property(fc.array(statement, { maxLength: 4 }), (inserts) => {
        db.exec("DELETE FROM documents");
        const added = inserts.flatMap((insert) => {
          const values = insert.map(([j, n]) => `('${uuid}', '${j}', ${n})`);
          return rows(
            `INSERT INTO documents (u, j, n) VALUES ${values.join()} ON CONFLICT DO NOTHING RETURNING j, n`,
          );
        });
        const meaning = ([j, n]: unknown[]) => JSON.stringify([JSON.parse(String(j)), n]);
        expect(added.map(meaning)).toEqual([...new Set(inserts.flat().map(meaning))]);
      }),
      { seed: 1, numRuns: 100 },
    );
  });

  test("of documents is searched by its index", () => {
    db.exec("DELETE FROM keyed");
    const insert = (last: number, zero: string) =>
      rows(
        `INSERT INTO keyed (j) SELECT ('[1, ' || g || '${zero}]')::jsonb FROM generate_series(1, ${last}) g ON CONFLICT DO NOTHING RETURNING id`,
      );
    insert(500, "");
    calls = 0;
    expect(insert(1000, ".0")).toHaveLength(500);
    expect(calls).toBeLessThan(30_000);
  });
});

describe("what 0.3.0 stored as text", () => {
  test.each([
    ["code = 'ab  '", [1]],
    ["'ab'::text = code", [1]],
    ["code IN ('ab', 'cd ', NULL)", [1, 2]],
    ["code = ANY('{ab}')", [1]],
    ["ip = '10.0.0.1'", [1]],
    ["code <> 'ab'", [2]],
    ["code NOT IN ('ab', NULL)", []],
  ])("is found by %s", (condition, ids) => {
    db.exec(`DELETE FROM keyed;
      INSERT INTO keyed (id, code, ip) VALUES (1, 'ab  ', '10.0.0.1/32'), (2, 'cd', '::1'), (3, NULL, NULL)`);
    const query = `SELECT id FROM keyed WHERE ${condition}`;
    expect(rows(query).flat()).toEqual(ids);
    expect(rows(query, "EXPLAIN QUERY PLAN ").join().includes("=?)")).toBe(
      !/<>|NOT/.test(condition),
    );
  });

  test("stays readable as an array of two dimensions", () => {
    expect(types["text[]"].toText("{{a,b},{c,d}}")).toBe("{{a,b},{c,d}}");
  });
});

describe("an indexed column in another spelling", () => {
  const uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11";
  beforeEach(() => {
    db.exec(`BEGIN; DELETE FROM keyed; INSERT INTO keyed (id, u, code) VALUES (1, upper('${uuid}'), 'ab  ');
      INSERT INTO uses (id, b, loose) VALUES (1, 'true', 'ab'), (2, 'False', NULL)`);
    return () => db.exec("ROLLBACK");
  });

  test.each([
    `keyed WHERE u = '${uuid}'`,
    `keyed WHERE u = ANY('{${uuid}}')`,
    "keyed WHERE code BETWEEN 'a' AND 'ab'",
    "keyed WHERE (code, 1) IN (('ab', 1))",
    "keyed WHERE code IN (SELECT loose FROM uses)",
    "uses WHERE b = true AND b",
    "uses WHERE b IN (true, NULL)",
    "uses LEFT JOIN keyed k ON k.code = loose WHERE k.code || '.' = 'ab.' AND uses.id = 1",
  ])("is found by its index: %s", (from) => {
    expect(rows(`SELECT count(*) FROM ${from}`)).toEqual([[1]]);
    expect(rows(`SELECT 1 FROM ${from}`, "EXPLAIN QUERY PLAN ").join()).toMatch(
      /INDEX \w+ \((u|code|b)[=>]/,
    );
  });

  test("is looked up without a reader process, unless lists multiply", () => {
    const length = (sql: string, values: unknown = []) => lengthOf(explain(db, sql)(values));
    const { sql, parameters } = (
      translate(`SELECT id, u FROM keyed WHERE u = '${uuid}'`) as Query
    ).bind([], session);
    expect(length(sql, bound(parameters))).toBe("rows");
    expect(length("SELECT 1 FROM events WHERE owner IN (1, 2, 3) AND seen IN (1, 2, 3)")).toBe(
      "long",
    );
    expect(length("SELECT 1 FROM events WHERE id IN (SELECT id + 1 FROM uses)")).toBe("long");
    expect(length("SELECT 1 FROM uses u CROSS JOIN events e WHERE e.id IN (u.id, 2, 3)")).toBe(
      "long",
    );
  });

  test("satisfies a foreign key", () => {
    const stored = [[uuid.toUpperCase(), "ab  "]];
    expect(
      rows(
        `INSERT INTO uses (u, code) VALUES ('${uuid}', 'ab') ON CONFLICT (u) WHERE kind = 'A' DO NOTHING RETURNING u, code`,
      ),
    ).toEqual(stored);
    for (const table of ["uses", "keyed"])
      expect(
        rows(`UPDATE ${table} SET u = '${uuid}', code = 'ab' WHERE id = 1 RETURNING u, code`),
      ).toEqual(stored);
    expect(() => rows("INSERT INTO uses (code) VALUES ('zz') RETURNING id")).toThrow("FOREIGN KEY");
    expect(() => rows("INSERT INTO keyed (code) VALUES ('z'), ('z   ') RETURNING id")).toThrow(
      "UNIQUE",
    );
  });

  test("costs an insert of unique intervals a few calls for each row", () => {
    calls = 0;
    for (const last of [500, 1000])
      expect(
        rows(
          `INSERT INTO keyed (i) SELECT g * interval '1 minute' FROM generate_series(1, ${last}) g ON CONFLICT DO NOTHING RETURNING id`,
        ),
      ).toHaveLength(500);
    expect(calls).toBeLessThan(20_000);
  });
});

test("a result column has the modifier of its column or cast", () => {
  const sql =
    "SELECT code, code::text, 1::numeric(10, 2), now()::timestamp(3), tags FROM (SELECT * FROM keyed) k";
  expect((translate(sql) as Query).columns?.map(({ typmod }) => typmod)).toEqual([
    8, -1, 655_366, 3, -1,
  ]);
});
