/** Receives a front end's datagrams from the networks that it admits, and sends the replies. */
import { createSocket, type RemoteInfo, type Socket, type SocketOptions } from "node:dgram";
import { lookup } from "node:dns";
import { once } from "node:events";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { hostOf } from "../../engine/config/listen-guard.ts";
import { networkFilter } from "../../engine/config/networks.ts";
import { formatHostPort, isUnspecified } from "../../engine/transport/address.ts";
import { bindError, type Listener, portOf } from "./listener.ts";
import { ignore, type TcpListener } from "./tcp-listener.ts";

/** Replies that the system has not taken yet. Further ones are dropped, as the network would drop them. */
const maxQueuedReplies = 4096;
/** How many ports to try when the system chooses one that must be free for both TCP and UDP. */
const maxPortTries = 8;
/** The shortest time between two looks at the machine's addresses. */
const rescanMs = 1000;
/** Lets a wildcard socket share its port. On Linux, `reuseAddr` would share it with other users too. */
const sharedPort = process.platform === "linux" ? { reusePort: true } : { reuseAddr: true };

/** Node.js looks up the target of every datagram, and defers the sending even for an IP address. That is costly. */
const lookUpNames: NonNullable<SocketOptions["lookup"]> = (host, options, found) => {
  const family = isIP(host);
  if (family === 0) lookup(host, options, found);
  else found(null, host, family);
};

/** @param reply may be called later, even after `close`. */
export type Receive = (
  message: Buffer,
  from: RemoteInfo,
  reply: (answer: Uint8Array) => void,
) => void;

type Serve = (socket: Socket, message: Buffer, from: RemoteInfo) => void;

export class UdpListener {
  /** "host:port", with the ports that were bound. */
  readonly addresses: string[] = [];
  readonly #receive: Receive;
  readonly #sockets = new Set<Socket>();

  constructor(receive: Receive) {
    this.#receive = receive;
  }

  /** Binds all of the listener's addresses, or none. @throws ListenError */
  async listen(listener: Listener): Promise<this> {
    const { access } = listener;
    const admits = access.by === "networks" ? networkFilter(access.networks) : null;
    const serve: Serve = (socket, message, from) => {
      // Sending to port 0 would throw.
      if (from.port === 0 || (admits !== null && !admits(from.address))) return;
      this.#receive(message, from, (answer) => {
        if (!this.#sockets.has(socket) || socket.getSendQueueCount() >= maxQueuedReplies) return;
        socket.send(answer, from.port, from.address);
      });
    };
    for (const address of listener.addresses) {
      const [host, port] = [hostOf(address), portOf(address)];
      try {
        const socket = await (isUnspecified(host)
          ? this.#bindAll(host, port, serve)
          : this.#bind(host, port, serve));
        this.addresses.push(formatHostPort(host, socket.address().port));
      } catch (error) {
        await this.close();
        throw bindError(listener, `${address} (UDP)`, error);
      }
    }
    return this;
  }

  async #bind(host: string, port: number, serve: Serve, options = {}): Promise<Socket> {
    const type = host.includes(":") ? "udp6" : "udp4";
    const socket = createSocket({ type, lookup: lookUpNames, ...options });
    this.#sockets.add(socket);
    socket.on("error", ignore).on("message", (message, from) => serve(socket, message, from));
    try {
      const listening = once(socket, "listening");
      socket.bind(port, host);
      await listening;
      return socket;
    } catch (error) {
      this.#drop(socket);
      throw error;
    }
  }

  /**
   * A reply must come from the address that was asked (RFC 2181, 4.1), and Node.js does not tell a wildcard socket which
   * that was. So each address gets a socket of its own, and a datagram at the wildcard is the sign of a new address.
   */
  async #bindAll(wildcard: string, port: number, serve: Serve): Promise<Socket> {
    const bound = new Map<string, Socket>();
    const bindNew = async (main: Socket): Promise<Socket[]> => {
      const hosts = addressesUnder(wildcard);
      for (const [host, socket] of bound)
        if (!hosts.has(host) && bound.delete(host)) this.#drop(socket);
      const added: Socket[] = [];
      for (const host of hosts.difference(bound)) {
        if (!this.#sockets.has(main)) break;
        // An address that cannot be bound yet is left to the wildcard.
        const socket = await this.#bind(host, main.address().port, serve, sharedPort).catch(
          () => null,
        );
        if (socket === null) continue;
        bound.set(host, socket);
        added.push(socket);
      }
      return added;
    };
    let scannedAtMs = -Infinity;
    const serveOthers: Serve = (main, message, from) => {
      if (performance.now() - scannedAtMs < rescanMs) return serve(main, message, from);
      scannedAtMs = performance.now();
      void bindNew(main).then(([added = main]) => serve(added, message, from));
    };
    const main = await this.#bind(wildcard, port, serveOthers, sharedPort);
    await bindNew(main);
    return main;
  }

  #drop(socket: Socket): void {
    if (this.#sockets.delete(socket)) socket.close();
  }

  async close(): Promise<void> {
    const sockets = [...this.#sockets];
    this.#sockets.clear();
    this.addresses.length = 0;
    await Promise.all(sockets.map((socket) => new Promise<void>((done) => socket.close(done))));
  }
}

/** The machine's addresses that a socket on `0.0.0.0` or `::` receives for. */
function addressesUnder(wildcard: string): Set<string> {
  const hosts = new Set<string>();
  const isIpv6 = wildcard.includes(":");
  try {
    for (const [name, all = []] of Object.entries(networkInterfaces())) {
      for (const { family, address, scopeid } of all) {
        if (family === "IPv4") hosts.add(isIpv6 ? `::ffff:${address}` : address);
        else if (isIpv6) hosts.add(scopeid === 0 ? address : `${address}%${name}`);
      }
    }
  } catch {
    // A sandbox may hide the interfaces.
  }
  return hosts;
}

/** Binds TCP and UDP to the same ports, also where the system chooses them. @throws ListenError */
export async function listenOnBoth(
  listener: Listener,
  tcp: TcpListener,
  udp: UdpListener,
): Promise<void> {
  const isChosen = listener.addresses.some((address) => portOf(address) === 0);
  for (let tries = 1; ; tries++) {
    await tcp.listen(listener);
    try {
      await udp.listen({ ...listener, addresses: tcp.addresses });
      return;
    } catch (error) {
      tcp.destroy();
      tcp.addresses.length = 0;
      if (!isChosen || tries === maxPortTries) throw error;
    }
  }
}
