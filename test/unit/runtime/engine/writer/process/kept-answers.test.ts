/** Idempotency keys are remembered for as long as they are to be, and cost a few bytes. */
import { randomUUID } from "node:crypto";
import Database from "better-sqlite3";
import fc from "fast-check";
import { expect, test } from "vitest";
import { KeptAnswers } from "../../../../../../runtime/engine/writer/process/kept-answers.ts";
import { packResult } from "../../../../../../runtime/engine/writer/process/packed-result.ts";
import { requestFingerprint } from "../../../../../../runtime/engine/service/request-fingerprint.ts";

const keptMs = 1000;
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text));

test("a key costs less than 50 bytes", () => {
  const db = new Database(":memory:");
  const size = (): number =>
    (db.pragma("page_count", { simple: true }) as number) *
    (db.pragma("page_size", { simple: true }) as number);
  const kept = new KeptAnswers(db, keptMs);
  const before = size();
  const count = 30_000;
  db.exec("BEGIN");
  for (let i = 0; i < count; i++) {
    const print = requestFingerprint([{ sql: "INSERT INTO t VALUES (?)", parameters: [i] }]);
    const results = [{ rowsAffected: 1, seconds: 0.000_123 }];
    const answer = packResult({ type: "committed", version: 1e6 + i, results, seconds: 0.0015 });
    kept.put({ key: `shop:${randomUUID()}`, print }, answer);
  }
  db.exec("COMMIT");
  expect(kept.size).toBe(count);
  expect((size() - before) / count).toBeLessThan(50);
});

type Step =
  | { readonly type: "put" | "change"; readonly key: number }
  | { readonly type: "pass"; readonly ms: number }
  | { readonly type: "open" };

const key = fc.nat(30);
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 4, arbitrary: key.map((n): Step => ({ type: "put", key: n })) },
  key.map((n): Step => ({ type: "change", key: n })),
  { weight: 2, arbitrary: fc.nat(400).map((ms): Step => ({ type: "pass", ms })) },
  fc.constant<Step>({ type: "open" }),
);

test("a key is found until its time is up, and forgotten soon after", () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 80 }), (steps) => {
      const db = new Database(":memory:");
      let kept = new KeptAnswers(db, keptMs);
      let nowMs = 1_000_000;
      const model = new Map<string, { answer: string; readonly atMs: number }>();
      const look = (): void => {
        for (const [name, { answer, atMs }] of model) {
          const found = kept.find({ key: name, print: bytes(name.padEnd(9)) });
          if (nowMs - atMs < keptMs) expect(found).toEqual(Buffer.from(answer));
          if (found === null) model.delete(name);
          // It is looked at every 400 ms at the latest.
          else expect(nowMs - atMs).toBeLessThan(keptMs * 1.25 + 800);
        }
      };
      for (const [i, taken] of steps.entries()) {
        if (taken.type === "open") kept = new KeptAnswers(db, keptMs);
        else if (taken.type === "pass") {
          nowMs += taken.ms;
          while (kept.discardSome(nowMs));
        } else {
          const name = `key ${taken.key}`;
          const known = model.get(name);
          const answer = `answer ${i}`;
          if (taken.type === "change" && known !== undefined) {
            kept.change(name, bytes(answer));
            known.answer = answer;
          } else if (taken.type === "put" && known === undefined) {
            kept.put({ key: name, print: bytes(name.padEnd(9)) }, bytes(answer));
            model.set(name, { answer, atMs: nowMs });
          }
        }
        look();
      }
      expect(kept.size).toBe(model.size);
      expect(kept.find({ key: "key none", print: bytes("key") })).toBeNull();
    }),
  );
});

test.each([
  ["ahead", 1e9, false],
  ["behind", -1e9, true],
])(
  "HL12: a clock that was %s for a while neither shortens nor prolongs a key's life",
  (_, offMs, mayExpire) => {
    const kept = new KeptAnswers(new Database(":memory:"), keptMs);
    const put = (key: string): void => kept.put({ key, print: bytes("print") }, bytes("answer"));
    const pass = (nowMs: number, isTrusted = true): void => {
      while (kept.discardSome(nowMs, isTrusted));
    };
    const nowMs = 2e9;
    put("expired");
    pass(nowMs - 2 * keptMs);
    put("first");
    pass(nowMs);
    put("second");
    pass(nowMs + offMs, mayExpire);
    put("third");
    pass(nowMs + 1);
    expect(kept.size).toBe(3);
    pass(nowMs + 1 + keptMs);
    expect(kept.size).toBe(0);
  },
);
