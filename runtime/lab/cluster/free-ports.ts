/**
 * Finds loopback ports, for TCP and UDP, that stay free until a node starts on them and while it restarts. They lie
 * below the ephemeral range, which the system uses for outgoing connections and for port 0. Each process takes ports
 * from its own blocks, and claims a block by binding its first port.
 */
import { randomInt } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

const [firstPort, endPort] = [12_288, 32_768];
const blockPorts = 64;
const maxClaims = 1000;

/** Ports in this process's blocks that have not been handed out yet. */
const unused: number[] = [];

export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  while (ports.length < count) {
    const port = unused.shift();
    if (port === undefined) await claimBlock();
    else if (await isFree(port)) ports.push(port);
  }
  return ports;
}

async function claimBlock(): Promise<void> {
  for (let i = 0; i < maxClaims; i++) {
    const first = blockPorts * randomInt(firstPort / blockPorts, endPort / blockPorts);
    const claim = await bindUdp(first);
    if (claim === null) continue;
    claim.unref();
    for (let port = first + 1; port < first + blockPorts; port++) unused.push(port);
    return;
  }
  throw new Error(`no free port of 127.0.0.1 was found between ${firstPort} and ${endPort}`);
}

export async function isFree(port: number): Promise<boolean> {
  const socket = await bindUdp(port);
  if (socket === null) return false;
  await once(socket.close(), "close");
  const server = createServer().listen(port, "127.0.0.1");
  try {
    await once(server, "listening");
  } catch {
    return false;
  }
  await once(server.close(), "close");
  return true;
}

/** Binds a UDP socket to the port. Returns null if the port is in use. */
async function bindUdp(port: number): Promise<Socket | null> {
  const socket = createSocket("udp4");
  try {
    const listening = once(socket, "listening");
    socket.bind(port, "127.0.0.1");
    await listening;
    return socket;
  } catch {
    socket.close();
    return null;
  }
}
