/** `subscribe`: the rows of a query for as long as a program wants them, whatever becomes of nodes and lines. */
import fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { type LiveResult, PatinaClient, type RowChange } from "../../../runtime/client/client.ts";
import { deep } from "../../depth.ts";
import { type Served, server } from "../http/served.ts";
import { CutNode } from "./cut-node.ts";

const accounts = "CREATE TABLE account (id INTEGER PRIMARY KEY, owner TEXT, amount INTEGER)";

type Account = { readonly id: number; readonly owner: string; readonly amount: number };

const clientOf = (address: string | readonly string[]): PatinaClient => {
  const client = new PatinaClient({ address });
  onTestFinished(() => client.close());
  return client;
};

/** As a program does that keeps a list of its own. */
function apply<Row>(list: Row[], changes: readonly RowChange<Row>[]): void {
  for (const change of changes) {
    if (change.type === "delete") expect(list.splice(change.at, 1)).toEqual([change.row]);
    if (change.type === "update") expect(list.splice(change.from, 1)).toEqual([change.old]);
    if (change.type !== "delete") list.splice(change.at, 0, change.row);
  }
}

describe("a live query", () => {
  const start = server({}, [accounts]);

  test("gives the rows in their order, and then again when they have changed", async () => {
    const client = clientOf((await start()).address);
    await client.execute("INSERT INTO account VALUES (1, 'ann', 5), (2, 'bob', 7)");
    const sql = "SELECT owner, amount FROM account WHERE amount > ? ORDER BY amount DESC";
    const live = client.subscribe(sql, [0]).objects<Account>()[Symbol.asyncIterator]();
    const next = async (): Promise<LiveResult<Account>> => {
      const { value } = await live.next();
      return value ?? expect.fail("it has ended");
    };
    const first = await next();
    expect(first).toMatchObject({
      columns: ["owner", "amount"],
      rows: [{ owner: "bob" }, { owner: "ann" }],
      changes: [
        { type: "insert", at: 0 },
        { type: "insert", at: 1 },
      ],
    });
    await client.execute("UPDATE account SET amount = 9 WHERE id = 1");
    const second = await next();
    expect(second.rows).toEqual([
      { owner: "ann", amount: 9 },
      { owner: "bob", amount: 7 },
    ]);
    expect(second.rows[1]).toBe(first.rows[0]);
    await client.execute("DELETE FROM account");
    expect((await next()).rows).toEqual([]);
    expect(await live.return?.()).toEqual({ done: true, value: undefined });
    expect(await live.next()).toEqual({ done: true, value: undefined });
  });

  test("a query that the node refuses says why", async () => {
    const client = clientOf((await start()).address);
    const ask = (sql: string) => client.subscribe(sql)[Symbol.asyncIterator]().next();
    await expect(ask("SELECT nothing FROM account")).rejects.toMatchObject({
      code: "sql",
      message: expect.stringContaining("nothing"),
    });
    await expect(ask("DELETE FROM account")).rejects.toMatchObject({ status: 400 });
    expect(() => client.subscribe(7 as unknown as string)).toThrow("a statement must be");
    await expect(
      client.subscribe("SELECT id, id FROM account").objects()[Symbol.asyncIterator]().next(),
    ).rejects.toThrow("duplicate column name: id");
    const nobody = new PatinaClient({ address: "127.0.0.1:1", retries: 1 });
    const asked = nobody.subscribe("SELECT 1")[Symbol.asyncIterator]().next();
    await expect(asked).rejects.toMatchObject({ code: "unreachable" });
  });

  test("ends with the loop, with its signal and with the client, and leaves nothing behind", async () => {
    const served = await start();
    const client = clientOf(served.address);
    const open = async (): Promise<number> =>
      (await served.node.live.list()).reduce((sum, { listeners }) => sum + listeners, 0);
    for await (const { rows } of client.subscribe("SELECT * FROM account")) {
      expect(rows).toEqual([]);
      await expect.poll(open).toBe(1);
      break;
    }
    await expect.poll(open).toBe(0);
    const leaving = new AbortController();
    const aborted = (async () => {
      const { signal } = leaving;
      for await (const _ of client.subscribe("SELECT * FROM account", [], { signal }))
        setTimeout(() => leaving.abort(new Error("enough")), 20);
    })();
    await expect(aborted).rejects.toThrow("enough");
    await expect.poll(open).toBe(0);
    for await (const _ of client.subscribe("SELECT * FROM account"))
      setTimeout(() => client.close(), 20);
    await expect.poll(open).toBe(0);
  });
});

