/** A page of another origin follows a query of a node: by EventSource, by WebSocket and by fetch. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { afterAll, beforeEach, describe, expect, test } from "vitest";
import { createToken } from "../../runtime/engine/rights/token.ts";
import { overHttp1, posted, type Served, server } from "../integration/http/served.ts";
import { eventually } from "./case.ts";
import { hasBrowser, noBrowser, launch } from "./browser.ts";

const secret = createToken();
const token = { name: "page", hash: secret.hash, read: ["kv"], write: ["kv"], admin: false };
const headers = { authorization: `Bearer ${secret.token}` };

const site = createServer((_request, response) => {
  response
    .writeHead(200, { "content-type": "text/html" })
    .end("<!doctype html><title>shop</title>");
});
await new Promise<void>((resolve) => site.listen(0, "127.0.0.1", resolve));
const origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
const browser = hasBrowser ? await launch() : null;
beforeEach(({ skip }) => skip(!hasBrowser, noBrowser));

afterAll(async () => {
  await browser?.close();
  site.closeAllConnections();
  site.close();
});

/** What the page has heard, by the way that it came. */
type Heard = Record<"events" | "messages" | "fetched", string[]>;

async function follow({ url }: Served) {
  const page = await (browser ?? expect.fail(noBrowser)).newPage();
  page.setDefaultTimeout(90_000);
  await page.goto(origin);
  await page.evaluate(
    ({ node, secret }) => {
      const heard: Heard = { events: [], messages: [], fetched: [] };
      Object.assign(globalThis, { heard });
      const path = `/v1/subscriptions?query=${encodeURIComponent("SELECT k, v FROM kv")}`;
      const source = new EventSource(`${node}${path}&access_token=${secret}`);
      source.addEventListener("message", ({ data }) => heard.events.push(data as string));
      const socket = new WebSocket(`${node.replace("http", "ws")}${path}`, ["patina", secret]);
      socket.addEventListener("message", ({ data }) => heard.messages.push(data as string));
      socket.addEventListener("close", ({ code }) => heard.messages.push(`closed ${code}`));
      const fetching = async (): Promise<void> => {
        const answer = await fetch(`${node}/v1/subscriptions`, {
          method: "POST",
          headers: { authorization: `Bearer ${secret}`, "content-type": "application/json" },
          body: '"SELECT k, v FROM kv"',
        });
        heard.fetched.push(String(answer.headers.get("corro-query-id")?.length));
        const reader = answer.body?.pipeThrough(new TextDecoderStream()).getReader();
        for (;;) heard.fetched.push((await reader?.read())?.value ?? "");
      };
      fetching().catch((error: unknown) => heard.fetched.push(String(error)));
    },
    { node: url, secret: secret.token },
  );
  return {
    heard: () => page.evaluate(() => (globalThis as unknown as { heard: Heard }).heard),
    close: () => page.close(),
  };
}

describe("a page of another origin", () => {
  const start = server({ tokens: [token] });

  test("follows a query, and resumes after the node was down", async () => {
    const served = await start({ corsOrigins: [origin] });
    const page = await follow(served);
    const has = async (way: keyof Heard, text: string): Promise<boolean> =>
      (await page.heard())[way].some((line) => line.includes(text));
    for (const way of ["events", "messages", "fetched"] as const) {
      await eventually(() => has(way, '"eoq"')).toBe(true);
    }
    expect((await page.heard()).fetched[0]).toBe("36");
    await overHttp1(
      served,
      posted("/v1/transactions", ["INSERT INTO kv VALUES ('a', 1)"], headers),
    );
    const change = '{"change":["insert",1,["a",1],1]}';
    for (const way of ["events", "messages", "fetched"] as const) {
      await eventually(() => has(way, change)).toBe(true);
    }
    await served.api.close(0);
    await eventually(() => has("messages", "closed 1012")).toBe(true);
    const again = await start({ corsOrigins: [origin], addrs: [served.address] });
    await overHttp1(again, posted("/v1/transactions", ["INSERT INTO kv VALUES ('b', 2)"], headers));
    await eventually(() => has("events", '["b",2]')).toBe(true);
    await page.close();
  });

  test("gets no data unless the configuration allows its origin", async () => {
    const page = await follow(await start());
    await eventually(async () => (await page.heard()).messages).toEqual(["closed 1006"]);
    await eventually(async () => (await page.heard()).fetched).toEqual([
      expect.stringContaining("Failed to fetch"),
    ]);
    expect((await page.heard()).events).toEqual([]);
    await page.close();
  });
});
