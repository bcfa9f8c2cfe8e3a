/** The two routes of a Consul agent that `patina consul sync` reads. */
import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { createServer as createTlsServer, type ServerOptions } from "node:https";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";

type Entries = Record<string, object>;

export async function mockAgent(tls?: ServerOptions) {
  const agent = {
    address: "",
    services: {} as Entries,
    checks: {} as Entries,
    /** Answers in place of the routes. */
    fault: null as RequestListener | null,
    /** Runs after each answer. */
    answered: (): void => {},
    tokens: new Set<unknown>(),
    addService(ID: string, more: object = {}): void {
      agent.services[ID] = { ID, Service: "web", Tags: null, Port: 80, Address: "", ...more };
    },
    addCheck(CheckID: string, ServiceID: string, more: object = {}): void {
      const names = { Name: CheckID, ServiceName: ServiceID === "" ? "" : "web" };
      agent.checks[CheckID] = { CheckID, ServiceID, ...names, Status: "passing", ...more };
    },
    stop(): void {
      server.close();
      server.closeAllConnections();
    },
  };
  const answer: RequestListener = (request, response) => {
    agent.tokens.add(request.headers["x-consul-token"]);
    if (agent.fault !== null) return agent.fault(request, response);
    response.end(
      JSON.stringify(request.url === "/v1/agent/checks" ? agent.checks : agent.services),
    );
    agent.answered();
  };
  const server = tls === undefined ? createServer(answer) : createTlsServer(tls, answer);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => agent.stop());
  agent.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return agent;
}
