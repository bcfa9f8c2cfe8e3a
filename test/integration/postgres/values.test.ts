/** Compares the codecs and the SQL functions with PostgreSQL's own (PGlite), on generated values. */
import { cpSync } from "node:fs";
import fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import type { Value } from "../../../core/crdt/value.ts";
import {
  type PgFunctionName,
  pgFunctions,
} from "../../../runtime/base/sqlite/pg-values/functions.ts";
import { noClient, PgCatalog } from "../../../runtime/front/postgres/system-catalogs/catalog.ts";
import { PgError } from "../../../runtime/front/postgres/errors.ts";
import { type TypeName, typeOfOid, types } from "../../../runtime/front/postgres/types/types.ts";
import { fromSqlExact, toSqlExact } from "../../../runtime/base/sqlite/sql-value.ts";
import { deep } from "../../depth.ts";
import { catalogImageFolder } from "../../support/catalog-image.ts";
import { suiteFolder } from "../../support/folders.ts";

const folder = suiteFolder();
cpSync(await catalogImageFolder(), folder, { recursive: true });
const postgres = new PgCatalog({ schema: () => ({ statements: [], version: 0 }), folder });
afterAll(() => postgres.close());

type Given = readonly [type: TypeName, text: string];

async function ask(sql: string, given: readonly Given[], resultFormats: number[] = []) {
  const parameterOids = given.map(([type]) => types[type].oid);
  const values = given.map(([, text]) => Buffer.from(text));
  const request = { sql, parameterOids, parameterFormats: [], values, resultFormats };
  const { rows, fields } = await postgres.execute(request, noClient);
  return { row: rows[0] ?? [], type: typeOfOid(fields[0]?.oid ?? 0)! };
}

/** The result, or the SQLSTATE. */
async function outcome<T>(run: () => T | Promise<T>): Promise<T | { code: string }> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof PgError)) throw error;
    return { code: error.code };
  }
}

const one = fc.constantFrom<string[]>;
const between = (min: number, max: number) => fc.integer({ min, max }).map(String);
const padded = (min: number, max: number, width = 2) =>
  between(min, max).map((n) => n.padStart(width, "0"));
const joined = (...parts: (fc.Arbitrary<string> | string)[]) =>
  fc.tuple(...parts.map((p) => (typeof p === "string" ? one(p) : p))).map((all) => all.join(""));
const from = (signs: string, maxLength = 8) =>
  fc.string({ unit: one(...Array.from(signs)), maxLength });
const maybe = (part: fc.Arbitrary<string>) => fc.oneof(one(""), part);

const small = between(-9, 9);
const int8 = fc.oneof(small, fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String));
const int4 = fc.oneof(small, fc.integer().map(String));
const decimal = joined(one("", "-"), between(0, 9999), maybe(joined(".", from("01259", 3))));
const float8 = fc.oneof(
  decimal.filter((text) => !Object.is(Number(text), -0)),
  fc.double({ noNaN: true }).map(String),
);
const text = from("aAbÉéßİıΣς😀%_\\*?[' ");
const date = joined(between(1100, 9000), "-", padded(1, 12), "-", padded(1, 28));
const monthEnd = joined(between(1999, 2004), one("-01-", "-12-", "-03-"), one("01", "29", "31"));
const fraction = maybe(joined(".", between(0, 9_999_999)));
const clock = joined(
  padded(0, 23),
  ":",
  padded(0, 59),
  maybe(joined(":", padded(0, 59), fraction)),
);
const zone = one("", "Z", "+00", "-08", "+05:30", "-0330", " UTC", "+01:02:03");
const time = joined(fc.oneof(date, monthEnd), maybe(joined(one(" ", "T"), clock, zone)));
const units = ["years", "mon", "weeks", "day", "h", "minutes"];
const interval = fc.oneof(
  joined(...units.map((unit) => maybe(joined(small, one("", ".5"), ` ${unit} `))), decimal, " s"),
  joined(maybe(joined(small, " days ")), one("", "-"), clock, one("", " ago")),
  joined("P", small, "Y", small, "DT", small, "M"),
);
const { json } = fc.letrec<{ json: string }>((tie) => ({
  json: fc.oneof(
    { maxDepth: 2 },
    one("null", "true", "1.50", "-0", "1e3", "12E-5", "9007199254740993", '"a\\u00e9\\n"', '"1"'),
    fc.array(tie("json"), { maxLength: 3 }).map((items) => `[${items.join(" ,")}]`),
    fc
      .array(joined('"', one("a", "b", "aa", "é", "0"), '":', tie("json")), { maxLength: 4 })
      .map((members) => `{ ${members.join(",")}}`),
  ),
}));
const arrayOf = (element: fc.Arbitrary<string>) =>
  fc
    .array(
      fc.oneof(
        element.map((item) => JSON.stringify(item)),
        one("NULL"),
      ),
      { maxLength: 3 },
    )
    .map((items) => `{${items.join(", ")}}`);

