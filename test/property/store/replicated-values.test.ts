/** Odd values in columns of every type: what a write stores its peers store byte for byte, and plain SQLite would. */
import Database from "better-sqlite3";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import type { Value } from "../../../core/crdt/value.ts";
import type { CommitOutcome } from "../../../core/node/store.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { anyThresholds, anyValue, numberLikeText } from "../arbitraries.ts";
import { toSqlite } from "../sqlite-values.ts";
import { type Thresholds, usualThresholds } from "../../../runtime/base/process/thresholds.ts";

interface Table {
  readonly name: string;
  readonly keys: readonly string[];
  readonly columns: readonly string[];
  readonly sql: string;
}

function table(name: string, keys: readonly string[], columns: readonly string[], end = ""): Table {
  const keyNames = keys.map((_, i) => `k${i}`);
  const names = columns.map((_, i) => `c${i}`);
  const notNull = end.includes("STRICT") && !end.includes("WITHOUT") ? "" : " NOT NULL";
  const parts = [
    ...keys.map((type, i) => `k${i} ${type}${keys.length > 1 ? " NOT NULL" : ""}`),
    ...columns.map((type, i) => `c${i} ${type}`),
    ...(keys.length > 1 ? [`PRIMARY KEY (${keyNames.join(", ")})`] : []),
  ];
  if (keys.length === 1) parts[0] = `k0 ${keys[0]} PRIMARY KEY${notNull}`;
  return {
    name,
    keys: keyNames,
    columns: names,
    sql: `CREATE TABLE ${name} (${parts.join(", ")}) ${end}`,
  };
}

const plainTypes = [
  "TEXT",
  "INTEGER",
  "REAL",
  "NUMERIC",
  "BLOB",
  "",
  "VARCHAR(3)",
  "DOUBLE",
  "ANY",
];
const strictTypes = ["TEXT", "INT", "REAL", "BLOB", "ANY"];
const tables: readonly Table[] = [
  table("of_rowid", ["INTEGER"], plainTypes),
  table("of_text", ["TEXT"], plainTypes),
  table("of_blob", ["BLOB"], ["BLOB", "TEXT"]),
  table("of_numeric", ["NUMERIC"], ["NUMERIC"], "WITHOUT ROWID"),
  table("of_real", ["REAL"], [], "WITHOUT ROWID"),
  table("of_int", ["INT"], ["NUMERIC", ""]),
  table("of_many", ["TEXT", "BLOB", "NUMERIC"], ["INTEGER"], "WITHOUT ROWID"),
  table("strict", ["INTEGER"], strictTypes, "STRICT"),
  table("strict_text", ["TEXT"], strictTypes, "STRICT, WITHOUT ROWID"),
  table("extremes", ["TEXT"], ["INTEGER MAX", "NUMERIC MIN", "TEXT MAX", "BLOB MIN"]),
  table("counts", ["TEXT"], ["INTEGER COUNTER NOT NULL DEFAULT 0", "TEXT"]),
  table("uniques", ["INTEGER"], ["BLOB UNIQUE", "TEXT"]),
];

/** As SQL writes them; bytes that are no text among them. */
const literals = `NULL; 0; 1; -1; 1.0; -0.0; 0.5; -1.5; 1e3; 5e-324; 1.7976931348623157e308;
9007199254740991.0; 9007199254740992.0; 9007199254740993; -9007199254740993; 1e16; -1e17; 1e19; 9e999; -9e999;
9223372036854774784.0; -9223372036854775808.0; 9223372036854775807; -9223372036854775808; -9223372036854775807;
''; ' 12 '; '12'; '1.0'; '1e3'; '0x10'; '-0'; '+5'; '.5'; '1_000'; '9007199254740993'; '9223372036854775808';
'-9223372036854775808.0'; 'nan'; 'inf'; 'é'; 'e' || char(0x301); x''; x'00'; x'31'; x'FF41'; zeroblob(3000);
hex(zeroblob(3000)); CAST(x'66FC72' AS TEXT); CAST(x'FF41' AS TEXT); CAST(x'EDA080' AS TEXT); CAST(x'C3' AS TEXT);
CAST(x'F09080' AS TEXT); char(0xfffd); char(0xfffd, 65); char(0x10ffff); char(0xd800); char(0); char(0xfeff, 65);
'a' || char(0) || 'b'`.split(/;\s+/);

