/** The example's proxy over HTTP. Its own test, on simulated nodes, runs here too. */
import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import "../../../experiments/examples/proxy/proxy.test.ts";
import { EdgeProxy } from "../../../experiments/examples/proxy/proxy.ts";

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

async function proxyTo(...instances: RequestListener[]) {
  const proxy = new EdgeProxy();
  const ports = await Promise.all(instances.map((one) => listen(createServer(one))));
  proxy.routes = ports.map((port, rank) => ({ id: "web", address: "127.0.0.1", port, rank }));
  const url = `http://127.0.0.1:${await listen(proxy.server)}`;
  return Object.assign((init?: RequestInit) => fetch(url, init), {
    proxy,
    port: Number(new URL(url).port),
  });
}

const echo: RequestListener = (request, response) => void request.pipe(response);

test("a body passes through the proxy in both directions", async () => {
  const [ask, body] = [await proxyTo(echo), "x".repeat(200_000)];
  expect(await (await ask({ method: "PUT", body })).text()).toBe(body);
});

test("a read tries the next instance, and a write is sent once", async () => {
  const ask = await proxyTo(({ socket }) => void socket.destroy(), echo);
  expect((await ask()).status).toBe(200);
  expect((await ask({ method: "POST", body: "x" })).status).toBe(502);
});

test("a write passes any number of instances that refuse it, and keeps its body", async () => {
  const [ask, body] = [await proxyTo(echo), "x".repeat(200_000)];
  const stopped = createServer();
  const route = { id: "stopped", address: "127.0.0.1", port: await listen(stopped), rank: -1 };
  stopped.close();
  ask.proxy.routes = [route, route, route, route, ...ask.proxy.routes];
  expect(await (await ask({ method: "POST", body })).text()).toBe(body);
});

test("a read that breaks its connections reaches three instances", async () => {
  const crash: RequestListener = ({ socket }) => void socket.destroy();
  expect((await (await proxyTo(crash, crash, echo))()).status).toBe(200);
  expect((await (await proxyTo(crash, crash, crash, echo))()).status).toBe(502);
});

test("a read that takes too long gives 504, and runs on no other instance", async () => {
  const ask = await proxyTo(() => {}, echo);
  ask.proxy.timeoutMs = 20;
  expect((await ask()).status).toBe(504);
});

test("a waiting read moves on when its instance leaves the routes", async () => {
  const ask = await proxyTo(() => {
    ask.proxy.routes = ask.proxy.routes.slice(1);
  }, echo);
  expect((await ask()).status).toBe(200);
});

test("without an instance the status is 503", async () => {
  expect((await (await proxyTo())()).status).toBe(503);
});

test("an answer that breaks off does not look complete", async () => {
  const ask = await proxyTo((_, response) => void response.write("x", () => response.destroy()));
  await expect(ask().then((answer) => answer.text())).rejects.toThrow(/terminated|fetch failed/);
});

test("a client of HTTP/1.0 gets no chunks", async () => {
  const { port } = await proxyTo(
    (_, response) => void response.write("a", () => response.end("b")),
  );
  const socket = connect(port, "127.0.0.1");
  socket.write("GET / HTTP/1.0\r\n\r\n");
  expect(await text(socket)).toMatch(/\r\n\r\nab$/);
});
