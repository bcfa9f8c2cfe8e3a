import { serialize } from "node:v8";
import Database from "better-sqlite3";
import fc from "fast-check";
import { expect, test } from "vitest";
import {
  answerKey,
  firstAnswerKey,
  requestFingerprint,
} from "../../../../../../runtime/engine/service/request-fingerprint.ts";
import { OutcomeTable } from "../../../../../../runtime/engine/writer/process/outcome-table.ts";
import {
  keptSeconds,
  packResult,
  unpackResult,
} from "../../../../../../runtime/engine/writer/process/packed-result.ts";
import type { PlainResult } from "../../../../../../runtime/engine/service/result.ts";

const dayMs = 24 * 3_600_000;
const result = { type: "committed", version: null, results: [], seconds: 0.5 } as const;
const print = (sql: string) => requestFingerprint([{ sql, parameters: [1] }]);

test("a key reused with another request is refused, and with the same request gets the stored answer", () => {
  const table = new OutcomeTable(new Database(":memory:"), dayMs);
  table.write(0, 0, { own: 6, regional: null }, { key: "k", print: print("A") }, result);
  expect(table.answerOf({ key: "k", print: print("A") })).toEqual({ ...result, version: 7 });
  expect(table.answerOf({ key: "k", print: print("B") })).toMatchObject({
    type: "failed",
    error: { code: "key_reused" },
  });
  expect(table.answerOf({ key: "other", print: print("B") })).toBeNull();
  table.change("k", result);
  expect(table.answerOf({ key: "k", print: print("A") })).toEqual(result);
});

test("AU01: stored answers survive a change of actor and a restart", () => {
  const table = new OutcomeTable(new Database(":memory:"), dayMs);
  const [a, b] = ["a", "b"].map((actor) => ({ actor, version: 0 }));
  const key = (of: string) => ({ key: of, print: print("A") });
  table.write(0, 0, { own: 6, regional: a ?? null }, key("shared"), result);
  table.write(1, 0, { own: 7, regional: a ?? null }, key("regional"), result);
  const regional = { ...result, version: 1, author: "a" };
  table.change("regional", regional);
  table.committed({ own: 0, regional: b ?? null });
  expect(table.answerOf(key("shared"))).toEqual({ ...result, version: 7 });
  expect(table.answerOf(key("regional"))).toEqual(regional);
});

test("the stored answer equals the one that was sent", () => {
  const count = fc.nat(2 ** 40);
  const seconds = fc.nat(10 ** 9).map((n) => keptSeconds(n / 1000));
  const answer = fc.record({
    columns: fc.array(fc.string(), { maxLength: 3 }),
    rows: fc.array(fc.array(fc.constantFrom(null, "a", 1, 2n ** 60n), { maxLength: 3 })),
  });
  const one = fc.record({ rowsAffected: count, seconds }, { noNullPrototype: true });
  const some = fc.oneof(
    { weight: 3, arbitrary: one },
    fc.tuple(one, answer).map(([rest, given]) => ({ ...rest, answer: given })),
  );
  fc.assert(
    fc.property(fc.option(count), seconds, fc.array(some), (version, took, results) => {
      const committed: PlainResult = { type: "committed", version, results, seconds: took };
      expect(unpackResult(packResult(committed).slice())).toEqual(committed);
    }),
  );
});

test("the fingerprint depends on the request, not on its formatting", () => {
  const named = (parameters: Record<string, number>) =>
    requestFingerprint([{ sql: "A", parameters }]);
  expect(named({ ":a": 1, ":b": 2 })).toEqual(named({ ":b": 2, ":a": 1 }));
  expect(named({ ":a": 1, ":b": 2 })).not.toEqual(named({ ":a": 2, ":b": 1 }));
  const values = [1, { real: 1 }, "1", 2n ** 60n, new Uint8Array([1]), null, 1.5];
  const prints = values.map((value) =>
    Buffer.from(requestFingerprint([{ sql: "A", parameters: [value] }])).toString("hex"),
  );
  expect(new Set(prints).size).toBe(values.length);
});

test("keys of different tokens never meet, however both are written", () => {
  const text = fc.string({
    unit: fc.constantFrom("a", ":", "%", "2", "5", "3", "A"),
    maxLength: 6,
  });
  fc.assert(
    fc.property(text, text, text, text, (token, key, otherToken, otherKey) => {
      const same = token === otherToken && key === otherKey;
      expect(answerKey(token, key) === answerKey(otherToken, otherKey)).toBe(same);
      expect(firstAnswerKey(answerKey(token, key))).toBe(`${token}:${key}`);
    }),
  );
});

test("an answer that the first release kept is found by the same token and key, for a day", () => {
  const db = new Database(":memory:");
  db.exec(`CREATE TABLE patina_answer (n INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE, at INTEGER NOT NULL,
    version INTEGER, result BLOB NOT NULL, print BLOB)`);
  const put = db.prepare("INSERT INTO patina_answer VALUES (NULL, ?, 1000, 7, ?, ?)");
  put.run("shop:eu:7", serialize(result), print("A"));
  put.run("shop:old", serialize(result), null);
  const table = new OutcomeTable(db, dayMs);
  expect(table.answers).toBe(2);
  const ask = (token: string, key: string, what = "A") =>
    table.answerOf({ key: answerKey(token, key), print: print(what) });
  expect(ask("shop:eu", "7")).toEqual({ ...result, version: 7 });
  expect(ask("shop", "eu:7", "B")).toMatchObject({ type: "failed" });
  expect(ask("shop", "old", "B")).toEqual({ ...result, version: 7 });
  expect(ask("shop", "7")).toBeNull();
  table.discardSome(dayMs);
  expect(table.answers).toBe(2);
  table.discardSome(dayMs + 2000);
  expect([table.answers, ask("shop:eu", "7")]).toEqual([0, null]);
  expect(new OutcomeTable(db, dayMs).answers).toBe(0);
});
