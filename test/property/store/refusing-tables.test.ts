/**
 * Random writes, each valid where it is made, on tables that ask a lot of their rows: generated columns,
 * indexes over expressions and over some rows, CHECKs that cannot be worked out, types, UNIQUE, foreign
 * keys. However they are merged, nothing throws, and all nodes show the same and list the same.
 */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import type { Chunk } from "../../../core/node/store.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { anyThresholds } from "../arbitraries.ts";
import type { Thresholds } from "../../../runtime/base/process/thresholds.ts";

const t0 = 1_780_000_000_000;

/** What table `t` may ask beside its columns `k`, `a`, `b` and `c`. */
const asked = [
  "g TEXT NOT NULL AS (coalesce(a, b)) STORED",
  "g TEXT NOT NULL AS (coalesce(b, c)) VIRTUAL",
  "g INT AS (abs(a + b)) STORED",
  "g ANY AS (json_extract(c, '$.x')) STORED",
  "h INT AS (iif(a = 1 AND b = 2, 'x', 1)) STORED",
  "UNIQUE (a)",
  "UNIQUE (b, c)",
  "CHECK (a + b < 5)",
  "CHECK (abs(a + b) < 1000)",
  "CHECK (json(c) IS NOT a)",
  "FOREIGN KEY (a) REFERENCES t (k) ON DELETE CASCADE ON UPDATE CASCADE",
  "FOREIGN KEY (b) REFERENCES other (k) ON DELETE SET NULL",
];
const indexes = [
  "CREATE INDEX one ON t (abs(a + b))",
  "CREATE INDEX one ON t (json(c), a)",
  "CREATE INDEX one ON t (a) WHERE abs(b - a) > 1",
  "CREATE UNIQUE INDEX two ON t (c)",
  "CREATE INDEX two ON t (b) WHERE json_extract(c, '$.x') = b",
];
const schemas = fc
  .record({
    key: fc.constantFrom(
      "INTEGER PRIMARY KEY",
      "TEXT NOT NULL PRIMARY KEY",
      "INT NOT NULL PRIMARY KEY",
    ),
    options: fc.constantFrom("", "", "STRICT", "WITHOUT ROWID"),
    asked: fc.subarray(asked, { maxLength: 5 }),
    indexes: fc.subarray(indexes, { maxLength: 2 }),
  })
  .map(({ key, options, asked: parts, indexes: more }) => {
    const isFirst = (part: string, i: number, all: readonly string[]) =>
      all.findIndex((other) => other.slice(0, 2) === part.slice(0, 2)) === i;
    // Columns come before table constraints, and each once.
    const columns = parts.filter((part) => /^[gh] /.test(part)).filter(isFirst);
    const rest = parts.filter((part) => !/^[gh] /.test(part));
    const list = [`k ${key}`, "a INT", "b INT", "c TEXT", ...columns, ...rest].join(", ");
    const names = new Set<string>();
    const once = more.filter((sql) => {
      const name = /(one|two) ON/.exec(sql)?.[1] ?? "";
      return names.size < names.add(name).size;
    });
    const other = "CREATE TABLE other (k INTEGER PRIMARY KEY, v INT)";
    const last = [other, `CREATE TABLE t (${list}) ${options}`, ...once];
    // Columns can be added later, table constraints cannot, and STORED ones only where there are no rows.
    const first = [`k ${key}`, "a INT", ...rest.filter((part) => !/\b[bc]\b/.test(part))].join(
      ", ",
    );
    const isLater = rest.every((part) => !/\b[bc]\b/.test(part));
    const early = [other, `CREATE TABLE t (${isLater ? first : list}) ${options}`];
    return { early, last };
  });