/** Valid texts, and texts that are nearly so. */
const inputs: Partial<Record<TypeName, fc.Arbitrary<string>>> = {
  bool: fc.oneof(one("TRUE", " yes ", "of", "o", "2", "fals"), from("tfyn01", 2)),
  int2: fc.oneof(between(-40_000, 40_000), from("+-0 1.", 4)),
  int4: fc.oneof(int4, int8),
  int8: fc.oneof(int8, joined(int8, "0")),
  float4: fc.oneof(
    decimal.filter((n) => Number(n) !== 0),
    one("1e-5", "1e6", "1e39", "1e-50"),
  ),
  float8: fc.oneof(float8, from("1.e+ ", 5), one("inf", "-Infinity", "1e15", "1e400", "1e-400")),
  numeric: fc.oneof(int8, joined(between(1, 9), maybe(one(".25", ".001")), "e", between(-20, 20))),
  text,
  bytea: fc.oneof(joined("\\x", from("0aFg ")), from("a\\017é")),
  date: fc.oneof(time, one("2023-02-29", "2024-13-01", "20240229", "2024-01-15 +00", "soon")),
  time: fc.oneof(clock, one("24:00", "24:01", "12:30 AM", "1:5 pm")),
  timestamp: time,
  timestamptz: fc.oneof(time, one("2024-01-01 24:00", "2024-01-01 1:60", "2024-01-01 1:00+16")),
  interval: fc.oneof(interval, one("1 day 1 day", "1 moon", "", "90", "1d2h", "@ 1.5 years")),
  json: fc.oneof(json, from('[]{}1",: ', 4)),
  jsonb: fc.oneof(json, one('"\\u0000"', '"\\ud800"', "[1,]")),
  uuid: fc.oneof(fc.uuid(), joined("{", fc.uuid(), one("}", "")), one("A0".repeat(16), "a0")),
  inet: joined(
    one("10.0.0.1", "::", "::FFFF:1.2.3.4", "1:0:0:2:0:0:0:3", "1:2:3:4:5:6:0:8", "1::x"),
    maybe(joined("/", between(0, 130))),
  ),
  "int8[]": arrayOf(int8),
  "float8[]": arrayOf(float8),
  "bool[]": arrayOf(one("t", "f")),
  "bytea[]": arrayOf(one("\\x00ff", "a")),
  "timestamptz[]": arrayOf(time),
  "jsonb[]": arrayOf(json),
  "text[]": fc.oneof(arrayOf(text), joined("{", from('a ,"\\', 7), "}"), one("{null}", "{a", "a")),
};

test.each(Object.entries(inputs))(
  "%s is read and written as PostgreSQL does",
  async (name, input) => {
    const type = types[name as TypeName];
    const property = fc.asyncProperty(input, async (given) => {
      const theirs = await outcome(async () => {
        const { row } = await ask("SELECT $1, $1", [[type.name as TypeName, given]], [0, 1]);
        return { text: String(row[0]), binary: row[1]!, again: String(row[0]) };
      });
      const ours = await outcome(() => {
        const value = type.fromText(given)!;
        const binary = type.toBinary(value);
        return { text: type.toText(value), binary, again: type.toText(type.fromBinary(binary)!) };
      });
      expect(ours).toEqual(theirs);
    });
    await fc.assert(property, { numRuns: deep(40) });
  },
);

