/** Errors from a real store, as PostgreSQL's clients get them; and where the SQL functions may be used. */
import { describe, expect, test } from "vitest";
import { toPgError } from "../../../../../runtime/front/postgres/errors.ts";
import { SqlInspector } from "../../../../../runtime/engine/rights/sql-inspector.ts";
import { errorOf } from "../../../../../runtime/engine/service/result.ts";
import { limitCodes, sqlFailure } from "../../../../../runtime/engine/service/sql-failure.ts";
import { ask, sql, storeMaker, trySql } from "../../engine/store/stores.ts";

const schema = [
  "CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT NOT NULL, nick TEXT UNIQUE, age INTEGER CHECK (age >= 0), CONSTRAINT short CHECK (length(email) < 9))",
  "CREATE UNIQUE INDEX by_email ON users (email)",
  "CREATE TABLE posts (id INTEGER PRIMARY KEY, author INTEGER REFERENCES users)",
];

describe("a statement that fails", () => {
  const open = storeMaker();

  test.each<[string, string, object]>([
    [
      "INSERT INTO users (id, email) VALUES (1, 'b')",
      "23505",
      { table: "users", constraint: "users_pkey" },
    ],
    ["INSERT INTO users (email) VALUES ('a')", "23505", { table: "users", constraint: "by_email" }],
    [
      "INSERT INTO users (email, nick) VALUES ('b', 'n')",
      "23505",
      { constraint: "users_nick_key" },
    ],
    ["UPDATE users SET email = NULL", "23502", { table: "users", column: "email" }],
    ["UPDATE users SET age = -1", "23514", { table: "users", constraint: "users_age_check" }],
    ["UPDATE users SET email = 'far too long'", "23514", { table: "users", constraint: "short" }],
    ["INSERT INTO posts VALUES (1, 2)", "23503", {}],
    ["DELETE FROM nothing_here", "42P01", {}],
    ["UPDATE users SET age = pg_arith('/', 'int8', 1, 0)", "22012", {}],
    [
      "UPDATE users SET age = pg_cast(email, 'text', 'date')",
      "22007",
      { hint: expect.any(String) },
    ],
  ])("%s gets %s", (statement, code, fields) => {
    const store = open("a", schema);
    sql(store, "INSERT INTO users VALUES (1, 'a', 'n', 1)");
    const outcome = trySql(store, statement);
    if (outcome.type !== "failed") throw new Error("the statement succeeded");
    const failure = errorOf(sqlFailure({ ...outcome, message: outcome.error }));
    expect(toPgError(failure, schema)).toMatchObject({ code, fields });
  });
});

describe("the SQL functions", () => {
  const open = storeMaker();

  test("are known to the store and the inspector", () => {
    const like = "SELECT 'a*c' GLOB pg_glob('_*%', '\\'), 'ab' GLOB pg_glob('a\\_', '\\')";
    expect(ask(open("a", schema), like)).toEqual([[1, 0]]);
    const inspector = new SqlInspector(() => schema);
    const inspection = inspector.inspect("SELECT pg_upper(email) FROM users");
    expect(inspection).toMatchObject({ type: "statement", reads: ["users"] });
    inspector.close();
  });

  test.each([
    "CREATE INDEX i ON users (pg_lower(email))",
    "CREATE INDEX i ON users (age) WHERE pg_lower(email) = 'a'",
    "CREATE VIEW v AS SELECT pg_lower(email) FROM users",
    "CREATE TRIGGER g AFTER INSERT ON posts BEGIN UPDATE users SET nick = pg_lower(nick); END",
    "CREATE TABLE t (k INTEGER PRIMARY KEY, v DEFAULT (pg_lower('A')))",
    "CREATE TABLE t (k INTEGER PRIMARY KEY, v CHECK (pg_lower(v) = v))",
    "CREATE TABLE t (k INTEGER PRIMARY KEY, v, w AS (pg_lower(v)))",
  ])("are refused in a schema, which other releases must open: %s", (statement) => {
    expect(() => open("a", [...schema, statement])).toThrow("pg_lower");
  });

  test("fail as the default of a local table, as any unknown function does", () => {
    const store = open("a", ["CREATE TABLE t /* patina: local */ (v DEFAULT (pg_lower('A')))"]);
    expect(() => sql(store, "INSERT INTO t DEFAULT VALUES")).toThrow("pg_lower");
  });
});

test.each([
  [limitCodes.size, "54000"],
  [limitCodes.rate, "53000"],
])("a write beyond a token's %s has the SQLSTATE %s", (code, state) => {
  expect(toPgError(errorOf(sqlFailure({ code }))).code).toBe(state);
});