/** What happens to two nodes that hold the same, and how long nothing happens then. */
const happening = fc.record({
  does: fc.oneof(
    { weight: 6, arbitrary: fc.constant("pay" as const) },
    { weight: 2, arbitrary: fc.constant("rename" as const) },
    { weight: 2, arbitrary: fc.constant("cut" as const) },
    { weight: 1, arbitrary: fc.constant("restart" as const) },
    { weight: 1, arbitrary: fc.constant("leave" as const) },
  ),
  node: fc.nat(1),
  from: fc.nat(4),
  to: fc.nat(4),
  amount: fc.integer({ min: 1, max: 9 }),
  ms: fc.nat(15),
});
type Happening = typeof happening extends fc.Arbitrary<infer T> ? T : never;

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

describe("across lost connections and restarts", () => {
  const start = server({}, [accounts]);
  const write = async ({ node }: Served, sql: string): Promise<void> => {
    const request = { timeoutMs: null, idempotencyKey: null, mustChange: false };
    const statements = [{ sql, parameters: [] }];
    expect((await node.transact({ ...request, statements })).type).toBe("committed");
  };

  class Scene {
    /** Whatever is paid by one to another, all have 100 together. */
    readonly #written = [
      "INSERT INTO account VALUES (0, 'a', 20), (1, 'b', 20), (2, 'c', 20), (3, 'd', 20), (4, 'e', 20)",
    ];
    nodes: CutNode[] = [];

    async open(): Promise<void> {
      for (let i = 0; i < 2; i++) this.nodes.push(await CutNode.open(await this.#served()));
    }

    /** Another process, which knows no subscription and numbers all anew. */
    async #served(): Promise<Served> {
      const served = await start();
      for (const sql of this.#written) await write(served, sql);
      return served;
    }

    async happen({ does, node, from, to, amount }: Happening): Promise<void> {
      const at = this.nodes[node] as CutNode;
      if (does === "cut") at.cutAfter(amount * 50 * from);
      else if (does === "restart") at.replace(await this.#served());
      else if (does === "leave") for (const one of this.nodes) one.away = one === at;
      else if (does === "rename") await this.#write(`id = id + 10 * (id < 10 OR ${to})`, from);
      else {
        const gained = `CASE id % 10 WHEN ${to} THEN ${amount} ELSE 0 END`;
        const lost = `CASE id % 10 WHEN ${from} THEN ${amount} ELSE 0 END`;
        await this.#write(`amount = amount + ${gained} - ${lost}`, null);
      }
    }

    async #write(set: string, of: number | null): Promise<void> {
      const sql = `UPDATE account SET ${set}${of === null ? "" : ` WHERE id % 10 = ${of}`}`;
      this.#written.push(sql);
      for (const { served } of this.nodes) await write(served, sql);
    }
  }

  test("the rows come to equal those of a fresh query, and are never half of a transaction", async () => {
    let cuts = 0;
    let looks = 0;
    const sql = "SELECT id, owner, amount FROM account ORDER BY amount, id";
    const happenings = fc.array(happening, { minLength: 10, maxLength: 50 });
    const property = fc.asyncProperty(
      happenings,
      fc.nat(20),
      fc.boolean(),
      async (all, readMs, byFetch) => {
        const scene = new Scene();
        await scene.open();
        const address = scene.nodes.map((node) => node.address);
        const client = new PatinaClient({ address, ...(byFetch ? { fetch } : {}) });
        let seen: Account[] = [];
        let failed: unknown = null;
        const read = async (): Promise<void> => {
          for await (const { rows, changes } of client.subscribe(sql).objects<Account>()) {
            looks++;
            apply(seen, changes);
            expect(seen).toEqual(rows);
            expect(rows.reduce((sum, { amount }) => sum + amount, 0)).toBe(100);
            await pause(readMs);
          }
        };
        const reading = read().catch((error: unknown) => {
          failed = error;
        });
        for (const one of all) {
          await scene.happen(one);
          await pause(one.ms);
        }
        for (const node of scene.nodes) node.away = false;
        const fresh = new PatinaClient({ address: scene.nodes[0]?.served.address ?? "" });
        const expected = await fresh.query(sql).objects<Account>().all();
        fresh.close();
        await expect.poll(() => failed ?? seen, { interval: 5 }).toEqual(expected);
        client.close();
        await reading;
        for (const node of scene.nodes) {
          cuts += node.cuts;
          node.close();
        }
      },
    );
    await fc.assert(property, { numRuns: deep(20), endOnFailure: true });
    expect([cuts > deep(20), looks > 5 * deep(20)]).toEqual([true, true]);
  });
});