const key = fc.constantFrom("1", "2", "3");
const number = fc.constantFrom("1", "2", "3", "NULL", "-1", "-9223372036854775807");
const text = fc.constantFrom("'1'", "'{}'", "'{\"x\":2}'", "'{'", "NULL");
const statement = fc
  .tuple(fc.nat(9), key, number, number, text)
  .map(([kind, k, a, b, c]): string => {
    const all = [
      `INSERT OR REPLACE INTO t (k, a, b, c) VALUES (${k}, ${a}, ${b}, ${c})`,
      `INSERT OR REPLACE INTO t (k, a, b, c) VALUES (${k}, NULL, ${b}, '1')`,
      `UPDATE t SET a = ${a} WHERE k = ${k}`,
      `UPDATE t SET b = ${b} WHERE k = ${k}`,
      `UPDATE t SET c = ${c} WHERE k = ${k}`,
      `UPDATE t SET a = ${a}, b = ${b} WHERE k = ${k}`,
      `DELETE FROM t WHERE k = ${k}`,
      `UPDATE OR REPLACE t SET k = ${k} WHERE k = ${c === "NULL" ? "1" : "2"}`,
      `INSERT OR IGNORE INTO other VALUES (${k}, 0)`,
      `DELETE FROM other WHERE k = ${k}`,
    ];
    return all[kind] as string;
  });
const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ at: fc.nat(2), sql: statement }) },
  { weight: 1, arbitrary: fc.record({ from: fc.nat(2), to: fc.nat(2) }) },
  { weight: 1, arbitrary: fc.record({ grows: fc.nat(2) }) },
);

function open(letter: string, schema: readonly string[], thresholds: Thresholds): SqliteStore {
  return new SqliteStore({
    path: ":memory:",
    thresholds,
    actor: actorId(letter.repeat(32)),
    schema,
  });
}

function sync(from: SqliteStore, to: SqliteStore): void {
  const wants = from.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
  const { chunks, overwritten } = from.serve(wants, Number.MAX_SAFE_INTEGER);
  to.receive(t0, chunks, overwritten);
}

/** All that a user can see of it. */
function shown(store: SqliteStore): unknown {
  return {
    rows: [...store.rows("t")],
    others: [...store.rows("other")],
    conflicts: store.conflicts(),
    count: store.conflictCount(),
    summary: store.summary(),
    problems: store.check(),
  };
}

describe("tables that ask a lot of their rows", () => {
  test("CR15: merges never fail, whatever the order, and all nodes show and list the same", () => {
    fc.assert(
      fc.property(
        schemas,
        fc.boolean(),
        fc.array(step, { maxLength: 30 }),
        fc.infiniteStream(fc.nat(1000)),
        anyThresholds,
        ({ early, last }, isEarly, steps, orders, thresholds) => {
          const stores = ["a", "b", "c"].map((letter) =>
            open(letter, isEarly ? early : last, thresholds),
          );
          stores.push(open("d", last, thresholds));
          const [a, b, c, late] = stores as [SqliteStore, SqliteStore, SqliteStore, SqliteStore];
          const all: Chunk[] = [];
          try {
            let wallMs = t0;
            for (const given of steps) {
              if ("from" in given) {
                sync(stores[given.from] as SqliteStore, stores[given.to] as SqliteStore);
                continue;
              }
              if ("grows" in given) {
                (stores[given.grows] as SqliteStore).migrate(t0, last);
                continue;
              }
              const outcome = (stores[given.at] as SqliteStore).transact(
                wallMs++,
                (transaction) => {
                  transaction.run(given.sql);
                },
              );
              if (outcome.type === "committed") all.push(...outcome.chunks);
            }
            for (const store of [a, b, c]) store.migrate(t0, last);
            for (const [from, to] of [
              [a, b],
              [b, c],
              [c, a],
              [a, b],
            ] as const)
              sync(from, to);
            const mixed = all.map((chunk) => ({ chunk, at: orders.next().value ?? 0 }));
            for (const { chunk } of mixed.sort((x, y) => x.at - y.at))
              late.receive(t0, [chunk], []);
            const expected = shown(a);
            expect(expected).toMatchObject({ problems: [] });
            for (const store of [b, c, late]) expect(shown(store)).toEqual(expected);
          } finally {
            for (const store of stores) store.close();
          }
        },
      ),
      { numRuns: Number(process.env["PATINA_SQL_RUNS"] ?? deep(9)) },
    );
  });
});
