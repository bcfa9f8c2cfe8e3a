/**
 * What a request costs on the thread that answers everybody grows with its length, whatever stands in it.
 * A pattern that can be matched in two ways, or a list that is looked through for each of its items, shows as a text of eight
 * times the length that takes sixty times as long. So texts are made by repeating any few pieces, at two lengths.
 */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { textToNumber } from "../../../../../core/crdt/sqlite-number.ts";
import { tokenize } from "../../../../../core/crdt/sql-tokens.ts";
import { ParameterBinder } from "../../../../../runtime/service/parameter-binder.ts";
import { parseStatement } from "../../../../../runtime/http/body/statement-text.ts";
import { PrepareCost } from "../../../../../runtime/rights/prepare-cost.ts";
import { withoutTargets } from "../../../../../runtime/rights/upsert-targets.ts";
import { shownLine } from "../../../../../runtime/observe/terminal-escape.ts";
import { classify } from "../../../../../runtime/store/local/local-statement.ts";
import { eachPart, firstWord } from "../../../../../core/crdt/sql-text.ts";
import { deep } from "../../../../depth.ts";

const [short, long] = [12_000, 96_000];
/** Below this the clock and the garbage collector are what is measured. */
const leastMs = 1;
/** Linear is 8, the square 64. */
const mostTimes = 28;

function workMs(work: () => void): number {
  let least = Infinity;
  for (let i = 0; i < 3; i++) {
    const before = process.threadCpuUsage();
    try {
      work();
    } catch {
      // To refuse a text is as good as to read it.
    }
    const { user, system } = process.threadCpuUsage(before);
    least = Math.min(least, (user + system) / 1000);
    if (least < leastMs * 8) break;
  }
  return least;
}

function expectLinear(textOf: (length: number) => string, read: (text: string) => void): void {
  const [few, many] = [textOf(short), textOf(long)];
  read0(read, few);
  const [fewMs, manyMs] = [workMs(() => read(few)), workMs(() => read(many))];
  expect(manyMs).toBeLessThan(Math.max(fewMs, leastMs) * mostTimes);
}

/** The first time code is compiled. */
function read0(read: (text: string) => void, text: string): void {
  try {
    read(text.slice(0, 1000));
  } catch {
    // As above.
  }
}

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
    const bind = (count: number) => () => {
      const names = Array.from({ length: count }, (_, i) => `:p${i}`);
      const parameters = Object.fromEntries(names.map((name, i) => [name, i]));
      new ParameterBinder().bind({ sql: `SELECT 1 WHERE 1 IN (${names.join(", ")})`, parameters });
    };
    bind(4_000)();
    expect(workMs(bind(32_000))).toBeLessThan(Math.max(workMs(bind(4_000)), 2) * mostTimes);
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
