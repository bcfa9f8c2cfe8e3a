/** Rows with which the store of a node answers a transaction. */
import { afterEach, describe, expect, test } from "vitest";
import { actorId } from "../../../../../../core/base/ids.ts";
import type { GroupTransaction } from "../../../../../../runtime/engine/writer/messages.ts";
import { NodeStore } from "../../../../../../runtime/engine/writer/process/node-store.ts";
import type {
  PlainResult,
  PlainStatement,
} from "../../../../../../runtime/engine/service/result.ts";
import { rows, t0 } from "../stores.ts";

const schema = [
  `CREATE TABLE t (id INTEGER PRIMARY KEY, a, n REAL DEFAULT 2);
   CREATE TABLE log /* patina: local */ (a);
   CREATE TRIGGER logs AFTER INSERT ON t BEGIN INSERT INTO log VALUES (new.a); END`,
];

describe("rows that a transaction answers with", () => {
  let store: NodeStore | null = null;
  let group = 0;
  afterEach(() => {
    store?.sqlite.close();
    store = null;
  });

  function run(statements: readonly PlainStatement[], key: string | null = null): PlainResult {
    store ??= new NodeStore({ path: ":memory:", actor: actorId("a".repeat(32)), schema }, () => {});
    const member: GroupTransaction = { statements, deadlineMs: null, key };
    return store.groups.run(t0, ++group, [member]).results[0] as PlainResult;
  }

  test("last_insert_rowid() and changes() reveal nothing of an earlier transaction", () => {
    const failing: PlainStatement[] = [
      ["INSERT INTO t (id) VALUES (4711), (4712)", []],
      ["SELECT json('x')", []],
    ];
    const asking: PlainStatement[] = [['SELECT "LAST_INSERT_ROWID"(), changes()', []]];
    for (let i = 0; i < 2; i++) {
      expect(run(failing)).toMatchObject({ type: "failed" });
      expect(run(asking)).toMatchObject({ results: [{ answer: { rows: [[0, 0]] } }] });
    }
  });

  test("CR24: RETURNING gives the generated keys, and a retry with the same idempotency key gives them again", () => {
    const insert: PlainStatement = [
      "INSERT INTO t (a) VALUES (?), (x'00') RETURNING id, a, n",
      [2n ** 60n],
    ];
    const first = run(
      [insert, ["SELECT count(*), last_insert_rowid() FROM t", []], ["DELETE FROM t WHERE 0", []]],
      "once",
    );
    const keys = rows((store as NodeStore).sqlite, "t").map(([id]) => id);
    expect(first).toMatchObject({
      results: [
        {
          rowsAffected: 2,
          answer: {
            columns: ["id", "a", "n"],
            rows: [
              [keys[0], 2n ** 60n, { real: 2 }],
              [keys[1], Uint8Array.of(0), { real: 2 }],
            ],
          },
        },
        { rowsAffected: 0, answer: { rows: [[2, keys[1]]] } },
        { rowsAffected: 0, seconds: expect.any(Number) },
      ],
    });
    expect(
      run(
        [
          insert,
          ["SELECT count(*), last_insert_rowid() FROM t", []],
          ["DELETE FROM t WHERE 0", []],
        ],
        "once",
      ),
    ).toEqual(first);
    expect(rows((store as NodeStore).sqlite, "t")).toHaveLength(2);
  });

  test("CR20: more rows than an answer holds fail the transaction, which changes nothing", () => {
    const many = "INSERT INTO t (a) SELECT value FROM json_each(?) RETURNING zeroblob(100000)";
    const list = JSON.stringify(Array.from({ length: 30 }, (_, i) => i));
    expect(run([[many, [list]]])).toMatchObject({
      type: "failed",
      error: { code: "sql", sqlite: "SQLITE_TOOBIG", hint: expect.stringMatching(/fewer columns/) },
    });
    expect(run([[many.replace("100000", "1000"), [list]]])).toMatchObject({ type: "committed" });
    expect(rows((store as NodeStore).sqlite, "t")).toHaveLength(30);
    expect(store?.sqlite.check()).toEqual([]);
  });
});
