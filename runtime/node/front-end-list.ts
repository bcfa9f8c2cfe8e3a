/**
 * The front ends (servers for client protocols) that a node can run. The agent, `patina config check` and `patina doctor` all read
 * this list, so a front end's server code is imported only when it starts.
 */
import type { Catalog } from "../engine/catalog/catalog.ts";
import type { NodeConfig, PgConfig } from "../engine/config/node-config.ts";
import type { FrontEndKind } from "../front/common/front-end.ts";
import { apiListener, metricsListener } from "../front/http/server/listeners.ts";
import type { ApiFront } from "../front/workers/api-front.ts";

export const httpApi: FrontEndKind<ApiFront> = {
  listener: ({ api }) => apiListener(api),
  start: async (...given) =>
    (await import("../front/workers/api-front.ts")).startApiFront(...given),
};

const prometheus: FrontEndKind = {
  listener: ({ telemetry: { prometheusAddr } }) =>
    prometheusAddr === null ? null : metricsListener(prometheusAddr),
  start: async (listener, { service, metrics, config }) => {
    const { startMetricsServer } = await import("../front/http/server/metrics-server.ts");
    return startMetricsServer(listener, service.node, metrics, config.api.corsOrigins);
  },
};

const dns: FrontEndKind = {
  listener: ({ catalog }) => {
    if (!catalog || catalog.dns.addrs.length === 0) return null;
    const { addrs: addresses, networks } = catalog.dns;
    const access = { by: "networks", networks, setting: "catalog.dns_networks" } as const;
    return {
      name: "DNS",
      setting: "catalog.dns_addr",
      addresses,
      protocols: ["udp", "tcp"],
      access,
      tls: null,
    };
  },
  start: async (...given) => (await import("../front/dns/server.ts")).startDns(...given),
};

export const consulApi: FrontEndKind = {
  listener: ({ api, catalog }) => {
    const addresses = catalog?.httpAddrs ?? [];
    const own = { name: "Consul's API", setting: "catalog.http_addr", addresses };
    return addresses.length === 0 ? null : { ...apiListener(api), ...own };
  },
  start: async (listener, context) => {
    const { startConsulApi } = await import("../front/consul/consul-server.ts");
    return startConsulApi(listener, { ...context, catalog: context.catalog as Catalog });
  },
};

/** One kind for each entry of `api.pg`. They are kept, because a restart finds its ports by kind. */
const postgresKinds: FrontEndKind[] = [];

export function postgres(i: number): FrontEndKind {
  return (postgresKinds[i] ??= {
    listener: ({ api }) => {
      const pg = api.pg?.[i];
      if (pg === undefined) return null;
      return {
        name: "the PostgreSQL listener",
        setting: "api.pg",
        addresses: [pg.addr],
        protocols: ["tcp"],
        access: { by: "tokens", tlsSetting: "api.pg.tls" },
        tls: pg.tls && { setting: "api.pg.tls", ...pg.tls },
      };
    },
    start: async (listener, context) => {
      const { startPostgres } = await import("../front/postgres/server/server.ts");
      return startPostgres(listener, context.config.api.pg?.[i] as PgConfig, context);
    },
  });
}

export function frontEndKinds({ api }: NodeConfig): readonly FrontEndKind[] {
  return [httpApi, consulApi, prometheus, dns, ...(api.pg ?? []).map((_, i) => postgres(i))];
}