/** PostgreSQL's expression, its parameters, and our call, in which $1 and so on stand for them. */
type Case = [sql: string, given: [TypeName, fc.Arbitrary<string>][], PgFunctionName, ...Value[]];

const each = <T>(all: readonly T[], make: (it: T) => Case[]): Case[] => all.flatMap(make);
const numbers = { int4, int8, float8, numeric: decimal };
const timeFields = "year quarter month week day hour minute second milliseconds microseconds";
const step = one("a", "b", "0", "1", "-1");
const cases: Record<string, Case[]> = {
  arithmetic: each(Object.entries(numbers), ([name, n]) =>
    each(name === "float8" ? ["+", "-", "*", "/"] : ["+", "-", "*", "/", "%"], (operator) => {
      const operand: [TypeName, typeof n] = [name as TypeName, n];
      return [[`$1 ${operator} $2`, [operand, operand], "pg_arith", operator, name, "$1", "$2"]];
    }),
  ),
  mathematics: [
    ...each(["round", "trunc", "floor", "ceil", "sqrt", "ln"], (name) =>
      each(["float8", "numeric"] as const, (type) => [
        [`${name}($1)`, [[type, decimal]], "pg_math", name, type, "$1"],
      ]),
    ),
    ...each(["round", "trunc"], (name) => [
      [
        `${name}($1, $2)`,
        [
          ["numeric", decimal],
          ["int4", small],
        ],
        "pg_math",
        name,
        "numeric",
        "$1",
        "$2",
      ],
    ]),
  ],
  casts: [
    ...each(Object.entries(numbers), ([name, n]) =>
      each(["int2", "int8", "float4", "float8"], (to) => [
        [`$1::${to}`, [[name as TypeName, n]], "pg_cast", "$1", name, to],
      ]),
    ),
    ...each(["date", "time", "timestamp", "text"], (to) => [
      [`$1::${to}`, [["timestamptz", time]], "pg_cast", "$1", "timestamptz", to],
    ]),
    ...each(["bool", "int4", "float8", "json", "text"], (to) => [
      [`$1::${to}`, [["jsonb", json]], "pg_cast", "$1", "jsonb", to],
    ]),
    ["$1::numeric", [["float8", float8]], "pg_cast", "$1", "float8", "numeric"],
    ["$1::text[]", [["bool[]", inputs["bool[]"]!]], "pg_cast", "$1", "bool[]", "text[]"],
  ],
  times: [
    [
      "$1 + $2",
      [
        ["timestamp", time],
        ["interval", interval],
      ],
      "pg_time_add",
      "$1",
      "$2",
      1,
    ],
    [
      "$1 - $2",
      [
        ["date", monthEnd],
        ["interval", interval],
      ],
      "pg_time_add",
      "$1",
      "$2",
      -1,
    ],
    [
      "$1 - $2",
      [
        ["timestamptz", time],
        ["timestamptz", time],
      ],
      "pg_time_diff",
      "$1",
      "$2",
    ],
    [
      "$1 + $2",
      [
        ["date", date],
        ["int4", small],
      ],
      "pg_date_add",
      "$1",
      "$2",
    ],
    [
      "$1 - $2",
      [
        ["interval", interval],
        ["interval", interval],
      ],
      "pg_interval",
      "-",
      "$1",
      "$2",
    ],
    [
      "$1 * $2",
      [
        ["interval", interval],
        ["float8", decimal],
      ],
      "pg_interval",
      "*",
      "$1",
      "$2",
    ],
    [
      "$1 / $2",
      [
        ["interval", interval],
        ["float8", small],
      ],
      "pg_interval",
      "/",
      "$1",
      "$2",
    ],
    ["to_timestamp($1)", [["float8", joined(int4, fraction)]], "pg_to_timestamp", "$1"],
    ...each(`${timeFields} decade century millennium`.split(" "), (field) => [
      [`date_trunc('${field}', $1)`, [["timestamp", time]], "pg_date_trunc", field, "$1"],
    ]),
  ],
  extract: [
    ...each(`${timeFields} epoch dow isodow doy isoyear century`.split(" "), (field) => [
      [
        `extract(${field} from $1)`,
        [["timestamptz", time]],
        "pg_extract",
        field,
        "timestamptz",
        "$1",
      ],
    ]),
    ...each(["epoch", "year", "month", "day", "hour", "second"], (field) => [
      [
        `extract(${field} from $1)`,
        [["interval", interval]],
        "pg_extract",
        field,
        "interval",
        "$1",
      ],
      [`extract(${field} from $1)`, [["date", date]], "pg_extract", field, "date", "$1"],
    ]),
  ],
  strings: [
    ["upper($1 COLLATE pg_c_utf8)", [["text", text]], "pg_upper", "$1"],
    ["lower($1 COLLATE pg_c_utf8)", [["text", text]], "pg_lower", "$1"],
    ["md5($1)", [["text", text]], "pg_md5", "$1"],
    ...each(["substr", "left", "right", "repeat"] as const, (name) => [
      [
        `${name}($1, $2)`,
        [
          ["text", text],
          ["int4", small],
        ],
        `pg_${name}`,
        "$1",
        "$2",
      ],
    ]),
    [
      "substr($1, $2, $3)",
      [
        ["text", text],
        ["int4", small],
        ["int4", small],
      ],
      "pg_substr",
      "$1",
      "$2",
      "$3",
    ],
    [
      "split_part($1, $2, $3)",
      [
        ["text", from("a,😀")],
        ["text", from("a,", 2)],
        ["int4", small],
      ],
      "pg_split_part",
      "$1",
      "$2",
      "$3",
    ],
    ...each(["lpad", "rpad"] as const, (name) => [
      [
        `${name}($1, $2, $3)`,
        [
          ["text", text],
          ["int4", small],
          ["text", text],
        ],
        `pg_${name}`,
        "$1",
        "$2",
        "$3",
      ],
    ]),
  ],
  JSON: [
    ...each(["json", "jsonb"] as const, (type) => [
      ["$1 -> 'a'", [[type, json]], "pg_json_get", "$1", type, 0, '["a"]'],
      ["$1 ->> -1", [[type, json]], "pg_json_get", "$1", type, 1, "[-1]"],
      [
        "$1 #>> $2",
        [
          [type, json],
          ["text[]", arrayOf(step)],
        ],
        "pg_json_get",
        "$1",
        type,
        1,
        "$2",
        1,
      ],
    ]),
    ...each(
      ["bool", "float8", "text", "bytea", "date", "timestamptz", "interval", "int8[]"] as const,
      (type) => [["to_json($1)", [[type, inputs[type]!]], "pg_to_json", "$1", type]],
    ),
  ],
};

