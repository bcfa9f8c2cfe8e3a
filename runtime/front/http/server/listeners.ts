/** Declares the listeners of the HTTP API and of `/metrics`: their addresses, their TLS settings and who may connect. */
import type { ApiConfig } from "../../../engine/config/node-config.ts";
import type { Listener } from "../../common/listener.ts";

export function apiListener({ addrs, tls }: ApiConfig): Listener {
  return {
    name: "the API",
    setting: "api.addr",
    addresses: addrs,
    protocols: ["tcp"],
    access: { by: "tokens" },
    tls: tls === null ? null : { setting: "api.tls", ...tls },
  };
}

export function metricsListener(address: string): Listener {
  return {
    name: "/metrics",
    setting: "telemetry.prometheus_addr",
    addresses: [address],
    protocols: ["tcp"],
    access: { by: "anyone" },
    tls: null,
  };
}
