/** An answer of Consul or of Patina, without what they cannot have in common. */
import type { Answered } from "../../support/small-consul.ts";

/** What differs between any two clusters, and what Consul adds for its own servers and its service mesh. */
const leftOut =
  /^(CreateIndex|ModifyIndex|ContentHash|consul|consul-network-segment|(lan|wan)_ipv4|(Service)?(Proxy|Connect))$/;

export function comparable({ status, text, json, index }: Answered, ...ignored: string[]): unknown {
  const plain = (key: string, value: unknown): unknown => {
    if (leftOut.test(key) || ignored.includes(key) || value === null) return undefined;
    if (Array.isArray(value)) return ["web", "db"].includes(key) ? value.map(String).sort() : value;
    if (typeof value === "object") return JSON.stringify(value) === "{}" ? undefined : value;
    return typeof value === "string" && /^[\da-f-]{36}$/.test(value) ? "a UUID" : value;
  };
  const body: unknown = json === undefined ? status < 400 && text : JSON.parse(text, plain);
  return { status, hasIndex: status < 400 && index > 0, body };
}
