/** What clients leave unread is bounded. */
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { limitDeadBuffers } from "../../../../../runtime/base/process/dead-buffers.ts";
import { Backlogs } from "../../../../../runtime/front/common/client-memory.ts";
import { defaultTimeouts } from "../../../../../runtime/front/common/client-timeouts.ts";
import { createHttp1 } from "../../../../../runtime/front/common/plain-http.ts";

const get = (path: unknown): string => `GET /${String(path)} HTTP/1.1\r\nHost: a\r\n\r\n`;

async function served(answer: (response: ServerResponse) => void): Promise<number> {
  const server = createHttp1(defaultTimeouts, (_, response) => answer(response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

test("a pipeline longer than the limit on waiting requests is answered in order, one at a time", async () => {
  let [open, mostOpen] = [0, 0];
  const port = await served((response) => {
    mostOpen = Math.max(mostOpen, ++open);
    response.once("finish", () => open--).end(`<${response.req.url}>`);
  });
  const paths = Array.from({ length: 20_000 }, (_, i) => i);
  const socket = connect(port, "127.0.0.1").setEncoding("latin1");
  socket.write(`${paths.map(get).join("")}GET / HTTP/1.0\r\n\r\n`);
  const text = (await socket.toArray()).join("");
  expect(Array.from(text.matchAll(/<\/(\d+)>/g), ([, path]) => Number(path))).toEqual(paths);
  expect(mostOpen).toBe(1);
});

test("the pipelines of many connections are parsed over several turns, and another client is served", async () => {
  const server = createHttp1(defaultTimeouts, ({ url }, response) => url === "/" && response.end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  let [all, inTurn, most] = [0, 0, 0];
  server.on("request", () => {
    all++;
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0));
    most = Math.max(most, inTurn);
  });
  const { port } = server.address() as AddressInfo;
  const sockets = Array.from({ length: 61 }, () =>
    connect(port, "127.0.0.1").on("error", () => {}),
  );
  const ask = (socket: Socket) => (socket.write(get("")), once(socket, "data"));
  await Promise.all(sockets.map(ask));
  for (const socket of sockets.slice(1)) socket.write(get("held").repeat(400));
  await ask(sockets[0]!);
  await expect.poll(() => all).toBe(62 + 60 * 400);
  expect(most).toBeLessThan(5000);
});

test("a shared body counts once, and beyond the limit its readers are dropped before later ones", async () => {
  // More than the sockets' buffers take.
  const bytes = 64 * 2 ** 20;
  const [backlogs, shared] = [new Backlogs(1.5 * bytes), Buffer.alloc(bytes)];
  const responses: ServerResponse[] = [];
  const port = await served((response) => {
    backlogs.end(response, responses.push(response) <= 2 ? shared : Buffer.alloc(bytes));
  });
  for (const dropped of [[false], [false, false], [true, true, false]]) {
    const socket = connect(port, "127.0.0.1").on("error", () => {});
    onTestFinished(() => void socket.destroy());
    socket.write(get(""));
    await once(socket, "readable");
    expect(responses.map(({ destroyed }) => destroyed)).toEqual(dropped);
  }
});

test("the answers of dropped clients are freed without a turn of the event loop", () => {
  const mib = 2 ** 20;
  limitDeadBuffers(6 * mib);
  onTestFinished(() => limitDeadBuffers(Infinity));
  const backlogs = new Backlogs(8 * mib);
  let [least, grown] = [Infinity, 0];
  for (let i = 0; i < 100; i++) {
    backlogs.set(Buffer.alloc(mib), mib);
    const { arrayBuffers } = process.memoryUsage();
    least = Math.min(least, arrayBuffers);
    grown = Math.max(grown, arrayBuffers - least);
  }
  expect(grown / mib).toBeLessThan(32);
});
