/** PostgreSQL's `inet`: an address and the length of its network's prefix. It is stored as PostgreSQL prints it. */
import { isIPv4, isIPv6, SocketAddress } from "node:net";
import { invalidInput } from "./pg-error.ts";

export interface Inet {
  /** The address: 4 bytes for IPv4, or 16 for IPv6. */
  readonly bytes: Buffer;
  readonly bits: number;
}

function bytesOf(address: string): Buffer | null {
  if (isIPv4(address)) return Buffer.from(address.split(".").map(Number));
  if (!isIPv6(address)) return null;
  const hex = (group: string): string => bytesOf(group)?.toString("hex") ?? group.padStart(4, "0");
  const [head = "", tail = ""] = address
    .split("::")
    .map((half) => half.split(":").filter(Boolean).map(hex).join(""));
  return Buffer.from(head.padEnd(32 - tail.length, "0") + tail, "hex");
}

/** @returns null if it is no address */
export function inetOf(text: string): Inet | null {
  const [, address = "", prefix] = /^([\da-f:.]{2,45})(?:\/(\d{1,3}))?$/i.exec(text) ?? [];
  const bytes = bytesOf(address);
  if (bytes === null) return null;
  const bits = Number(prefix ?? 8 * bytes.length);
  return bits <= 8 * bytes.length ? { bytes, bits } : null;
}

export function parseInet(text: string): Inet {
  const inet = inetOf(text);
  if (inet === null) throw invalidInput("inet", text);
  return inet;
}

export function hostOf({ bytes }: Inet): string {
  if (bytes.length === 4) return bytes.join(".");
  const address = bytes.toString("hex").replace(/.{4}(?!$)/g, "$&:");
  return new SocketAddress({ address, family: "ipv6" }).address;
}

/** @param withPrefix also for a single host, as a cast to text writes it */
export function inetText(inet: Inet, withPrefix = inet.bits < 8 * inet.bytes.length): string {
  return withPrefix ? `${hostOf(inet)}/${inet.bits}` : hostOf(inet);
}

/** Text that sorts as PostgreSQL sorts addresses: by family, network and host. */
export function inetKey({ bytes, bits }: Inet): string {
  const digits = Array.from(bytes, (byte) => byte.toString(2).padStart(8, "0")).join("");
  return `${bytes.length === 4 ? 4 : 6}${digits.slice(0, bits)} ${digits.slice(bits)}`;
}

/** `<<`, `<<=`, `>>`, `>>=` and `&&`: whether one network contains the other. */
export function compareNetworks(operator: string, a: Inet, b: Inet): boolean {
  const overlap = inetKey(a).startsWith(inetKey(b).slice(0, 1 + Math.min(a.bits, b.bits)));
  const narrowerBy = operator.startsWith("<") ? a.bits - b.bits : b.bits - a.bits;
  return overlap && (operator === "&&" || narrowerBy >= (operator.endsWith("=") ? 0 : 1));
}
