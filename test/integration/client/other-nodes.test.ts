/** Live queries against Corrosion, which knows none of Patina's additions. It is played here. */
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";

type Answer = (response: ServerResponse) => void;

/** Answers one request after the other. */
async function play(...answers: Answer[]) {
  const asked: string[] = [];
  const listener = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://node");
    asked.push(`${request.method} ${pathname} ${searchParams.get("from")}`);
    answers.shift()?.(response);
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  const { port } = listener.address() as AddressInfo;
  const client = new PatinaClient({ address: `127.0.0.1:${port}`, retries: 0 });
  onTestFinished(() => {
    client.close();
    listener.close();
    listener.closeAllConnections();
  });
  const live = client.subscribe("SELECT a, b FROM t")[Symbol.asyncIterator]();
  const rows = async () => (await live.next()).value?.rows;
  // Call once the lines have been read: fetch discards those of a broken connection.
  const cut = () => listener.closeAllConnections();
  return { asked, rows, live, client, cut };
}

const begin =
  (id: string, ...lines: readonly unknown[]): Answer =>
  (response) => {
    response.writeHead(200, { "corro-query-id": id }).flushHeaders();
    for (const line of lines) response.write(`${JSON.stringify(line)}\n`);
  };
const columns = { columns: ["a", "b"] };
const eoq = (change: number) => ({ eoq: { time: 0.1, change_id: change } });

test("a broken stream resumes after the last change", async () => {
  const { asked, rows, cut } = await play(
    begin("x", columns, { row: [1, ["one", 1]] }, eoq(4), {
      change: ["insert", 2, ["two", 2], 5],
    }),
    begin("x", { change: ["update", 1, ["one", 9], 6] }, { change: ["delete", 2, ["two", 2], 7] }),
  );
  expect(await rows()).toEqual([["one", 1]]);
  expect(await rows()).toEqual([
    ["one", 1],
    ["two", 2],
  ]);
  cut();
  expect(await rows()).toEqual([["one", 9]]);
  expect(asked).toEqual(["POST /v1/subscriptions null", "GET /v1/subscriptions/x 5"]);
});

test.each<[string, Answer]>([
  [
    "has forgotten the subscription",
    (response) => response.writeHead(404).end('{"error":"could not find"}\n'),
  ],
  [
    "has deleted older changes",
    (response) => response.end('{"error":"older changes are gone, min change id: 9"}\n'),
  ],
  ["tells a change too late", begin("x", { change: ["insert", 3, ["three", 3], 7] })],
  ["tells of a row that is unknown", begin("x", { change: ["delete", 3, ["three", 3], 5] })],
])("a node that %s is asked anew, and only the difference is told", async (_, answer) => {
  const { asked, live, rows, cut } = await play(
    begin("x", columns, { row: [1, ["one", 1]] }, { row: [2, ["two", 2]] }, eoq(4)),
    answer,
    begin("y", columns, { row: [7, ["two", 2]] }, { row: [8, ["three", 3]] }, eoq(0)),
  );
  expect(await rows()).toEqual([
    ["one", 1],
    ["two", 2],
  ]);
  cut();
  const { value } = await live.next();
  expect(value?.rows).toEqual([
    ["two", 2],
    ["three", 3],
  ]);
  expect(value?.changes).toEqual([
    { type: "delete", row: ["one", 1], at: 0 },
    { type: "insert", row: ["three", 3], at: 1 },
  ]);
  expect(asked.map((request) => request.split(" ")[0])).toEqual(["POST", "GET", "POST"]);
});

test("a body that ends is taken up again, and a query that is ended again and again is given up", async () => {
  const ends: Answer = (response) => {
    begin("x", columns, eoq(0), { error: "it was ended" })(response);
    response.end();
  };
  const { asked, rows } = await play(ends, ends, ends, ends, ends, ends);
  expect(await rows()).toEqual([]);
  await expect(rows()).rejects.toThrow("it was ended");
  expect(asked).toHaveLength(5);
});

test("a server that is not a node is detected", async () => {
  const page: Answer = (response) => response.end("<html>\n<body>It works!</body>\n</html>\n");
  const { rows, client } = await play(page, page, page, page);
  const told = {
    code: "unreachable",
    message: expect.stringContaining("not a valid response from a Patina node"),
  };
  await expect(rows()).rejects.toMatchObject(told);
  await expect(client.query("SELECT 1")).rejects.toMatchObject(told);
  await expect(client.execute("SELECT 1")).rejects.toMatchObject(told);
  await expect(client.status()).rejects.toMatchObject(told);
});

test("a node without live queries says so at once", async () => {
  const { rows } = await play((response) =>
    response.writeHead(501).end('{"error":"not in this version","code":"not_implemented"}'),
  );
  await expect(rows()).rejects.toMatchObject({ code: "not_implemented", status: 501 });
});
