import { expect, test } from "vitest";
import { checkLinearizable } from "../../../../../sim/history/linearizable.ts";
import { EdnReader } from "../../../../../runtime/cli/check/edn.ts";
import { readHistory } from "../../../../../runtime/cli/check/read-history.ts";
import { operationText } from "../../../../../sim/history/operation.ts";

const big = "9007199254740993";
const events = [
  [0, "invoke", "write", big],
  [1, "invoke", "cas", "[1, 2]"],
  [1, "fail", "cas", "[1, 2]"],
  [0, "info", "write", '"timed; {out"'],
  [1, "invoke", "read", "nil"],
  [1, "ok", "read", big],
];
const edn = events.map(
  ([p, type, f, v]) => `{:process ${p}, :type :${type}, :f :${f}, :value ${v}}`,
);
const json = events.map(
  ([p, type, f, v]) =>
    `{"process":${p},"type":"${type}","f":"${f}","value":${v === "nil" ? null : v}}`,
);
const table = events.map(([p, type, f, v]) => `${p}\t:${type}\t:${f}\t${v}`);
const texts = (text: string) => readHistory(text).calls.map(operationText);

test.each([
  ["a map on each line", edn.join("\r\n")],
  ["one vector", `; a comment\n[${edn.join(" ")}]`],
  [
    "a list with a nemesis",
    `({:process :nemesis :type :info :value {"n1" #{"n2"}}}\n${edn.join("\n")})`,
  ],
  ["tagged records", edn.map((map) => `#jepsen.history.Op${map}`).join("\n")],
  ["JSON lines", json.join("\n\n")],
  ["a JSON array", `[\n${json.join(",\n")}]`],
  ["a table", `:nemesis\t:info\t:start\tnil\n${table.join("\n")}`],
  [
    "an old log",
    table.map((line) => `INFO  jepsen.util - ${line}\nINFO  jepsen.core - (x`).join("\n"),
  ],
  [
    "a new log",
    table.map((line) => `2024-01-01 10:00:00,1{GMT}\tINFO\t[w] jepsen.print: ${line}`).join("\n"),
  ],
  [
    "whole calls",
    `{"op":"write","value":${big},"start":1}
     {"op":"cas","from":1,"to":2,"start":2,"end":3,"outcome":"fail"}
     {"op":"read","value":${big},"start":4,"end":5}`,
  ],
])("reads %s", (_, text) => {
  expect(texts(text)).toEqual([
    `write ${big} (outcome unknown)`,
    "cas [1, 2] (failed)",
    `read → ${big}`,
  ]);
});

test("reads the values that Clojure prints", () => {
  const text = String.raw`[1N 2.5M -1e3 #_ gone a/b \] "\u00e9\n" #{2 1} #inst "2020" #object[A 0x1f "x"] {[1] nil}]`;
  expect(new EdnReader(text).read()).toEqual([
    1,
    2.5,
    -1000,
    "a/b",
    "]",
    "é\n",
    [1, 2],
    "2020",
    ["A", "0x1f", "x"],
    { "[1]": null },
  ]);
});

test("pairs are keys with values only where that is clear", () => {
  expect(texts("0 :invoke :read [7 nil]\n0 :ok :read [7 1]")).toEqual(["read 7 → 1"]);
  expect(texts("0 :invoke :read nil\n0 :ok :read [7 1]")).toEqual(["read → [7, 1]"]);
  expect(texts("0 :invoke :cas [7 [1 2]]\n0 :ok :cas [7 [1 2]]")).toEqual(["cas 7 [1, 2]"]);
  expect(texts("0 :invoke :cas [1 2]\n0 :ok :cas [1 2]")).toEqual(["cas [1, 2]"]);
});

test.each([
  ["1700000000000000001", "1700000000000000003"],
  ['"2024-01-01T00:00:00.000000001Z"', '"2024-01-01T01:00:00.000000003+01:00"'],
])("times keep their nanoseconds: %s", (start, end) => {
  const { calls } = readHistory(`{"op":"delete","start":${start},"end":${end}}`);
  expect(calls).toMatchObject([{ start: 0, end: 2 }]);
});

test.each([
  ["is never closed", `${edn[0]}\n{:process 1\n${edn[1]}`],
  ["string is never closed", `${edn[0]}\n{:value "a}`],
  ["key without a value", `${edn[0]}\n{:process}`],
  ["expected a map", `${edn[0]}\nhello`],
  ["nested more than", `${edn[0]}\n${"[".repeat(1e5)}`],
  ["of line 1 has not ended", `${edn[0]}\n${edn[0]}`],
  ["has not begun", `${edn[0]}\n${edn[2]}`],
  ["another call", `${edn[1]}\n${edn[5]}`],
  ["type must be", `${table[0]}\n0 :okay :write 1`],
  ["expected EDN, JSON", `${table[0]}\nhello`],
  ["invalid JSON", `${json[0]}\n{"process":1,}`],
  ["is never closed", `${json[0]}\n{"process":1,\n${json[1]}`],
  ['has no "end"', '\n{"op":"read","result":9,"start":1,"finish":2}'],
  ["has no result", '\n{"op":"read","start":1,"end":2}'],
])("refuses by line: %s", (message, text) => {
  expect(() => readHistory(text)).toThrow(
    expect.objectContaining({ line: 2, message: expect.stringContaining(message) }),
  );
});

test("an outcome is not guessed in silence", () => {
  const call = (more: object) =>
    readHistory(JSON.stringify({ op: "cas", value: [null, 1], start: 0, end: 1, ...more }));
  expect(() => call({ outcom: "fail" })).toThrow('"outcom" is not understood');
  expect(call({ outcome: "ok", swapped: false }).warnings?.[0]).toContain('"swapped"');
  expect(() => checkLinearizable("register", call({ result: 0 }).calls)).toThrow("true or false");
  expect(() => readHistory("INFO jepsen.util - 1 ok :read 5")).toThrow("a line of Jepsen's log");
});
