/**
 * The largest UDP packet that an interface can send without fragmenting it. Any one fragment may be lost, and firewalls
 * drop fragments. Linux reports an interface's MTU; elsewhere Ethernet's is assumed.
 */
import { createSocket } from "node:dgram";
import { readdirSync, readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { minInitialBytes } from "./packets.ts";

const ethernetBytes = 1500;
/** The size of the IPv6 and UDP headers together. With IPv4 they are shorter. */
const headerBytes = 48;
const narrowestForMs = 10_000;
const interfaces = "/sys/class/net";

/** Calls `found` once with the largest UDP payload of the interface that routes to this address. */
export function bytesTo(ip: string, port: number, found: (bytes: number) => void): void {
  const socket = createSocket(isIPv6(ip) ? "udp6" : "udp4");
  const finish = (bytes: number): void => {
    socket.close();
    found(bytes - (isIPv6(ip) ? headerBytes : headerBytes - 20));
  };
  socket.once("error", () => finish(ethernetBytes));
  try {
    // Connecting a UDP socket sends nothing. It only looks up the route and picks the local address.
    socket.connect(port, ip, () => finish(carriedBy(interfaceOf(socket.address().address))));
  } catch {
    // The address is not a valid destination.
    finish(ethernetBytes);
  }
}

/** This machine's addresses by interface; empty if the system does not let the process list them. */
export function ownAddresses(): (readonly [name: string, address: string])[] {
  try {
    return Object.entries(networkInterfaces()).flatMap(([name, all = []]) =>
      all.map(({ address }) => [name, address] as const),
    );
  } catch {
    return [];
  }
}

function interfaceOf(own: string): string | null {
  return ownAddresses().find(([, address]) => address === own)?.[0] ?? null;
}

export function carriedBy(name: string | null): number {
  if (name === null) return ethernetBytes;
  try {
    return Number(readFileSync(`${interfaces}/${name}/mtu`, "utf8")) || ethernetBytes;
  } catch {
    return ethernetBytes;
  }
}

let narrowest = { bytes: 0, untilMs: 0 };

/** The largest UDP payload that every interface can send. For replies to peers whose route has not been looked up. */
export function narrowestBytes(nowMs: number): number {
  if (nowMs < narrowest.untilMs) return narrowest.bytes;
  let least = ethernetBytes;
  try {
    for (const name of readdirSync(interfaces)) {
      const isDown = readFileSync(`${interfaces}/${name}/operstate`, "utf8").trim() === "down";
      if (!isDown) least = Math.min(least, carriedBy(name));
    }
  } catch {
    // The system does not report the MTU, as on platforms other than Linux.
  }
  const bytes = Math.max(minInitialBytes, least - headerBytes);
  narrowest = { bytes, untilMs: nowMs + narrowestForMs };
  return bytes;
}
