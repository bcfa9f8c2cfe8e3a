/** Which of the catalog's names and addresses DNS can carry. Like Consul, Patina registers the others too. */
import { isIP } from "node:net";
import type { InstanceDefinition } from "./records.ts";

export const maxNameLength = 253;

/** Whether a name from the catalog can be sent as a DNS name. */
export function isDnsName(name: string): boolean {
  return name.length <= maxNameLength && /^[\w-]{1,63}(?:\.[\w-]{1,63})*$/.test(name);
}

/** Why DNS cannot answer with this instance; null if it can. */
export function whyNotInDns({ service, address }: InstanceDefinition): string | null {
  if (service.includes(".") || Buffer.byteLength(service) > 63)
    return "its service name has a dot or more than 63 bytes";
  const isUsable =
    address === "" ||
    (isIP(address) !== 0 && !address.includes("%")) ||
    isDnsName(address.replace(/\.$/, ""));
  return isUsable ? null : "its address is not a plain IP address or host name";
}
