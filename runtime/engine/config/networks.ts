/** Lists of networks in CIDR notation, such as "10.0.0.0/8" or "fd00::/8". An address alone is a network of one. */
import { BlockList, isIP } from "node:net";
import { unmapped, withoutZone } from "../transport/address.ts";

interface Network {
  readonly ip: string;
  readonly bits: number;
  readonly family: "ipv4" | "ipv6";
}

/** @returns null if the text is not a network. */
export function parseNetwork(text: string): Network | null {
  const [, ip = "", bits] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  const version = isIP(ip);
  const maxBits = version === 4 ? 32 : 128;
  if (version === 0 || Number(bits ?? 0) > maxBits) return null;
  return { ip, bits: Number(bits ?? maxBits), family: version === 4 ? "ipv4" : "ipv6" };
}

/** @returns a test of whether an IP address is loopback or in one of the networks. @throws RangeError */
export function networkFilter(networks: readonly string[]): (ip: string) => boolean {
  const list = new BlockList();
  for (const text of networks) {
    const network = parseNetwork(text);
    if (network === null) throw new RangeError(`invalid network "${text}": write it as 10.0.0.0/8`);
    list.addSubnet(network.ip, network.bits, network.family);
  }
  return (remote) => {
    const ip = unmapped(withoutZone(remote));
    if (ip.startsWith("127.") || ip === "::1") return true;
    return list.check(ip, ip.includes(":") ? "ipv6" : "ipv4");
  };
}
