/**
 * What a request costs on the thread that answers everybody grows with its length, whatever stands in it.
 * A pattern that can be matched in two ways, or a list that is searched for each of its items, makes one long text cost
 * far more than many short ones of the same total length. Texts are made by repeating any few pieces.
 */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { textToNumber } from "../../../../../../core/sql/sqlite-number.ts";
import { tokenize } from "../../../../../../core/sql/sql-tokens.ts";
import { ParameterBinder } from "../../../../../../runtime/engine/service/parameter-binder.ts";
import { parseStatement } from "../../../../../../runtime/front/http/body/statement-text.ts";
import { PrepareCost } from "../../../../../../runtime/engine/rights/prepare-cost.ts";
import { withoutTargets } from "../../../../../../runtime/engine/rights/upsert-targets.ts";
import { shownLine } from "../../../../../../runtime/engine/observe/terminal-escape.ts";
import { classify } from "../../../../../../runtime/engine/store/local/local-statement.ts";
import { eachPart, firstWord } from "../../../../../../core/sql/sql-text.ts";
import { types } from "../../../../../../runtime/front/postgres/types/types.ts";
import { beginWork } from "../../../../../../runtime/base/process/clock.ts";
import { deep } from "../../../../../depth.ts";

const [short, count] = [600, 160];
/** Of the long text's cost to that of `count` short ones: 1 if it is linear, and `count` if it is quadratic. */
const maxRatio = 12;
/** Compiling, collecting garbage and a coarse clock spoil single measurements. Quadratic code fails them all. */
const attempts = 10;

function workMs(read: (text: string) => unknown, text: string, times: number): number {
  const workedMs = beginWork();
  for (let i = 0; i < times; i++) {
    try {
      read(text);
    } catch {
      // To refuse a text is as good as to read it.
    }
  }
  return workedMs();
}

/** Compares only work that is done side by side, so the machine's speed cancels out. */
function isLinear(textOf: (length: number) => string, read: (text: string) => unknown): boolean {
  const [few, many] = [textOf(short), textOf(short * count)];
  // Whatever is about as cheap as a plain pass over the text is linear enough.
  const usualMs = (): number => workMs(read, few, count) + workMs(JSON.stringify, many, 4);
  for (let attempt = 0; attempt < attempts; attempt++) {
    const beforeMs = usualMs();
    if (workMs(read, many, 1) <= maxRatio * Math.min(beforeMs, usualMs())) return true;
  }
  return false;
}

function expectLinear(textOf: (length: number) => string, read: (text: string) => unknown): void {
  expect(isLinear(textOf, read), JSON.stringify(textOf(40))).toBe(true);
}

test("a reader that searches the rest of the text again and again is noticed", () => {
  const textOf = (length: number): string => `${"a".repeat(39)}b`.repeat(length / 40);
  expect(isLinear(textOf, (text) => /b[ab]*c/.test(text))).toBe(false);
});

const sqlPieces = [
  ...Array.from("()'\"`[];,.?:@$/*-+%=<>| \t\n\0"),
  ..."/* x */|/*|*/|-- x\n|--|''|x'|x'00'|:a|@b|$c|?1|?2|1|1_0|1e|0x|a|select|from|join|on conflict|(id) do nothing|do update|patina:|;;|é|\ufeff".split(
    "|",
  ),
];
const jsonPieces = [
  ...Array.from('[]{}",:\\ \n0-'),
  ...'1|255|1.5|1e5|true|null|\\\\|\\"|\\n|\\u00e9|"a"|"a":1,|1,|[1],|é'.split("|"),
];

/** @param numbered some of the pieces are made different by a number. */
function repeated(pieces: readonly string[]) {
  const few = fc.array(fc.constantFrom(...pieces), { minLength: 1, maxLength: 4 });
  const ends = fc.constantFrom("", ...pieces);
  return fc
    .record({ before: ends, unit: few, after: ends, numbered: fc.boolean() })
    .map(({ before, unit, after, numbered }) => (length: number): string => {
      const text = unit.join("");
      let [all, n] = [before, 0];
      while (all.length < length) all += numbered ? `${text}${n++}` : text;
      return all + after;
    });
}

const readers: readonly (readonly [what: string, read: (sql: string) => void])[] = [
  ["the first word", (sql) => void firstWord(sql)],
  ["its parts", (sql) => void eachPart(sql, () => {})],
  ["whether it is easy", (sql) => void new PrepareCost([]).isCheap(sql.slice(0, 4096))],
  ["the targets of upserts", (sql) => void withoutTargets(sql.slice(0, 16_000))],
  ["its variables", (sql) => void new ParameterBinder().bind({ sql, parameters: {} })],
  ["its tokens", (sql) => void tokenize(sql)],
  ["what the store makes of it", (sql) => void classify(sql)],
  ["what is shown of it", (sql) => void shownLine(sql)],
];

describe("a statement", () => {
  test.each(readers)("%s", (_what, read) => {
    fc.assert(
      fc.property(repeated(sqlPieces), (textOf) => expectLinear(textOf, read)),
      { numRuns: deep(25) },
    );
  });

  test("text of digits in a column of numbers", () => {
    for (const digits of ["9", "0"]) {
      expectLinear(
        (length) => digits.repeat(length * 10),
        (text) => void textToNumber(text),
      );
    }
  });

  test("parameters that are given by name", () => {
    expectLinear(
      (length) => Array.from({ length: length / 4 }, (_, i) => `:p${i}`).join(),
      (names) => {
        const parameters = Object.fromEntries(names.split(",").map((name, i) => [name, i]));
        new ParameterBinder().bind({ sql: `SELECT 1 WHERE 1 IN (${names})`, parameters });
      },
    );
  });
});

describe("a body", () => {
  const places = fc.constantFrom(["", ""], ['["SELECT ?",[', "]]"], ['["SELECT ?",[[', "]]]"]);

  test("of any shape", () => {
    fc.assert(
      fc.property(repeated(jsonPieces), places, (textOf, [before, after]) => {
        expectLinear((length) => `${before}${textOf(length)}${after}`, parseStatement);
      }),
      { numRuns: deep(50) },
    );
  });
});

test.each([
  "bool",
  "int8",
  "float8",
  "numeric",
  "bytea",
  "time",
  "timestamptz",
  "interval",
  "uuid",
  "jsonb",
  "text[]",
] as const)("a PostgreSQL parameter of type %s", (name) => {
  const pieces = [...Array.from('{}[]",:\\ 019.-+eaPT'), "\\x", "1 day ", "2024-01-01"];
  const read = (text: string): unknown => types[name].fromText(text);
  for (const sign of "09 a") expectLinear((length) => `1${sign.repeat(length)}!`, read);
  fc.assert(
    fc.property(repeated(pieces), (textOf) => expectLinear(textOf, read)),
    { numRuns: deep(15) },
  );
});
