import fc from "fast-check";
import { expect, test } from "vitest";
import {
  compileFilter,
  type Fields,
} from "../../../../../runtime/front/consul/filter/compile-filter.ts";
import { Refusal } from "../../../../../runtime/front/consul/reply.ts";
import { deep } from "../../../../depth.ts";

const fields: Fields = {
  Name: "string",
  Kind: "string",
  Port: "number",
  On: "boolean",
  Tags: ["string"],
  Meta: { "*": "string" },
  Checks: [{ Status: "string" }],
};

const word = fc.constantFrom("", "a", "ab", "b-c", 'q"\\', "and", "constructor");
const items = fc.record({
  Name: word,
  Port: fc.nat(2),
  On: fc.boolean(),
  Tags: fc.array(word, { maxLength: 2 }),
  Meta: fc.dictionary(word, word, { maxKeys: 2 }),
  Checks: fc.array(fc.record({ Status: word }), { maxLength: 2 }),
});
type Item = typeof items extends fc.Arbitrary<infer T> ? T : never;

/** A filter's text, what it means, and how tightly it binds. */
type Case = readonly [text: string, holds: (item: Item) => boolean, binding?: number];

const matches = fc.tuple(word, word, fc.nat(2), fc.boolean()).chain(([a, b, n, isRaw]) => {
  const [qa, qb] = [a, b].map((text) => (isRaw ? `\`${text}\`` : JSON.stringify(text)));
  const meta = (item: Item) => new Map(Object.entries(item.Meta));
  return fc.constantFrom<Case>(
    [`Name == ${qa}`, (i) => i.Name === a],
    [`Name!=${qa}`, (i) => i.Name !== a],
    ["Name == ab", (i) => i.Name === "ab"],
    [`${qa} in Name`, (i) => i.Name.includes(a)],
    ['Name matches "^a+b?$"', (i) => /^a+b?$/.test(i.Name)],
    ["Name not matches b", (i) => !i.Name.includes("b")],
    ['Kind == ""', () => true],
    [`Port == ${n}`, (i) => i.Port === n],
    [`Port != "${n}"`, (i) => i.Port !== n],
    ["On == true", (i) => i.On],
    [`${qa} not in Tags`, (i) => !i.Tags.includes(a)],
    [`Tags contains ${qa}`, (i) => i.Tags.includes(a)],
    [`Tags not contains ${qa}`, (i) => !i.Tags.includes(a)],
    ["Tags is empty", (i) => i.Tags.length === 0],
    ["Meta is not empty", (i) => meta(i).size > 0],
    [`${qa} in Meta`, (i) => meta(i).has(a)],
    [`Meta[${qa}] == ${qb}`, (i) => meta(i).get(a) === b],
    [`Meta.a != ${qb}`, (i) => meta(i).get("a") !== b],
    [`Checks.Status == ${qa}`, (i) => i.Checks.some((c) => c.Status === a)],
    [`Checks.Status != ${qa}`, (i) => i.Checks.some((c) => c.Status !== a)],
  );
});

const within = ([text, , binding = 3]: Case, least: number) =>
  binding < least ? `(${text})` : text;
const { filter } = fc.letrec<{ filter: Case }>((tie) => {
  const two = fc.tuple(tie("filter"), tie("filter"));
  return {
    filter: fc.oneof(
      { maxDepth: 4 },
      matches,
      tie("filter").map((a): Case => [`not ${within(a, 2)}`, (i) => !a[1](i), 2]),
      two.map(
        ([a, b]): Case => [`${within(a, 1)} and ${within(b, 1)}`, (i) => a[1](i) && b[1](i), 1],
      ),
      two.map(([a, b]): Case => [`${a[0]} or ${b[0]}`, (i) => a[1](i) || b[1](i), 0]),
    ),
  };
});

test("a filter selects what a plain evaluator selects", () => {
  fc.assert(
    fc.property(filter, fc.array(items, { minLength: 4 }), ([text, holds], all) => {
      expect(all.filter(compileFilter(text, fields)), text).toEqual(all.filter(holds));
    }),
    { numRuns: deep(350) },
  );
});

test("any sequence of tokens is a filter or is refused", () => {
  const words =
    'Name Tags Meta Checks .a a 1 == != in not is empty matches and or ( ) [ ] " ` "(" <';
  const texts = fc.array(fc.constantFrom(...words.split(" "))).map((all) => all.join(" "));
  fc.assert(
    fc.property(texts, items, (text, item) => {
      try {
        return typeof compileFilter(text, fields)(item) === "boolean";
      } catch (error) {
        return error instanceof Refusal;
      }
    }),
    { numRuns: deep(700) },
  );
});

test.each([
  ["Nmae == a", "no such selector: Nmae; instead of Nmae, use one of Name, Kind"],
  ["constructor == a", "no such selector"],
  ["Name.x == a", "no such selector: Name.x"],
  ["Port > 1", "at character 6, found >"],
  ["Port == x", 'Port is a number, and "x" is not'],
  ["Tags == a", "== does not apply to Tags"],
  ["Name == a AND Port == 1", "found AND"],
  ['Name == "a', "expected a value"],
  ['Name matches "\\d"', "use back quotes"],
  ["Name matches `(a`", "missing closing )"],
  ["Name matches `(a)\\1`", "invalid escape"],
  ["Name matches `a{1000}b{1000}c{1000}`", "too large"],
  [`Name matches "(${"a".repeat(100)}){1000}"`, "too large"],
  [`${"(".repeat(2000)}Name == a`, "nested more than 32 deep"],
  [`${"not ".repeat(40)}Name == a`, "nested more than 32 deep"],
  [`Name == ${"a".repeat(5000)}`, "longer than 4096"],
])("a bad filter is refused with the reason (%#)", (text, why) => {
  expect(() => compileFilter(text, fields)).toThrow(why);
});

test("a pattern that would backtrack for ever is matched", () => {
  const holds = compileFilter('Name matches "^(a+)+$"', fields);
  expect(holds({ Name: `${"a".repeat(4000)}!` })).toBe(false);
  expect(holds({ Name: "a".repeat(4000) })).toBe(true);
});

test("a large pattern is refused for an item with a long text, and still tests short ones", () => {
  const passes = compileFilter('Notes matches "a[ab]{900}"', { Notes: "string" });
  expect(() => passes({ Notes: "a".repeat(100_000) })).toThrow("too large for the length of Notes");
  expect(passes({ Notes: "a".repeat(1000) })).toBe(true);
});
