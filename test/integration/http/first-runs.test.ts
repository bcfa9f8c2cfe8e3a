/** What happens between a client's request for a live query and its first rows, which may take many seconds. */
import { describe, expect, test, vi } from "vitest";
import { createToken } from "../../../runtime/engine/rights/token.ts";
import { overHttp1, posted, type Served, server } from "./served.ts";

const sql = "SELECT k FROM kv";

/** Holds back every new stream until `release`. */
function holdBack({ node: { live } }: Served, method: "subscribe" | "resume" | "watch") {
  const { promise, resolve: release } = Promise.withResolvers<void>();
  const real = live[method].bind(live) as (...given: unknown[]) => Promise<never>;
  const spy = vi.spyOn(live, method).mockImplementation(async (...given: unknown[]) => {
    await promise;
    return await real(...given);
  });
  return { release, calls: spy.mock.calls as unknown[][] };
}

function subscribe({ url }: Served, more: RequestInit = {}, token = ""): Promise<Response> {
  const headers = {
    "content-type": "application/json",
    ...(token === "" ? {} : { authorization: `Bearer ${token}` }),
  };
  const body = JSON.stringify(sql);
  return fetch(`${url}/v1/subscriptions`, { method: "POST", headers, body, ...more });
}

describe("a client that waits for its first rows", () => {
  const start = server();

  test.each(["subscribe", "resume", "watch"] as const)(
    "gets none if it loses its right meanwhile: %s",
    async (method) => {
      const { token, hash } = createToken();
      const rights = { name: "team", hash, read: ["kv"], write: [], admin: false };
      const served = await start({ tokens: [rights] });
      const id = (await subscribe(served, {}, token)).headers.get("corro-query-id");
      const { release, calls } = holdBack(served, method);
      const headers = { authorization: `Bearer ${token}` };
      const answer = {
        subscribe: () => subscribe(served, {}, token),
        resume: () => fetch(`${served.url}/v1/subscriptions/${id}`, { headers }),
        watch: () => fetch(`${served.url}/v1/updates/kv`, { method: "POST", headers }),
      }[method]();
      await expect.poll(() => calls.length).toBe(1);
      served.reloadTokens([{ ...rights, read: [] }]);
      expect((await answer).status).toBe(403);
      release();
      await subscribe(served, {}, token);
      await expect.poll(() => served.node.live.listeners).toBe(0);
    },
  );

  test("LQ08: leaves room for writes, however many wait", async () => {
    const served = await start({ maxConcurrent: 4 });
    const { release, calls } = holdBack(served, "subscribe");
    const answers: Promise<Response>[] = [];
    while (answers.length < 8) {
      answers.push(subscribe(served));
      await expect.poll(() => calls.length, { interval: 2 }).toBe(answers.length);
    }
    const write = posted("/v1/transactions", ["INSERT INTO kv VALUES ('a', 1)"]);
    expect((await overHttp1(served, write)).status).toBe(200);
    release();
    for (const { status } of await Promise.all(answers)) expect(status).toBe(200);
  });

  test.each([0, 1])("LQ08: is not served once it has left, with %i workers", async (workers) => {
    const served = await start({ workers });
    const { release, calls } = holdBack(served, "subscribe");
    const client = new AbortController();
    const answer = subscribe(served, { signal: client.signal });
    await expect.poll(() => calls.length).toBe(1);
    client.abort();
    await expect(answer).rejects.toThrow("aborted");
    await expect.poll(() => calls[0]?.[3]).toMatchObject({ aborted: true });
    release();
    await subscribe(served, { body: '"SELECT v FROM kv"' });
    await expect.poll(() => served.node.live.listeners).toBe(1);
  });
});
