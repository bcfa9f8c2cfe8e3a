/** Decides which of the service catalog's names and addresses DNS can carry. As in Consul, Consul's API accepts the others too. */
import { isIP } from "node:net";
import type { InstanceDefinition } from "./records.ts";

export const maxNameLength = 253;
/** Each dot in a query may end the tag and begin the service's name, and each possibility costs a look-up. */
export const maxServiceLabels = 8;

/** Whether a name from the catalog can be sent as a DNS name. */
export function isDnsName(name: string): boolean {
  return name.length <= maxNameLength && /^[\w-]{1,63}(?:\.[\w-]{1,63})*$/.test(name);
}

/** The host in an address, without a port, brackets or a final dot. */
export function hostIn(address: string): string {
  const match = address.includes(":") ? /^(?:\[(.+)\](?::\d+)?|([^:]+):\d+)$/.exec(address) : null;
  return (match?.[1] ?? match?.[2] ?? address).replace(/\.$/, "");
}

/** Why programs that add the port to this address could not connect; null if they could. "" is the node's address. */
export function whyNoHost(address: string): string | null {
  if (/^(?:\[.+\]|[^:]+):\d+$/.test(address))
    return `the address ${address} has a port; give the address ${hostIn(address)}, and the port separately`;
  const host = hostIn(address);
  if (address === "" || isIP(host) !== 0 || isDnsName(host)) return null;
  return `the address ${address} is neither an IP address nor a host name`;
}

/** Why DNS cannot answer with this instance; null if it can. */
export function whyNotInDns({
  service,
  address,
}: Pick<InstanceDefinition, "service" | "address">): string | null {
  const labels = service.split(".");
  if (labels.length > maxServiceLabels)
    return `its service name has more than ${maxServiceLabels - 1} dots`;
  if (labels.some((label) => label === "" || Buffer.byteLength(label) > 63))
    return "its service name, or a part of it between dots, is empty or has more than 63 bytes";
  if (Buffer.byteLength(`${service}.service.consul`) > maxNameLength)
    return "its service name is too long";
  const host = hostIn(address);
  const isUsable = address === "" || (isIP(host) !== 0 && !host.includes("%")) || isDnsName(host);
  return isUsable ? null : "its address is not a plain IP address or host name";
}
