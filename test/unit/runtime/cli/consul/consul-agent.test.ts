/** Reading a Consul agent that is healthy, down, hanging or answering rubbish. */
import type { RequestListener } from "node:http";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import { ConsulAgent } from "../../../../../runtime/cli/consul/consul-agent.ts";
import { mockAgent } from "../../../../support/mock-agent.ts";

async function agents(timeoutMs = 120_000) {
  const mock = await mockAgent();
  const agent = new ConsulAgent({ address: mock.address, tls: null, token: null, timeoutMs });
  onTestFinished(() => agent.close());
  return { mock, agent };
}

const answer =
  (body: string, status = 200): RequestListener =>
  (_, response) =>
    response.writeHead(status, { location: "/" }).end(body);

function* spaces(): Generator<Buffer> {
  for (;;) yield Buffer.alloc(2 ** 20, " ");
}

test.each<[string, RequestListener]>([
  ['the answer is not JSON: "<html>\\u001b[2J"', answer("<html>\u001b[2J")],
  ['the answer is not JSON: ""', answer("")],
  ['the answer is not a JSON object: "null"', answer("null")],
  ['the answer is not a JSON object: "[]"', answer("[]")],
  ['the entry "error" is not an object', answer('{"error": "no"}')],
  ['the entry "a" has no valid Service', answer('{"a": {"ID": "a"}}')],
  ['the entry "a" has no valid Meta', answer('{"a": {"ID": "a", "Service": "s", "Meta": [""]}}')],
  ['the entry "a" has no valid Port', answer('{"a": {"ID": "a", "Service": "s", "Port": 1e99}}')],
  ['status 403: "ACL not found"; check CONSUL_HTTP_TOKEN', answer("ACL not found\n", 403)],
  [
    "the token may not read all services and checks",
    (_, response) =>
      response.writeHead(200, { "X-Consul-Results-Filtered-By-ACLs": "true" }).end("{}"),
  ],
  ['status 302: ""', answer("", 302)],
  ["the connection was closed", (_, response) => response.write("{", () => response.destroy())],
  ["the answer is larger than 32 MiB", (_, response) => Readable.from(spaces()).pipe(response)],
])("a faulty agent: %s", async (why, fault) => {
  const { mock, agent } = await agents();
  mock.fault = fault;
  await expect(agent.read()).rejects.toThrow(`${mock.address}/v1/agent/services: ${why}`);
  mock.fault = null;
  expect(await agent.read()).toEqual({ services: [], checks: [] });
});

test("an agent that hangs before or within its answer times out, and one that is down is named", async () => {
  const { mock, agent } = await agents(50);
  for (mock.fault of [() => {}, (_, response) => response.write("{")] as RequestListener[])
    await expect(agent.read()).rejects.toThrow("timed out after 0.05 s");
  const down = await agents();
  down.mock.stop();
  await expect(down.agent.read()).rejects.toThrow("connection refused");
});

test("a service that comes or goes during a read is never seen without its checks", async () => {
  const { mock, agent } = await agents();
  for (const after of [1, 2]) {
    [mock.services, mock.checks] = [{}, {}];
    mock.addService("old");
    mock.addCheck("old", "old", { Status: "critical" });
    let answers = 0;
    mock.answered = () => {
      if (++answers !== after) return;
      [mock.services, mock.checks] = [{}, {}];
      mock.addService("new");
      mock.addCheck("new", "new", { Status: "critical" });
    };
    expect(await agent.read()).toEqual({ services: [], checks: [] });
    expect(await agent.read()).toMatchObject({ services: [{ ID: "new" }], checks: [{}] });
  }
});
