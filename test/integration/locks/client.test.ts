/** The client's lock and its routes, on real nodes. */
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { type ClientOptions, type Lock, PatinaClient } from "../../../runtime/client/client.ts";
import { hashToken } from "../../../runtime/engine/rights/token.ts";
import { agreementCluster } from "../../support/agreement-cluster.ts";
import { startedCluster } from "../../support/node-process.ts";
import { consulAt } from "../../support/small-consul.ts";

function clientAt(address: string | string[], more: Partial<ClientOptions> = {}): PatinaClient {
  const client = new PatinaClient({ address, ...more });
  onTestFinished(() => client.close());
  return client;
}

const tryOnce = { ttl: 60, wait: 0 };
const lossOf = (lock: Lock) => expect.poll(() => String(lock.signal.reason));

test("a holder learns that its key or session is gone, and a failed acquire leaves nothing", async () => {
  const { cluster, consul } = await agreementCluster({ nodes: 1, settings: { "api.workers": 2 } });
  const { api } = cluster.plan(0);
  const [client, keys] = [clientAt(api), consulAt(new URL(consul(0)).host)];
  const sessions = async () => (await keys.get("session/list")).json as { ID: string }[];

  const deleted = await client.lock("a", { ttl: 60, value: "me" });
  expect((await keys.get("kv/locks/a?raw")).text).toBe("me");
  await keys.send("DELETE", "kv/locks/a");
  await lossOf(deleted).toContain("its key was deleted");
  await expect(client.lock("a", tryOnce)).rejects.toMatchObject({ code: "timeout" });
  const destroyed = await client.lock("z", tryOnce);
  await deleted.release();
  expect((await keys.get("kv/locks/z")).status).toBe(200);
  expect(await sessions()).toMatchObject([{ Node: "n0", Behavior: "delete" }]);
  await keys.put(`session/destroy/${(await sessions())[0]?.ID}`);
  await lossOf(destroyed).toContain("its session has ended");
  await expect(client.lock("z", { wait: 0.5 })).rejects.toMatchObject({ code: "timeout" });
  const signal = AbortSignal.timeout(2000);
  await expect(client.lock("z", { signal })).rejects.toMatchObject({ name: "TimeoutError" });

  let [acquires, toLose] = [0, 2];
  const lossy = clientAt(api, {
    fetch: async (url, request) => {
      const answer = await fetch(url, request);
      if (answer.url.endsWith("acquire") && ++acquires <= toLose)
        throw new TypeError("fetch failed");
      return answer;
    },
  });
  await expect(lossy.lock("b", tryOnce)).rejects.toMatchObject({ code: "unreachable" });
  expect([await sessions(), (await keys.get("kv/locks/b")).status]).toEqual([[], 404]);
  const held = await lossy.lock("b", { ttl: 60 });
  expect(acquires).toBe(3);

  [acquires, toLose] = [0, 0];
  const waiter = lossy.lock("b", { ttl: 60 });
  await sleep(1000);
  await held.release();
  const last = await waiter;
  expect(acquires).toBeLessThanOrEqual(2);
  lossy.close();
  expect(String(last.signal.reason)).toContain("the client was closed");
});

test("API workers serve locks without Consul's API, within limits and rights", async () => {
  const settings = { "catalog.enabled": true, "api.workers": 2, "api.max_streams": 1 };
  const cluster = await startedCluster({ nodes: 1, settings });
  const { api, configFile } = cluster.plan(0);
  const client = clientAt(api);
  const hint = () => client.lock("a").catch((error: { hint: string }) => error.hint);
  const order = async (body: object) =>
    expect((await cluster.node(0).post("/v1/agreement", body)).status).toBe(200);
  expect(await hint()).toContain("patina agreement init");
  await order({ order: "init", voters: ["n0"], prefixes: ["locks/jobs/"] });
  expect(await hint()).toContain("patina agreement prefix add locks/");
  for (const name of ["", "/a", "a//b", "a\0", "\ud800", "a".repeat(501)])
    await expect(client.lock(name)).rejects.toThrow("name: must have");
  for (const ttl of [-1, 1, 61, Number.NaN])
    await expect(client.lock("a", { ttl })).rejects.toThrow("ttl: must be from 2 to 60 seconds");

  // More holders than may block. A lock survives a stall of only three fifths of its TTL.
  const held = await Promise.all(
    [1, 2, 3, 4, 5, 6].map((n) => client.lock(`jobs/${n}`, { ttl: 10 })),
  );
  await sleep(11_000);
  expect(held.filter(({ signal }) => signal.aborted)).toEqual([]);
  await Promise.all(held.map((lock) => lock.release()));

  for (const right of ["read", "write"])
    appendFileSync(
      configFile,
      `\n[[api.tokens]]\nname = "${right}"\nhash = "${hashToken(right)}"\n${right} = ["catalog_keys"]\n`,
    );
  await client.reload();
  await expect(client.lock("jobs/1")).rejects.toMatchObject({ code: "unauthorized" });
  await expect(clientAt(api, { token: "read" }).lock("jobs/1")).rejects.toMatchObject({
    code: "forbidden",
  });
  expect((await clientAt(api, { token: "write" }).lock("jobs/1", tryOnce)).token).toBeGreaterThan(
    0,
  );
});
