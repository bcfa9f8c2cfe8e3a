/** Parses a DNS name by Consul's rules. `apex` is the domain itself, `server` its name server, and `foreign` is outside our zone. */

export type Asked =
  | {
      readonly type: "service";
      readonly service: string;
      readonly tag: string | null;
      readonly isNearest: boolean;
    }
  | { readonly type: "node"; readonly node: string }
  /** `hex` is an IP address: 8 or 32 digits. */
  | { readonly type: "address" | "reverse"; readonly hex: string }
  /** `branch`: a name without records that has names below it, which must not be denied (RFC 8020). */
  | { readonly type: "apex" | "server" | "branch" | "missing" | "foreign" };

const kinds = new Set(["service", "node", "addr"]);
const foreign: Asked = { type: "foreign" };
const missing: Asked = { type: "missing" };
const branch: Asked = { type: "branch" };

/** @param name in lower case, without the final dot */
export function parseName(name: string, domain: string, datacenter: string): Asked {
  if (name === domain) return { type: "apex" };
  if (name === `ns.${domain}`) return { type: "server" };
  if (name === `dc.${domain}`) return branch;
  if (!name.endsWith(`.${domain}`)) return reverseName(name.split("."));
  const labels = name.slice(0, -domain.length - 1).split(".");
  if (labels.at(-1) === "dc" && labels.at(-2) === datacenter) labels.pop();
  if (labels.at(-1) === datacenter) labels.pop();
  if (labels.length === 0) return branch;
  const kind = labels.at(-1) ?? "";
  if (!kinds.has(kind)) {
    // RFC 2782's form may leave out "service".
    if (labels.length <= 2 && kind.startsWith("_")) return serviceName(labels);
    // Another datacenter's name may exist; only this node does not know.
    return labels.some((label) => kinds.has(label)) || labels[1]?.startsWith("_") === true
      ? foreign
      : missing;
  }
  labels.pop();
  if (labels.length === 0) return branch;
  if (kind === "service") return serviceName(labels);
  const rest = labels.join(".");
  if (kind === "node") return { type: "node", node: rest };
  return /^(?:[\da-f]{8}|[\da-f]{32})$/.test(rest) ? { type: "address", hex: rest } : missing;
}

function serviceName(labels: string[]): Asked {
  const isNearest = labels.length > 1 && labels[0] === "nearest";
  if (isNearest) labels.shift();
  const [first = "", second = ""] = labels;
  if (labels.length === 2 && first.startsWith("_") && second.startsWith("_")) {
    return {
      type: "service",
      service: first.slice(1),
      tag: second === "_tcp" ? null : second.slice(1),
      isNearest,
    };
  }
  const service = labels.pop() ?? "";
  return {
    type: "service",
    service,
    tag: labels.length === 0 ? null : labels.join("."),
    isNearest,
  };
}

function reverseName(labels: string[]): Asked {
  const zone = labels.splice(-2).join(".");
  labels.reverse();
  const isByte = (label: string): boolean => /^\d{1,3}$/.test(label) && Number(label) < 256;
  if (zone === "in-addr.arpa" && labels.length === 4 && labels.every(isByte)) {
    return { type: "reverse", hex: Buffer.from(labels.map(Number)).toString("hex") };
  }
  const isIpv6 =
    zone === "ip6.arpa" && labels.length === 32 && labels.every((label) => /^[\da-f]$/.test(label));
  return isIpv6 ? { type: "reverse", hex: labels.join("") } : foreign;
}
