/** What components of a page share: `patina/react` is this and a hook. */
import { describe, expect, test } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { loading, queryStore } from "../../../runtime/client/adapters/shared-queries.ts";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { server } from "../http/served.ts";
import { CutNode } from "./cut-node.ts";

describe("components that show one query", () => {
  const start = server();

  test("share a subscription, see the last rows, and are not drawn more often than a screen", async () => {
    const served = await start();
    const client = new PatinaClient({ address: served.address });
    const sql = "SELECT v FROM kv";
    const [one, other] = [queryStore(client, sql, sql, {}), queryStore(client, sql, sql, {})];
    expect(one.state()).toBe(loading);
    let drawn = 0;
    const leave = [one.subscribe(() => drawn++), other.subscribe(() => {})];
    await expect.poll(() => one.state().isLoading).toBe(false);
    expect(other.state()).toBe(one.state());
    expect(one.state()).toMatchObject({ rows: [], isConnected: true, error: null });
    const began = performance.now();
    drawn = 0;
    for (let i = 0; i < 200; i++) await client.execute("REPLACE INTO kv VALUES ('a', ?)", [i]);
    await expect.poll(() => one.state().rows).toEqual([{ v: 199 }]);
    expect(drawn).toBeLessThan((performance.now() - began) / 16 + 2);
    // Whoever comes back soon finds what was there.
    for (const end of leave) end();
    const again = one.subscribe(() => {});
    expect(one.state().rows).toEqual([{ v: 199 }]);
    expect((await served.node.live.list()).map(({ listeners }) => listeners)).toEqual([1]);
    client.close();
    expect(one.state()).toMatchObject({ rows: [{ v: 199 }], isConnected: false });
    again();
  });

  test("receive the error, and retry later", async () => {
    const { address } = await start();
    const client = new PatinaClient({ address });
    const sql = "SELECT w FROM kv";
    const store = queryStore(client, sql, sql, {});
    const leave = store.subscribe(() => {});
    await expect.poll(() => store.state().error?.message).toBe("no such column: w");
    leave();
    await expect.poll(store.state).toBe(loading);
    client.close();
  });

  test("recover by themselves when the query is valid again, and can be refetched", async () => {
    const { token, hash } = createToken();
    const rights = { name: "page", hash, read: [], write: ["kv"], admin: false };
    const served = await start({ tokens: [rights] });
    const client = new PatinaClient({ address: served.address, token });
    await client.execute("INSERT INTO kv VALUES ('a', 1)");
    const sql = "SELECT v FROM kv";
    const store = queryStore(client, sql, sql, {});
    const leave = store.subscribe(() => {});
    const allow = (...read: string[]) => served.reloadTokens([{ ...rights, read }]);
    const well = { rows: [{ v: 1 }], error: null, isConnected: true };
    await expect.poll(() => store.state().error).toMatchObject({ code: "forbidden" });
    allow("kv");
    await expect.poll(store.state).toMatchObject(well);
    const { rows } = store.state();
    await store.refetch();
    expect(store.state().rows).toBe(rows);
    allow();
    await expect.poll(() => store.state().error).toMatchObject({ code: "forbidden" });
    allow("kv");
    await store.refetch();
    expect(store.state()).toMatchObject(well);
    leave();
    client.close();
  });

  test("wait for a node that is not there yet", async () => {
    const node = await CutNode.open(await start());
    node.away = true;
    const client = new PatinaClient({ address: node.address, retries: 0 });
    const sql = "SELECT v FROM kv";
    const store = queryStore(client, sql, sql, {});
    const leave = store.subscribe(() => {});
    await expect.poll(() => store.state().error).toMatchObject({ code: "unreachable" });
    expect(store.state().isLoading).toBe(true);
    node.away = false;
    await expect
      .poll(store.state)
      .toMatchObject({ isLoading: false, isConnected: true, error: null });
    leave();
    client.close();
    node.close();
  });
});
