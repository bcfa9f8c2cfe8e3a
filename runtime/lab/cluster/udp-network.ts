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

/** A slow link drops the packets that would wait longer than this. */
const queueMs = 200;

interface Door {
  readonly socket: Socket;
  readonly port: number;
  /** Sockets that forward to the node on behalf of each other node, by that node's number. */
  readonly ways: Map<number, Socket>;
}

export class UdpNetwork implements BadNetwork {
  readonly name = "UDP proxies";
  readonly hasWeather = true;
  /** Packets that were dropped. */
  dropped = 0;
  carriedBytes = 0;
  readonly #doors: readonly Door[];
  readonly #random: () => number;
  #ports: readonly number[] = [];
  /** The group of each node; empty: all in one. */
  #groups = new Map<number, number>();
  #weather = fair;
  /** When each slow link will have sent its queue. */
  readonly #freeAtMs = new Map<string, number>();
  #closed = false;

  private constructor(doors: readonly Door[], seed: string) {
    this.#doors = doors;
    const rng = createRng(seed);
    this.#random = () => rng.unit();
    doors.forEach(({ socket }, to) => {
      socket.on("message", (packet, { port }) => {
        const from = this.#ports.indexOf(port);
        if (from >= 0) this.#pass(from, to, packet.length, () => this.#towards(from, to, packet));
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

  connect(gossip: readonly string[]): void {
    this.#ports = gossip.map((address) => Number(address.split(":")[1]));
  }

  cut(groups: readonly (readonly number[])[]): void {
    this.#groups = new Map(groups.flatMap((group, i) => group.map((node) => [node, i])));
  }

  weather(weather: Weather): void {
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
    const { loss, delayMs, bytesPerSec = Infinity } = this.#weather;
    const apart = this.#groups.get(from) !== this.#groups.get(to);
    const [link, nowMs] = [`${from} ${to}`, performance.now()];
    const queuedMs = Math.max(0, (this.#freeAtMs.get(link) ?? 0) - nowMs);
    if (apart || queuedMs > queueMs || (loss > 0 && this.#random() < loss)) {
      this.dropped++;
      return;
    }
    this.carriedBytes += bytes;
    const [least, most] = delayMs;
    const sentMs = queuedMs + (1000 * bytes) / bytesPerSec;
    this.#freeAtMs.set(link, nowMs + sentMs);
    if (most + sentMs === 0) send();
    else setTimeout(() => this.#closed || send(), sentMs + least + (most - least) * this.#random());
  }

  #towards(from: number, to: number, packet: Buffer): void {
    const port = this.#ports[to] as number;
    void this.#way(from, to).then((way) => {
      if (!this.#closed) way.send(packet, port, host);
    });
  }

  async #way(from: number, to: number): Promise<Socket> {
    const { ways, socket } = this.#door(to);
    const known = ways.get(from);
    if (known !== undefined) return known;
    const way = createSocket("udp4");
    ways.set(from, way);
    // Replies go back to the sender, from the port by which it knows the node.
    way.on("message", (packet) => {
      this.#pass(to, from, packet.length, () =>
        socket.send(packet, this.#ports[from] as number, host),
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
  const socket = createSocket({ type: "udp4", recvBufferSize: 4 << 20, sendBufferSize: 4 << 20 });
  await bind(socket);
  return socket;
}

function bind(socket: Socket): Promise<void> {
  // The recipient may have been killed.
  socket.on("error", () => {});
  return new Promise((resolve) => socket.bind(0, host, resolve));
}
