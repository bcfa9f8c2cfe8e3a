/** `patina record`, against servers that stream what a node's `/v1/trace` does. */
import { existsSync, readFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { exitCodes } from "../../../../../runtime/cli/common/exit-codes.ts";
import { recordCommand } from "../../../../../runtime/cli/replay/record.ts";
import { processTerminal } from "../../../../../runtime/cli/common/terminal.ts";
import { record } from "../../../../../runtime/cli/replay/recorder.ts";
import { testFolder } from "../../../../support/folders.ts";

const quiet = processTerminal({ quiet: true });
const state = { t: 1, k: "state", n: 0, hash: "ab", heads: {}, gaps: 0, rows: 0 };
const text = (...lines: object[]): string =>
  lines.map((line) => `${JSON.stringify(line)}\n`).join("");
const parsed = (lines: string): Record<string, unknown>[] =>
  lines
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, unknown>);

/** The node itself comes first. */
function head(...names: string[]): object {
  const nodes = names.map((name, n) => ({ n, name, region: "", actor: name }));
  return { trace: 1, source: "live", options: {}, nodes, schema: [] };
}

async function node(
  answer: (response: ServerResponse, connection: number) => void,
): Promise<string> {
  let connections = 0;
  const server = createServer((_, response) => answer(response, connections++));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function outFile(name: string): string {
  return join(testFolder(), name);
}

test("a node that dies, stops and returns is one node of one trace, which ends cleanly when stopped", async () => {
  const east = await node((response) => response.write(text(head("east", "west"), state)));
  const west = await node((response, connection) => {
    const begin = text(head("west", "east"), state);
    if (connection === 0) response.write(`${begin}{"t":2,"k":"se`, () => response.socket?.end());
    else if (connection === 1) response.writeHead(503).end();
    else if (connection === 2) response.end(begin + text({ t: 2, k: "leave", n: 0 }));
    else response.write(begin);
  });
  const stop = new AbortController();
  let written = "";
  const write = (lines: string): void => {
    written += lines;
    if (written.match(/"k":"state"/g)?.length === 4) stop.abort();
  };
  const urls = [east, west].map((address) => `http://${address}/v1/trace`);
  await record({ urls, token: null }, { write, say: () => {}, stop: stop.signal });

  const [header, ...events] = parsed(written);
  const nodes = header?.["nodes"] as { n: number; name: string }[];
  const n = nodes.find(({ name }) => name === "west")?.n;
  expect(nodes).toHaveLength(2);
  const own = events.filter((event) => event["n"] === n && event["k"] !== "state");
  expect(own.map((event) => event["text"] ?? event["k"]).join("; ")).toMatch(
    /^recording interrupted: .+; recording resumed; .*leave.*; restart; recording resumed$/,
  );
  const times = events.map((event) => event["t"] as number);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
  expect(events.at(-1)).toMatchObject({ k: "end", converged: true, hash: "ab" });
});

test("--seconds ends a compressed file whole; a node that is named twice is recorded once", async () => {
  const address = await node((response) => response.write(text(head("east"), state)));
  const out = outFile("real.ndjson.gz");
  expect(await recordCommand([`${address},${address}`], { out, seconds: 0.01 }, quiet)).toBe(0);
  const lines = parsed(gunzipSync(readFileSync(out)).toString());
  expect(lines.map((line) => line["k"] ?? line["source"])).toEqual(["live", "state", "end"]);
});

test.each([
  [401, "", exitCodes.unauthorized, "needs a token"],
  [404, "", exitCodes.unreachable, "HTTP status 404"],
  [200, "<html>\n", exitCodes.unreachable, "not valid JSON"],
])("an answer of %i %j is an error that leaves no file", async (status, body, exitCode, why) => {
  const address = await node((response) => response.writeHead(status).end(body));
  const out = outFile("real.ndjson");
  const recording = recordCommand([address], { out }, quiet);
  await expect(recording).rejects.toMatchObject({
    exitCode,
    message: expect.stringContaining(why) as string,
  });
  expect(existsSync(out)).toBe(false);
});
