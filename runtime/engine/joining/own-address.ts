/** Finds the address to advertise for a node that listens on all interfaces, so that a host can move without reconfiguration. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import type { NodeConfig } from "../config/node-config.ts";
import { formatHostPort, isLoopback, isUnspecified, parseHostPort } from "../transport/address.ts";
import { Contacts } from "./contacts.ts";

const lookupMs = 3000;
const routesFile = "/proc/net/route";

/** `gossip.external_addr`, or its replacement; null if `gossip.addr` will do. @throws Error if the network is down */
export async function externalAddress({ gossip, db }: NodeConfig): Promise<string | null> {
  const listen = parseHostPort(gossip.addr);
  if (
    gossip.externalAddr !== null ||
    gossip.autoRenew !== true ||
    listen === null ||
    !isUnspecified(listen.host)
  )
    return gossip.externalAddr;
  const isV6 = listen.host.includes(":");
  const peers = [...gossip.bootstrap, ...new Contacts(db.path).addresses];
  const sources = await Promise.all(peers.map((peer) => sourceFor(peer, isV6)));
  const host = sources.find((ip) => ip !== null && !isLoopback(ip)) ?? mainAddress(isV6);
  // A member that told its cluster to dial loopback would stay unreachable when the network comes up.
  if (isLoopback(host) && sources.length > 0 && sources.every((ip) => ip === null))
    throw new Error(
      "this machine has no address that peers could dial: start its network, or set gossip.external_addr",
    );
  return formatHostPort(host, listen.port);
}

/** The address from which this machine would reach the peer. Connecting a UDP socket sends nothing. */
async function sourceFor(peer: string, isV6: boolean): Promise<string | null> {
  const to = parseHostPort(peer);
  if (to === null) return null;
  const socket = createSocket(isV6 ? "udp6" : "udp4").on("error", () => {});
  try {
    socket.connect(to.port, to.host);
    await once(socket, "connect", { signal: AbortSignal.timeout(lookupMs) });
    return socket.address().address;
  } catch {
    return null;
  } finally {
    socket.close();
  }
}

/** The address of the interface with the default route, or else of the first one. */
function mainAddress(isV6: boolean): string {
  const routes = existsSync(routesFile) ? readFileSync(routesFile, "utf8") : "";
  const main = /^(\S+)\t00000000\t/m.exec(routes)?.[1] ?? "";
  const all = networkInterfaces();
  const usable = [all[main], ...Object.values(all)]
    .flat()
    .filter((one) => one !== undefined && !one.internal && !isLoopback(one.address))
    .find((one) => one?.family === (isV6 ? "IPv6" : "IPv4") && !one.scopeid);
  return usable?.address ?? (isV6 ? "::1" : "127.0.0.1");
}
