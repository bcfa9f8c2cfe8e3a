/** Consul's API on a catalog in this process, and a client for it or for a real Consul. */
import { Agent, type IncomingHttpHeaders, request } from "node:http";
import { onTestFinished } from "vitest";
import type { StateLimits } from "../../runtime/engine/catalog/state/catalog-state.ts";
import type { TokenConfig } from "../../runtime/engine/config/node-config.ts";
import { startConsulApi } from "../../runtime/front/consul/consul-server.ts";
import type { Listener } from "../../runtime/front/common/listener.ts";
import { consulApi } from "../../runtime/node/front-end-list.ts";
import { NodeMetrics } from "../../runtime/engine/observe/metrics.ts";
import { hashToken } from "../../runtime/engine/rights/token.ts";
import { ClientService } from "../../runtime/engine/service/client-service.ts";
import { smallCatalog } from "./small-catalog.ts";

export interface Answered {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly index: number;
  readonly bytes: Buffer;
  readonly text: string;
  // oxlint-disable-next-line typescript/no-explicit-any -- tests reach into answers of many shapes
  readonly json: any;
}

type Headers = Readonly<Record<string, string>>;

/** Paths are under `/v1/`. A body that is not text or bytes is sent as JSON. */
export function consulAt(address: string) {
  const agent = new Agent({ keepAlive: true });
  onTestFinished(() => agent.destroy());
  const send = (method: string, path: string, body?: unknown, headers: Headers = {}) =>
    new Promise<Answered>((resolve, reject) => {
      request(`http://${address}/v1/${path}`, { method, headers, agent }, (response) => {
        void response.toArray().then((chunks: Buffer[]) => {
          const bytes = Buffer.concat(chunks);
          const text = bytes.toString();
          const isJson = response.headers["content-type"] === "application/json";
          resolve({
            status: response.statusCode ?? 0,
            headers: response.headers,
            index: Number(response.headers["x-consul-index"]),
            bytes,
            text,
            json: isJson ? JSON.parse(text) : undefined,
          });
        }, reject);
      })
        .on("error", reject)
        .end(typeof body === "string" || Buffer.isBuffer(body) ? body : JSON.stringify(body));
    });
  return {
    address,
    send,
    get: (path: string, headers?: Headers) => send("GET", path, undefined, headers),
    put: (path: string, body?: unknown, headers?: Headers) => send("PUT", path, body, headers),
    hangUp: () => agent.destroy(),
  };
}

/** Its secret is its name. */
export function token(name: string, read: string[], write: string[] = []): TokenConfig {
  return { name, hash: hashToken(name), read, write, admin: false };
}

export async function smallConsul(set: readonly string[] = [], schema = "", limits?: StateLimits) {
  const small = await smallCatalog(["catalog.http_addr=127.0.0.1:0", ...set], schema, limits);
  const { config, node, catalog, log } = small;
  const metrics = new NodeMetrics();
  const service = new ClientService({ node, config: config.api, mayBeOpen: true, denied() {} });
  const listener = consulApi.listener(config) as Listener;
  const front = await startConsulApi(listener, { catalog, config, service, metrics, log });
  onTestFinished(async () => {
    await front.close(0);
    service.close();
    metrics.close();
  });
  const api = consulAt(front.addresses[0] as string);
  return {
    ...small,
    ...api,
    front,
    service,
    metrics,
    setTokens: (...tokens: TokenConfig[]) => {
      service.reloadTokens(tokens);
      front.reload?.(config);
    },
    /** Enters an instance, of `web` unless `more` says otherwise, with one check if it has a status. */
    enter: async (Node: string, ID: string, more: object = {}, Status?: string) => {
      const Check = Status === undefined ? null : { CheckID: `c-${ID}`, ServiceID: ID, Status };
      const Service = { ID, Service: "web", ...more };
      const { text } = await api.put("catalog/register", {
        Node,
        Address: "10.9.9.9",
        Service,
        Check,
      });
      if (text !== "true") throw new Error(text);
    },
  };
}

export const idsOf = ({ json }: Answered): string[] =>
  (json as { Service: { ID: string } }[]).map(({ Service }) => Service.ID);
