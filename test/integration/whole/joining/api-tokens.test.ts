/** The cluster's API tokens expire and are rotated, and their holders go on. */
import { expect, test } from "vitest";
import type { PatinaError } from "../../../../runtime/client/client.ts";
import { PgSession } from "../../../../runtime/lab/whole/clients/postgres.ts";
import { ports, type WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { kvSchema } from "../../../support/kv-schema.ts";
import { onWholeNodes, sleep } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command, start } from "../../../support/whole/steps.ts";
import { write } from "./hosts.ts";

interface Listed {
  readonly name: string;
  readonly expires?: string;
  readonly replaced?: true;
  readonly last_used: string | null;
  readonly last_used_on: string | null;
}

const schema = `${kvSchema} CREATE VIEW keys AS SELECT k FROM kv;`;

async function token(host: WholeHost, ...args: string[]): Promise<string> {
  return (await command(host, "token", ...args, "--cluster")).trim();
}

async function listed(host: WholeHost): Promise<Listed[]> {
  return (JSON.parse(await token(host, "list", "--json")) as { tokens: Listed[] }).tokens;
}

async function statusWith(host: WholeHost, secret: string): Promise<number> {
  const headers = { authorization: `Bearer ${secret}` };
  return (await host.post("/v1/queries", "SELECT * FROM kv", { headers })).status;
}

/** Runs a loop in the background, and records its last item and its error. */
function follow<T>(items: AsyncIterable<T>): { last?: T; error?: PatinaError } {
  const state: { last?: T; error?: PatinaError } = {};
  const loop = async (): Promise<void> => {
    for await (const item of items) state.last = item;
  };
  loop().catch((error: PatinaError) => (state.error = error));
  return state;
}

test("both tokens work during a rotation; then the old one's streams and sessions end, and clients with the new one go on", () =>
  onWholeNodes({ hosts: 2, schema, catalog: true }, async ([a, b], cluster) => {
    await cluster.startVoters(["locks/"]);
    const rights = ["--read", "kv", "--locks", "job"];
    const old = await token(a, "create", "app", ...rights, "--expires", "90d");
    expect(await listed(a)).toMatchObject([{ name: "app", last_used: null }]);
    let present = old;
    const renewing = await b.client({ token: () => present });
    const query = follow(renewing.subscribe("SELECT k FROM kv"));
    const updates = follow(renewing.updates("kv"));
    const lock = await renewing.lock("job");
    const fixed = follow((await b.client({ token: old })).subscribe("SELECT k FROM kv"));
    const stale = follow((await b.client({ token: () => old })).subscribe("SELECT k FROM kv"));
    const session = new PgSession(b.machine, ports.postgres, old);
    await session.query("SELECT 1");

    present = await token(a, "rotate", "app", "--overlap", "30s");
    await sleep(10_000);
    const [replaced, fresh] = await listed(a);
    expect(replaced).toMatchObject({ replaced: true, last_used_on: "b" });
    // The open streams count as a use now, which is 20 s before the end.
    const unusedMs = Date.parse(replaced?.expires ?? "") - Date.parse(replaced?.last_used ?? "");
    expect(unusedMs).toBeLessThan(21_000);
    const days = (Date.parse(fresh?.expires ?? "") - Date.parse(replaced?.expires ?? "")) / 864e5;
    expect(Math.round(days)).toBe(90);
    expect([await statusWith(b, old), await statusWith(b, present)]).toEqual([200, 200]);
    expect(fixed.error).toBeUndefined();

    await sleep(21_000);
    for (const { error } of [fixed, stale])
      expect(error).toMatchObject({
        code: "unauthorized",
        message: expect.stringContaining("app expired at"),
      });
    expect(session.isClosed).toBe(true);
    expect([await statusWith(a, old), await statusWith(b, old)]).toEqual([401, 401]);
    await write(a, "after");
    await poll(() => query.last?.rows).toEqual([["after"]]);
    await poll(() => updates.last).toEqual({ type: "insert", key: ["after"] });
    expect([query.error, updates.error, lock.signal.aborted]).toEqual([
      undefined,
      undefined,
      false,
    ]);
    renewing.close();

    await b.stop();
    expect((await a.run("token", "list", "--cluster")).stderr).toContain(
      "uses on it are not shown",
    );
    await start(b);
    await poll(async () => (await listed(a)).at(-1)?.last_used_on).toBe("b");
    expect(await statusWith(b, old)).toBe(401);

    const third = await token(a, "rotate", "app", "--overlap", "0s", "--expires", "never");
    expect([await statusWith(b, present), await statusWith(b, third)]).toEqual([401, 200]);
    expect((await listed(a)).map(({ expires }) => expires)).toEqual([undefined]);
    const fourth = await token(a, "rotate", "app");
    await token(a, "revoke", "app");
    expect([await statusWith(b, third), await statusWith(b, fourth)]).toEqual([401, 401]);
  }));

test("a token that would grant nothing is refused, and the name of an expired one is free", () =>
  onWholeNodes({ hosts: 1, schema }, async ([a]) => {
    for (const [args, why] of [
      ["create app --cluster --read kvs", "no such table: kvs; did you mean kv?"],
      ["create app --write kvs", "no such table: kvs; did you mean kv?"],
      ["create app --cluster --read keys", "keys is a view, and rights belong to tables; name kv"],
      ["create app --cluster --admin --expires soon", "--expires must be a number and a unit"],
      ["create app --cluster --admin --expires 0s", "--expires must be more than 0"],
      ["rotate app --cluster", "no such token: app"],
    ] as const) {
      const { code, stdout, stderr } = await a.run("token", ...args.split(" "));
      expect([code === 0, stdout, stderr]).toEqual([false, "", expect.stringContaining(why)]);
    }
    const early = await a.run("token", "create", "early", "--cluster", "--read", "orders");
    expect([early.code, early.stderr]).toEqual([0, expect.stringContaining("once it is created")]);
    await token(a, "create", "app", "--read", "kvs", "--force", "--expires", "5s");
    await sleep(5000);
    expect(await token(a, "list")).toMatch(/app .* \(expired\)/);
    expect(await statusWith(a, await token(a, "create", "app", "--read", "kv"))).toBe(200);
  }));
