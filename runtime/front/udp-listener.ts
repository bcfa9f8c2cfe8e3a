/** Receives a front end's datagrams from the networks that it admits, and sends the replies. */
import { createSocket, type RemoteInfo, type Socket, type SocketOptions } from "node:dgram";
import { lookup } from "node:dns";
import { once } from "node:events";
import { isIP } from "node:net";
import { hostOf } from "../config/listen-guard.ts";
import { networkFilter } from "../config/networks.ts";
import { formatHostPort } from "../transport/address.ts";
import { bindError, type Listener, portOf } from "./listener.ts";
import { ignore, type TcpListener } from "./tcp-listener.ts";

/** Replies that the system has not taken yet. Further ones are dropped, as the network would drop them. */
const maxQueuedReplies = 4096;
/** How many ports to try when the system chooses one that must be free for both TCP and UDP. */
const maxPortTries = 8;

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
    for (const address of listener.addresses) {
      const host = hostOf(address);
      const socket = createSocket({
        type: host.includes(":") ? "udp6" : "udp4",
        lookup: lookUpNames,
      });
      this.#sockets.add(socket);
      socket.on("error", ignore);
      socket.on("message", (message, from) => {
        // Sending to port 0 would throw.
        if (from.port === 0 || (admits !== null && !admits(from.address))) return;
        this.#receive(message, from, (answer) => {
          if (!this.#sockets.has(socket) || socket.getSendQueueCount() >= maxQueuedReplies) return;
          socket.send(answer, from.port, from.address);
        });
      });
      try {
        const listening = once(socket, "listening");
        socket.bind(portOf(address), host);
        await listening;
      } catch (error) {
        await this.close();
        throw bindError(listener, `${address} (UDP)`, error);
      }
      this.addresses.push(formatHostPort(host, socket.address().port));
    }
    return this;
  }

  async close(): Promise<void> {
    const sockets = [...this.#sockets];
    this.#sockets.clear();
    this.addresses.length = 0;
    await Promise.all(sockets.map((socket) => new Promise<void>((done) => socket.close(done))));
  }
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