type Written = readonly [sql: string, ...parameters: Value[]];

const literal = fc.constantFrom(...literals);
const value = fc.oneof(anyValue, numberLikeText);
const statement: fc.Arbitrary<Written> = fc
  .tuple(
    fc.constantFrom(...tables),
    fc.nat(),
    fc.array(literal, { minLength: 24, maxLength: 24 }),
    fc.array(value, { minLength: 12, maxLength: 12 }),
  )
  .chain(([into, at, values, parameters]) => {
    const { name, keys, columns } = into;
    const names = [...keys, ...columns];
    const column = names[at % names.length] as string;
    // A node chooses other keys than SQLite where an INTEGER PRIMARY KEY is left out.
    const isChosen = (i: number) => i === 0 && into.sql.includes("k0 INTEGER PRIMARY KEY");
    const write = (text = "", i: number) => (isChosen(i) && text === "NULL" ? "7" : text);
    const row = names.map((_, i) => write(values[i], i)).join(", ");
    const other = names.map((_, i) => write(values[i + 12], i)).join(", ");
    return fc.oneof(
      { weight: 3, arbitrary: fc.constant<Written>([`INSERT INTO ${name} VALUES (${row})`]) },
      fc.constant<Written>([`INSERT INTO ${name} VALUES (${row}), (${other})`]),
      fc.constant<Written>([`REPLACE INTO ${name} VALUES (${row})`]),
      {
        weight: 2,
        arbitrary: fc.constant<Written>([
          `INSERT INTO ${name} VALUES (${names.map(() => "?").join(", ")})`,
          ...names.map((_, i) => parameters[i] ?? (isChosen(i) ? 7 : null)),
        ]),
      },
      {
        weight: 2,
        arbitrary: fc.constant<Written>([`UPDATE ${name} SET ${column} = ${values[0]}`]),
      },
      fc.constant<Written>([
        `UPDATE ${name} SET ${column} = ? WHERE k0 = ${values[0]}`,
        parameters[0] as Value,
      ]),
      fc.constant<Written>([`UPDATE ${name} SET ${column} = ${column} + 1`]),
      // The same value in another class, which SQL holds for equal.
      fc
        .constantFrom(
          "CAST(# AS REAL)",
          "# + 0.0",
          "CAST(# AS TEXT)",
          "CAST(# AS BLOB)",
          "CAST(# AS INTEGER)",
        )
        .map((same): Written => [`UPDATE ${name} SET ${column} = ${same.replace("#", column)}`]),
      fc.constant<Written>([`DELETE FROM ${name} WHERE k0 >= ${values[0]}`]),
    );
  });

/** Class, bytes and number of each value, by key. */
function shownSql({ name, keys, columns }: Table): string {
  const shown = [...keys, ...columns].map((column) => {
    // −0.0 is 0.0.
    const plain = `CASE WHEN ${column} = 0 AND typeof(${column}) = 'real' THEN 0.0 ELSE ${column} END`;
    return `typeof(${column}) || ' ' || quote(${plain}) || ' ' || hex(CAST(${column} AS BLOB))`;
  });
  return `SELECT ${shown.join(", ")} FROM ${name} ORDER BY ${keys.join(", ")}`;
}

function open(letter: string, thresholds: Thresholds): SqliteStore {
  const schema = tables.map(({ sql }) => sql);
  return new SqliteStore({
    path: ":memory:",
    thresholds,
    actor: actorId(letter.repeat(32)),
    schema,
  });
}

function shown(store: SqliteStore, of: Table): readonly (readonly Value[])[] {
  let rows: readonly (readonly Value[])[] = [];
  store.transact(0, (transaction) => {
    rows = transaction.all(shownSql(of));
  });
  return rows;
}

