/** Changes of tables that exist: what is done in place, and what is refused with what to write instead. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { fullState, rows, sql, storeMaker, sync, t0, trySql } from "../stores.ts";

const job =
  "CREATE TABLE job (id INTEGER PRIMARY KEY, state TEXT NOT NULL DEFAULT 'new' CHECK (state IN ('new', 'done')), who VARCHAR(20), n INTEGER NOT NULL DEFAULT 0, m INTEGER NOT NULL, CONSTRAINT few CHECK (n < 10))";
const fill = "INSERT INTO job (id, who, m) VALUES (1, 'ann', 1)";

describe("a change of a table that exists", () => {
  const open = storeMaker();

  test.each([
    ["one more value in a CHECK", "'done')", "'done', 'late')", "state = 'late'"],
    ["a CHECK of a column that goes", "CHECK (state IN ('new', 'done'))", "", "state = 'x'"],
    ["a CHECK of the table that goes", ", CONSTRAINT few CHECK (n < 10)", "", "n = 11"],
    ["a looser CHECK of the table", "(n < 10)", "(n < 20)", "n = 11"],
    ["a type of the same affinity", "VARCHAR(20)", "TEXT", "who = 'b'"],
    ["NOT NULL that goes", "n INTEGER NOT NULL DEFAULT 0", "n INTEGER DEFAULT 0", "n = NULL"],
    ["NOT NULL for a default", "m INTEGER NOT NULL", "m INTEGER DEFAULT 0", "m = NULL"],
  ])("BK30: %s is done in place, and all nodes agree", (_, from, to, set) => {
    const next = job.replace(from, to);
    expect(next).not.toBe(job);
    const [a, b] = [open("a", [job]), open("b", [job])];
    sql(a, fill);
    sync(a, b);
    a.migrate(t0, [next]);
    sql(a, `UPDATE job SET ${set}`);
    // The other node has the old files still.
    sync(a, b);
    b.migrate(t0, [next]);
    const late = open("c", [next]);
    sync(a, late);
    for (const store of [b, late]) {
      expect(rows(store, "job")).toEqual(rows(a, "job"));
      expect(fullState(store)).toEqual(fullState(a));
      expect([store.conflicts(), store.check()]).toEqual([[], []]);
    }
    expect(rows(a, "job")).toHaveLength(1);
    expect(a.engine.db.pragma("integrity_check", { simple: true })).toBe("ok");
  });

  /** Pieces as people write them; each may be another in the next files. */
  const column = fc
    .record({
      type: fc.constantFrom(
        "TEXT",
        "VARCHAR(20)",
        "char",
        '"TEXT" /* x */',
        "VARYING CHARACTER (9, 2)",
      ),
      notNull: fc.constantFrom("", "NOT NULL", "CONSTRAINT must NOT NULL", "not /* , */ null"),
      preset: fc.constantFrom("DEFAULT 'a'", "DEFAULT ('a')", "default 'a' -- ), (\n"),
      check: fc.constantFrom("", "CHECK (a <> 'x')", "CONSTRAINT c CHECK (length(a) < (3)) -- b\n"),
      collation: fc.constantFrom("", "COLLATE NOCASE"),
    })
    .map(({ type, notNull, preset, check, collation }) => {
      return `a ${type} ${preset} ${notNull} ${check} ${collation}`;
    });
  const table = fc
    .record({
      column,
      checks: fc.subarray([
        "CHECK (b < 9)",
        "CONSTRAINT d CHECK (b > 0 /* ) */)",
        "CHECK (a || b <> 'ab')",
      ]),
      strict: fc.constantFrom("", "", " -- end\n"),
    })
    .map(({ column: a, checks, strict }) => {
      return `CREATE TABLE t (k INTEGER PRIMARY KEY, ${[a, "b INT UNIQUE", ...checks].join(" , ")}${strict})`;
    });

  test("BK30: an altered table accepts and refuses the same rows as one created that way", () => {
    let taken = 0;
    fc.assert(
      fc.property(fc.array(table, { minLength: 2, maxLength: 4 }), (all) => {
        const changed = open("a", all.slice(0, 1));
        sql(changed, "INSERT INTO t (k, b) VALUES (1, 5)");
        for (const next of all.slice(1)) {
          try {
            changed.migrate(t0, [next]);
          } catch (error) {
            expect((error as Error).message).toMatch(/cannot become|may already contain NULL/);
            continue;
          }
          taken++;
          const made = open("b", [next]);
          sql(made, "INSERT INTO t (k, b) VALUES (1, 5)");
          for (const values of ["'x', 1", "'xyz', 2", "NULL, 3", "'y', 0", "'z', 10", "5, 4"]) {
            const insert = `INSERT INTO t (a, b) VALUES (${values})`;
            const [one, two] = [changed, made].map((store) => {
              const outcome = trySql(store, insert, "DELETE FROM t WHERE k > 1");
              return outcome.type === "failed" ? outcome.error : "";
            });
            expect(one, `${next}: ${insert}`).toBe(two);
          }
          expect(rows(changed, "t")).toEqual(rows(made, "t"));
          expect(changed.engine.db.pragma("integrity_check", { simple: true })).toBe("ok");
        }
      }),
      { numRuns: 60 },
    );
    expect(taken).toBeGreaterThan(10);
  });

  test("BK30: a CHECK that comes later lists the rows that break it, and holds new ones", () => {
    const store = open("a", [job]);
    sql(store, fill, "INSERT INTO job (id, who, m) VALUES (2, '{', 1)");
    const next = job.replace("(n < 10))", "(n < 10), CHECK (who <> 'ann') /* why */)");
    store.migrate(t0, [next]);
    expect(rows(store, "job")).toHaveLength(2);
    expect(store.conflicts()).toMatchObject([{ kind: "check", key: [1] }]);
    expect(trySql(store, "INSERT INTO job (who, m) VALUES ('ann', 1)")).toMatchObject({
      code: "SQLITE_CONSTRAINT_CHECK",
    });
    // What SQLite cannot work out stands aside, as when it is merged.
    store.migrate(t0, [job.replace("n < 10", "json(who) <> 'x'")]);
    expect(rows(store, "job")).toEqual([]);
    expect(store.conflicts()).toMatchObject([{ kind: "refused" }, { kind: "refused" }]);
    store.migrate(t0, [job]);
    expect(rows(store, "job")).toHaveLength(2);
    expect(store.conflicts()).toEqual([]);
    expect(() => store.migrate(t0, [job.replace("n < 10", "none < 10")])).toThrow(
      /table job: no such column: none/,
    );
    sql(store, fill.replace("(1,", "(3,"));
  });

  test.each([
    ["n INTEGER NOT NULL DEFAULT 0", "n INTEGER NOT NULL DEFAULT 1"],
    ["n INTEGER NOT NULL", "n INTEGER COUNTER NOT NULL"],
    ["VARCHAR(20)", "INTEGER"],
    ["m INTEGER NOT NULL", "m INTEGER"],
    ["who VARCHAR(20)", "who VARCHAR(20) UNIQUE"],
    ["id INTEGER", "id INT NOT NULL"],
  ])("BK30: «%s» cannot become «%s», and the refusal says what can be done", (from, to) => {
    const store = open("a", [job]);
    for (const statement of [fill, "DELETE FROM job"]) {
      sql(store, statement);
      expect(() => store.migrate(t0, [job.replace(from, to)])).toThrow(
        /^schema 1:1: column .*(restore the definition, or add a column with another name and copy the values with an UPDATE$|restore the DEFAULT and give the value in the INSERT, or add a column with another name$|use CREATE UNIQUE INDEX$|write DEFAULT 0 where NOT NULL was$)/,
      );
    }
  });

  test("BK30: rows of a local table are held to its new CHECK, or it is refused", () => {
    const local = "CREATE TABLE here /* patina: local */ (a INT CHECK (a > 0), CHECK (a < 9))";
    const store = open("a", [local]);
    sql(store, "INSERT INTO here VALUES (5)");
    expect(() => store.migrate(t0, [local.replace("< 9", "< 4")])).toThrow(
      /an existing row violates CHECK/,
    );
    expect(() => store.migrate(t0, [local.replace("> 0", "> 6")])).toThrow(
      /an existing row violates CHECK/,
    );
    store.migrate(t0, [local.replace("< 9", "< 99")]);
    sql(store, "INSERT INTO here VALUES (50)");
  });
});
