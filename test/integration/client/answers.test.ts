/** What the client makes of answers: rows as lists or objects, integers as numbers or bigints. */
import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { objectsOf, PatinaClient } from "../../../runtime/client/client.ts";
import { server } from "../http/served.ts";

describe("answers", () => {
  const start = server();
  const opened = async (): Promise<PatinaClient> =>
    new PatinaClient({ address: (await start()).address });

  test("a statement takes its parameters beside it, by number or by name", async () => {
    const client = await opened();
    const insert = "INSERT INTO kv VALUES (?, ?)";
    const first = await client.execute(insert, ["a", 1]);
    expect(first).toMatchObject({ rows_affected: 1, version: 1, actor_id: expect.any(String) });
    const named = { ":k": "b", ":v": 2 };
    const more = { mustChange: true };
    await client.execute("INSERT INTO kv VALUES (:k, :v)", named, more);
    expect((await client.execute([insert, ["c", 3]], more)).version).toBe(3);
    expect(await client.query("SELECT v FROM kv WHERE k = ?", ["a"]).all()).toEqual([[1]]);
    expect(await client.query("SELECT v FROM kv WHERE k = :k", { ":k": "b" }).all()).toEqual([[2]]);
    const options = { minVersion: first, timeout: 60 };
    expect(await client.query("SELECT count(*) FROM kv", [], options).all()).toEqual([[3]]);
    expect(await client.query("SELECT count(*) FROM kv", options).all()).toEqual([[3]]);
    const literal = "SELECT count(*) FROM kv WHERE k <> 'db:timeout'";
    expect(await client.query(literal, options).all()).toEqual([[3]]);
    await expect(client.query("SELECT v FROM kv WHERE k = :k", { k: "b" }).all()).rejects.toThrow(
      'invalid parameter name "k"',
    );
    client.close();
  });

  test("rows are read as lists or as objects, at once or one by one", async () => {
    const client = await opened();
    const written = await client.execute(
      "INSERT INTO kv VALUES ('a', 1), ('b', 2.0) RETURNING k, v AS value",
    );
    const expected = [
      { k: "a", value: 1 },
      { k: "b", value: 2 },
    ];
    expect(objectsOf(written)).toEqual(expected);
    const sql = "SELECT k, v AS value FROM kv ORDER BY k";
    expect(await client.query(sql).objects<{ k: string; value: number }>().all()).toEqual(expected);
    const seen: unknown[] = [];
    for await (const row of client.query(sql)) seen.push(row);
    for await (const row of client.query(sql).objects()) seen.push(row);
    const rows = (await client.query(sql)).objects();
    expect(await rows.all()).toEqual(expected);
    expect([rows.columns, rows.seconds]).toEqual([["k", "value"], expect.any(Number)]);
    expect(seen).toEqual([["a", 1], ["b", 2], ...expected]);
    client.close();
  });

  test("a duplicate column name is reported, and the query is released", async () => {
    const served = await start();
    const client = new PatinaClient({ address: served.address });
    const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i, i";
    const asked = client.query(`${endless} FROM n`, { timeout: 0 }).objects().all();
    await expect(asked).rejects.toMatchObject({
      code: "bad_parameter",
      message: "duplicate column name: i",
    });
    await expect.poll(() => served.node.openQueries).toBe(0);
    client.close();
  });

  test("an integer is a number, one that a number cannot hold a bigint, or each is a bigint", async () => {
    const client = await opened();
    const sql = "SELECT 1, 1.0, 1.5, 9007199254740993, 'a', x'01'";
    const others = ["a", new Uint8Array([1])];
    const big = 9007199254740993n;
    expect(await client.query(sql).all()).toEqual([[1, 1, 1.5, big, ...others]]);
    const options = { integers: "bigint" } as const;
    expect(await client.query(sql, options).all()).toEqual([[1n, 1, 1.5, big, ...others]]);
    const { results } = await client.transaction([sql], options);
    expect(results[0]?.rows).toEqual([[1n, 1, 1.5, big, ...others]]);
    client.close();
  });

  test("a query that is given up rejects with the reason, at once", async () => {
    const client = await opened();
    const signal = AbortSignal.abort(new Error("no longer needed"));
    // Before the next turn of the event loop, so without a request or a pause between retries.
    const first = Promise.race([client.query("SELECT 1", { signal }), setImmediate()]);
    await expect(first).rejects.toThrow("no longer needed");
    client.close();
  });
});
