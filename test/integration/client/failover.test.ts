/** Several nodes stand in for each other, and still a transaction runs once. */
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import fc from "fast-check";
import { describe, expect, onTestFinished, test } from "vitest";
import { PatinaClient, type PatinaError } from "../../../runtime/client/client.ts";
import { deep } from "../../depth.ts";
import { server } from "../http/served.ts";
import { CutNode } from "./cut-node.ts";

/** Nothing listens there. */
const nowhere = "127.0.0.1:1";

async function listen(answer: RequestListener): Promise<string> {
  const listener = createServer(answer);
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    listener.close();
    listener.closeAllConnections();
  });
  return `127.0.0.1:${(listener.address() as AddressInfo).port}`;
}

describe.each([
  ["the client of Node.js", {}],
  ["fetch", { fetch: globalThis.fetch }],
])("several nodes over %s", (_, how) => {
  const start = server();

  test("the next one is asked where one does not answer or is overloaded", async () => {
    const { address, node } = await start();
    const busy = await listen((_request, response) => {
      response.writeHead(503).end('{"error":"later","code":"overloaded"}');
    });
    for (const first of [nowhere, busy]) {
      const client = new PatinaClient({ address: [first, address], retries: 0, ...how });
      expect(await client.query("SELECT 1").all()).toEqual([[1]]);
      expect(client.url).toBe(`http://${address}`);
      client.close();
      const writer = new PatinaClient({ address: [first, address], ...how });
      await writer.execute("INSERT INTO kv VALUES (?, 1)", [first]);
      writer.close();
    }
    expect(node.transactions).toBe(2);
  });

  test("a transaction whose answer is lost goes nowhere else, as only that node knows its key", async () => {
    const { address, node } = await start();
    const keys = new Set<unknown>();
    const losing = await listen((request, response) => {
      if (request.url === "/livez") response.end("{}");
      else {
        keys.add(request.headers["idempotency-key"]);
        request.resume().on("end", () => request.socket.destroy());
      }
    });
    const client = new PatinaClient({ address: [losing, address], retries: 1, ...how });
    const write = client.execute("INSERT INTO kv VALUES ('a', 1)");
    await expect(write).rejects.toMatchObject({ code: "unreachable", mayHaveRun: true });
    expect([keys.size, node.transactions]).toEqual([1, 0]);
    // The next one goes where there is an answer.
    expect((await client.execute("INSERT INTO kv VALUES ('b', 1)")).version).toBe(1);
    client.close();
  });

  test("when none answers the error says so, and that nothing was done", async () => {
    const client = new PatinaClient({ address: [nowhere, "127.0.0.1:2"], retries: 1, ...how });
    const write = client.execute("INSERT INTO kv VALUES ('a', 1)");
    await expect(write).rejects.toMatchObject({ code: "unreachable", mayHaveRun: false });
    client.close();
    expect(() => new PatinaClient({ address: [] })).toThrow("no address");
  });

  test("wherever the connection is cut, a transaction runs once, or its error says that it may have run", async () => {
    let failures = 0;
    const cuts = fc.array(fc.record({ at: fc.nat(1), after: fc.nat(400), away: fc.nat(9) }), {
      minLength: 10,
      maxLength: 30,
    });
    const property = fc.asyncProperty(cuts, async (all) => {
      const nodes = [await CutNode.open(await start()), await CutNode.open(await start())];
      const address = nodes.map((node) => node.address);
      const client = new PatinaClient({ address, retries: 1, ...how });
      const least: number[] = [];
      const most: number[] = [];
      for (const [i, { at, after, away }] of all.entries()) {
        for (const [j, node] of nodes.entries()) node.away = away === j;
        nodes[at]?.cutAfter(after);
        try {
          await client.execute("INSERT INTO kv VALUES (?, 1)", [`${i}`]);
          least.push(i);
          most.push(i);
        } catch (error) {
          failures++;
          expect(error).toMatchObject({ code: "unreachable" });
          if ((error as PatinaError).mayHaveRun) most.push(i);
        }
      }
      client.close();
      // These nodes do not replicate: each has what was sent to it.
      const found: number[] = [];
      for (const node of nodes) {
        node.close();
        const direct = new PatinaClient({ address: node.served.address });
        for (const [k] of await direct.query("SELECT k FROM kv").all()) found.push(Number(k));
        direct.close();
      }
      expect(new Set(found).size).toBe(found.length);
      expect(least.filter((i) => !found.includes(i))).toEqual([]);
      expect(found.filter((i) => !most.includes(i))).toEqual([]);
    });
    await fc.assert(property, { numRuns: deep(10), endOnFailure: true });
    expect(failures).toBeGreaterThan(0);
  });
});
