/**
 * The front ends that a node can run. The agent, `patina config check` and `patina doctor` all read this list, so a
 * front end's server code is imported only when it starts.
 */
import type { Catalog } from "../catalog/catalog.ts";
import type { FrontEndKind } from "../front/front-end.ts";
import { apiListener, metricsListener } from "../http/server/listeners.ts";
import type { ApiFront } from "../workers/api-front.ts";

export const httpApi: FrontEndKind<ApiFront> = {
  listener: ({ api }) => apiListener(api),
  start: async (...given) => (await import("../workers/api-front.ts")).startApiFront(...given),
};

const prometheus: FrontEndKind = {
  listener: ({ telemetry: { prometheusAddr } }) =>
    prometheusAddr === null ? null : metricsListener(prometheusAddr),
  start: async (listener, { service, metrics, config }) => {
    const { startMetricsServer } = await import("../http/server/metrics-server.ts");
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
  start: async (...given) => (await import("../dns/server.ts")).startDns(...given),
};

export const consulApi: FrontEndKind = {
  listener: ({ api, catalog }) => {
    const addresses = catalog?.httpAddrs ?? [];
    const own = { name: "Consul's API", setting: "catalog.http_addr", addresses };
    return addresses.length === 0 ? null : { ...apiListener(api), ...own };
  },
  start: async (listener, context) => {
    const { startConsulApi } = await import("../consul/consul-server.ts");
    return startConsulApi(listener, { ...context, catalog: context.catalog as Catalog });
  },
};

export const frontEndKinds: readonly FrontEndKind[] = [httpApi, consulApi, prometheus, dns];
