/**
 * A UDP proxy in front of each node, which its peers connect to instead. It drops and delays
 * packets by sender and receiver. A node sends from the port on which it listens, so a packet's
 * source identifies its sender. TCP is not forwarded. Works wherever loopback does.
 */
import { createSocket, type Socket } from "node:dgram";
import type { NodePlace } from "./cluster-files.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { type BadNetwork, fair, type Weather } from "./bad-network.ts";

const host = "127.0.0.1";
const socketOptions = { type: "udp4", recvBufferSize: 4 << 20, sendBufferSize: 4 << 20 } as const;

/** A slow link drops the packets that would wait longer than this. */
const queueMs = 200;

type WeatherByLink = (from: number, to: number) => Weather;

/** The proxy in front of one node. Peers send to its `port`. */
interface Door {
  readonly socket: Socket;
  readonly port: number;
  /** Sockets that forward to the node on behalf of each other node, by the port that it sends from. */
  readonly ways: Map<number, Socket>;
}

export class UdpNetwork implements BadNetwork {
  readonly name = "UDP proxies";
  readonly hasWeather = true;
  dropped = 0;
  carriedBytes = 0;
  carriedPackets = 0;
  /** Longer packets are dropped. */
  maxPacketBytes = Infinity;
  readonly #doors: readonly Door[];
  readonly #random: () => number;
  #ports: readonly number[] = [];
  /** The node that sends from each port. */
  #senders = new Map<number, number>();
  /** The group of each node; empty: all in one. */
  #groups = new Map<number, number>();
  #weather: Weather | WeatherByLink = fair;
  /** When each slow link will have sent its queue. */
  readonly #freeAtMs = new Map<string, number>();
  /** The packets on each link with a fixed delay. Timers of different lengths may fire out of order. */
  readonly #inFlight = new Map<string, (() => void)[]>();
  #closed = false;

  private constructor(doors: readonly Door[], seed: string) {
    this.#doors = doors;
    const rng = createRng(seed);
    this.#random = () => rng.unit();
    doors.forEach(({ socket }, to) => {
      socket.on("message", (packet, { port }) => {
        const from = this.#senders.get(port);
        if (from !== undefined)
          this.#pass(from, to, packet.length, () => this.#towards(port, to, packet));
      });
    });
  }

  static async open(nodes: number, seed: string): Promise<UdpNetwork> {
    const doors = await Promise.all(
      Array.from({ length: nodes }, async (): Promise<Door> => {
        const socket = await bound();
        return { socket, port: socket.address().port, ways: new Map() };
      }),
    );
    return new UdpNetwork(doors, seed);
  }

  place(node: number): NodePlace {
    return { gossip: host, api: host, external: `${host}:${this.#door(node).port}` };
  }

  under(): readonly string[] {
    return [];
  }

  /** @param dialling a second address of each node, for a program that dials from another port */
  connect(gossip: readonly string[], dialling: readonly string[] = []): void {
    this.#ports = [...gossip, ...dialling].map((address) => Number(address.split(":")[1]));
    this.#senders = new Map(this.#ports.map((port, i) => [port, i % gossip.length]));
  }

  cut(groups: readonly (readonly number[])[]): void {
    this.#groups = new Map(groups.flatMap((group, i) => group.map((node) => [node, i])));
  }

  weather(weather: Weather | WeatherByLink): void {
    this.#weather = weather;
  }

  heal(): void {
    this.#groups.clear();
    this.#weather = fair;
  }

  async close(): Promise<void> {
    this.#closed = true;
    const sockets = this.#doors.flatMap(({ socket, ways }) => [socket, ...ways.values()]);
    await Promise.all(
      sockets.map((socket) => new Promise<void>((resolve) => socket.close(() => resolve()))),
    );
  }

  /** Drops, forwards or delays each packet independently. */
  #pass(from: number, to: number, bytes: number, send: () => void): void {
    const weather = typeof this.#weather === "function" ? this.#weather(from, to) : this.#weather;
    const { loss, delayMs, bytesPerSec = Infinity } = weather;
    const apart = this.#groups.get(from) !== this.#groups.get(to);
    const [link, nowMs] = [`${from} ${to}`, performance.now()];
    const queuedMs = Math.max(0, (this.#freeAtMs.get(link) ?? 0) - nowMs);
    if (
      apart ||
      bytes > this.maxPacketBytes ||
      queuedMs > queueMs ||
      (loss > 0 && this.#random() < loss)
    ) {
      this.dropped++;
      return;
    }
    this.carriedBytes += bytes;
    this.carriedPackets++;
    const [least, most] = delayMs;
    const sentMs = queuedMs + (1000 * bytes) / bytesPerSec;
    this.#freeAtMs.set(link, nowMs + sentMs);
    const inFlight = least === most ? (this.#inFlight.get(link) ?? []) : [];
    this.#inFlight.set(link, inFlight);
    inFlight.push(send);
    const arrive = (): unknown => this.#closed || inFlight.shift()?.();
    // A timer takes at least a millisecond.
    if (most + sentMs < 0.5) arrive();
    else setTimeout(arrive, sentMs + least + (most - least) * this.#random());
  }

  #towards(fromPort: number, to: number, packet: Buffer): void {
    const port = this.#ports[to] as number;
    void this.#way(fromPort, to).then((way) => {
      if (!this.#closed) way.send(packet, port, host);
    });
  }

  async #way(fromPort: number, to: number): Promise<Socket> {
    const { ways, socket } = this.#door(to);
    const known = ways.get(fromPort);
    if (known !== undefined) return known;
    const way = createSocket(socketOptions);
    ways.set(fromPort, way);
    // Replies go back to the sender, from the port by which it knows the node.
    way.on("message", (packet) => {
      this.#pass(to, this.#senders.get(fromPort) as number, packet.length, () =>
        socket.send(packet, fromPort, host),
      );
    });
    await bind(way);
    return way;
  }

  #door(node: number): Door {
    const door = this.#doors[node];
    if (door === undefined) throw new Error(`no such node: ${node}`);
    return door;
  }
}

async function bound(): Promise<Socket> {
  const socket = createSocket(socketOptions);
  await bind(socket);
  return socket;
}

function bind(socket: Socket): Promise<void> {
  // The recipient may have been killed.
  socket.on("error", () => {});
  return new Promise((resolve) => socket.bind(0, host, resolve));
}
