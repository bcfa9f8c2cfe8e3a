/** `updates`: which rows of a table are written. A node is played here, so that what it forgets is decided here. */
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { server } from "../http/served.ts";
import { CutNode } from "./cut-node.ts";

interface Played {
  readonly client: PatinaClient;
  readonly asked: string[];
  id: string;
  /** Answers streams that go on from a place as a node does that has forgotten it. */
  forgets: boolean;
  tell(...lines: readonly unknown[]): void;
  cut(): void;
}

async function play(): Promise<Played> {
  let open: ServerResponse | null = null;
  const asked: string[] = [];
  const listener = createServer((request, response) => {
    const url = new URL(request.url ?? "", "http://node");
    const from = url.searchParams.get("from");
    asked.push(`${url.pathname} ${from}`);
    const refuse = (status: number, code: string): void => {
      response.writeHead(status).end(JSON.stringify({ error: `it is ${code}`, code }));
    };
    if (url.pathname !== "/v1/updates/a%20b") refuse(404, "not_found");
    else if (from !== null && played.forgets) refuse(400, "bad_parameter");
    else {
      response.writeHead(200, { "corro-query-id": played.id }).flushHeaders();
      open = response;
    }
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  const { port } = listener.address() as AddressInfo;
  const client = new PatinaClient({ address: `127.0.0.1:${port}`, retries: 1 });
  onTestFinished(() => {
    client.close();
    listener.close();
    listener.closeAllConnections();
  });
  const played: Played = {
    client,
    asked,
    id: "one",
    forgets: false,
    tell: (...lines) => open?.write(lines.map((line) => `${JSON.stringify(line)}\n`).join("")),
    cut: () => open?.destroy(),
  };
  return played;
}

test("keys arrive as rows are written, and possibly missed updates are reported", async () => {
  const node = await play();
  const updates = node.client.updates("a b");
  const next = async () => (await updates.next()).value;
  expect(await next()).toEqual({ type: "begin" });
  node.tell(
    { notify: ["insert", [1, "x"], 1] },
    { alive: 1 },
    { notify: ["delete", [[0, 255]], 2] },
  );
  expect(await next()).toEqual({ type: "insert", key: [1, "x"] });
  expect(await next()).toEqual({ type: "delete", key: [new Uint8Array([0, 255])] });
  const more = next();
  node.cut();
  await expect.poll(() => node.asked).toEqual(["/v1/updates/a%20b null", "/v1/updates/a%20b 2"]);
  node.tell({ notify: ["update", [3], 3] });
  expect(await more).toEqual({ type: "update", key: [3] });
  for (const discard of [() => (node.id = "two"), () => (node.forgets = true)]) {
    const then = next();
    discard();
    node.cut();
    expect(await then).toEqual({ type: "begin" });
  }
  const separated = next();
  node.tell({ notify: ["update", ["\u2028\u2029"], 4] });
  expect(await separated).toEqual({ type: "update", key: ["\u2028\u2029"] });
  for (const code of ["shutting_down", "slow_consumer", "overloaded", "store_failed"]) {
    const then = next();
    node.id = code;
    node.tell({ error: "not now", code });
    expect(await then).toEqual({ type: "begin" });
  }
  const last = next();
  node.tell({ error: "no right", code: "forbidden" });
  await expect(last).rejects.toMatchObject({ code: "forbidden" });
});

test("an unknown table is refused, and a signal ends the stream", async () => {
  const { client } = await play();
  await expect(client.updates("nothing").next()).rejects.toMatchObject({ status: 404 });
  const leaving = new AbortController();
  const updates = client.updates("a b", { signal: leaving.signal });
  await updates.next();
  const waiting = updates.next();
  leaving.abort(new Error("enough"));
  await expect(waiting).rejects.toThrow("enough");
});

describe("a node", () => {
  const start = server();

  test("reports every write, including those made while disconnected", async () => {
    const node = await CutNode.open(await start());
    const client = new PatinaClient({ address: node.address });
    const updates = client.updates("kv");
    const next = async () => (await updates.next()).value;
    const write = async (sql: string) => await client.execute(sql);
    expect(await next()).toEqual({ type: "begin" });
    const early = next();
    node.cutAfter(0);
    // Nobody can tell what came before the first update.
    expect(await early).toEqual({ type: "begin" });
    await write("INSERT INTO kv VALUES ('a', 1)");
    expect(await next()).toEqual({ type: "insert", key: ["a"] });
    const told = next();
    node.cutAfter(0);
    await write("UPDATE kv SET v = 2");
    await write("DELETE FROM kv");
    expect(await told).toEqual({ type: "update", key: ["a"] });
    expect(await next()).toEqual({ type: "delete", key: ["a"] });
    client.close();
    node.close();
  });
});
