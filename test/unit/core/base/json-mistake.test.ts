import * as fc from "fast-check";
import { expect, test } from "vitest";
import { describeJsonMistake, jsonMistakeIn } from "../../../../core/base/json-mistake.ts";

test.each([
  ['{\r\n "a": [1],\r\n}', 'line 3, column 1: remove the comma before "}"'],
  ["{\n  // five\n}", "line 2, column 3: JSON has no comments"],
  ["{'a': 1}", "use double quotes"],
  ["{nodes: 1}", 'expected a key in double quotes, not "nodes"'],
  ['{"a": 1\n"b": 2}', 'line 2, column 1: expected "," or "}", not a string'],
  ['{"a": True}', "true, false and null"],
  ['{"a": }', 'expected a value, not "}"'],
  ["[10_000]", "write numbers like"],
  ['["C:\\data"]', "column 5: write a backslash"],
  ['["a\tb"]', "as \\t"],
  ['["a\n]', "line 1, column 4: a string lacks its closing quote"],
  ["{“a”: 1}", "a typographic quote (U+201C)"],
  ['{"a": [{}\n', 'the text ends where "," or "]" should follow'],
  ["```json\n{}", "code fence"],
  [" ", "the text is empty"],
])("%j is explained", (text, why) => {
  expect(describeJsonMistake(text)).toContain(why);
});

test("no mistake is found within valid JSON", () => {
  fc.assert(
    fc.property(fc.json({ stringUnit: "binary-ascii", maxDepth: 3 }), (json) => {
      const why = 'expected the end of the text, not "]"';
      expect(jsonMistakeIn(`${json}\n]`)).toEqual({ line: 2, column: 1, why });
    }),
  );
});