test.each(Object.entries(cases))("%s: the functions give PostgreSQL's results", async (_, all) => {
  for (const [sql, parameters, name, ...call] of all) {
    const property = fc.asyncProperty(
      fc.tuple(...parameters.map(([, it]) => it)),
      async (texts) => {
        const given = parameters.map(([type], i): Given => [type, texts[i]!]);
        const theirs = await outcome(() => ask(`SELECT ${sql}`, given));
        const ours = await outcome(() => {
          const values = new Map(
            given.map(([type, it], i) => [`$${i + 1}`, types[type].fromText(it)]),
          );
          const args = call.map((value) => toSqlExact(values.get(value as string) ?? value));
          return { value: fromSqlExact(pgFunctions[name](...args)) };
        });
        const title = `${sql} of ${given.join("; ")}`;
        if ("code" in theirs || "code" in ours) {
          expect(ours, title).toEqual(theirs);
          return;
        }
        const [mine, other] = [
          ours.value === null ? null : theirs.type.toText(ours.value),
          theirs.row[0]?.toString() ?? null,
        ];
        // A numeric has 15 digits and no trailing zeros here, zero has no sign, and logarithms differ in the last bit.
        if (theirs.type === types.numeric || other === "-0" || name === "pg_math") {
          const error = Math.abs(Number(mine) - Number(other));
          expect(mine === other ? 0 : error, title).toBeLessThanOrEqual(
            Math.abs(Number(other)) * 1e-14,
          );
        } else expect(mine, title).toBe(other);
      },
    );
    await fc.assert(property, { numRuns: deep(8) });
  }
});