/** Tables in which a write may leave something else than in SQLite. */
const merging = ["extremes", "counts"];
/** Where SQL holds a REAL and an INTEGER for equal, they are one key. */
const realKeys = ["of_blob", "of_numeric", "of_int", "of_many"];

/** Each column of each table goes from the least INTEGER to the REAL of its value, which SQLite keeps. */
const leastOfAll: readonly Written[] = tables
  .filter(({ name }) => !merging.includes(name))
  .flatMap(({ name, keys, columns }) => [
    [
      `INSERT INTO ${name} VALUES (${[...keys, ...columns].map(() => "-9223372036854775808").join(", ")})`,
    ],
    ...[...keys, ...columns].map(
      (column): Written => [`UPDATE ${name} SET ${column} = -9223372036854775808.0`],
    ),
  ]);

const wallMs = 1_780_000_000_000;
const everything = new Uint8Array(0);

/** What SQLite takes and a node refuses: text that is not UTF-8, and what cannot be counted. */
function mayRefuse(outcome: CommitOutcome): boolean {
  if (outcome.type === "committed") return false;
  return (
    outcome.code === "SQLITE_MISMATCH" ||
    (outcome.code === "SQLITE_RANGE" && outcome.hint !== undefined)
  );
}

describe("odd values", () => {
  test("CR16: are stored alike by the writer, by peers that get its versions or its rows, and by SQLite", () => {
    fc.assert(
      fc.property(
        fc.array(statement, { minLength: 1, maxLength: 40 }),
        anyThresholds,
        (statements, thresholds) => {
          const [writer, peer, repaired] = [
            open("a", thresholds),
            open("b", thresholds),
            open("c", thresholds),
          ];
          const plain = new Database(":memory:");
          for (const { sql } of tables) plain.exec(sql);
          try {
            for (const [sql, ...parameters] of statements) {
              plain.exec("BEGIN");
              let works = true;
              try {
                plain.prepare(sql).run(parameters.map(toSqlite));
              } catch {
                works = false;
              }
              const outcome = writer.transact(wallMs, (transaction) =>
                transaction.run(sql, parameters),
              );
              const isDone = outcome.type === "committed";
              if (isDone !== works)
                expect([sql, outcome, mayRefuse(outcome)]).toEqual([sql, outcome, true]);
              plain.exec(isDone ? "COMMIT" : "ROLLBACK");
              if (!isDone || outcome.chunks.length === 0) continue;
              const { versions } = peer.receive(wallMs, outcome.chunks, []);
              expect(versions).toMatchObject([{ type: "applied", lost: 0 }]);
            }
            for (const of of tables) {
              const rows = shown(writer, of);
              expect([of.name, shown(peer, of)]).toEqual([of.name, rows]);
              const states = writer.readRows(of.name, everything, everything, 1e9).rows;
              repaired.mergeRows(wallMs, states);
              expect([of.name, shown(repaired, of)]).toEqual([of.name, rows]);
              if (merging.includes(of.name)) continue;
              const expected = plain.prepare(shownSql(of)).raw().all() as string[][];
              const isKey = (i: number) => i < of.keys.length && realKeys.includes(of.name);
              const data = (row: readonly unknown[]) => row.filter((_, i) => !isKey(i));
              expect([of.name, rows.map(data)]).toEqual([of.name, expected.map(data)]);
            }
            expect(peer.tableDigests()).toEqual(writer.tableDigests());
            expect(repaired.tableDigests()).toEqual(writer.tableDigests());
            expect(writer.check()).toEqual([]);
            expect(peer.check()).toEqual([]);
          } finally {
            for (const store of [writer, peer, repaired]) store.close();
            plain.close();
          }
        },
      ),
      {
        numRuns: Number(process.env["PATINA_VALUE_RUNS"] ?? deep(11)),
        examples: [[leastOfAll, usualThresholds]],
      },
    );
  });
});
