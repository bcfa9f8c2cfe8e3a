/** Carries the messages of a user's protocol between real nodes, over Patina's transport. */
import { crc32 } from "node:zlib";
import type { Address } from "../../../core/base/ids.ts";
import { decodeUtf8 } from "../../../core/base/utf8.ts";
import { createTransport } from "../../engine/transport/create-transport.ts";
import { promisedDatagramBytes } from "../../engine/transport/limits.ts";
import type { Transport, TransportTls } from "../../engine/transport/transport.ts";
import type { Message } from "./reports.ts";

export interface NetworkOptions {
  readonly n: number;
  /** The addresses of all nodes, by number. */
  readonly peers: readonly Address[];
  readonly listen?: string | undefined;
  readonly tls: TransportTls | null;
  readonly seed: string;
}

interface NetworkEvents {
  message(from: number, message: Message): void;
  unreachable(to: number): void;
  warn(text: string): void;
}

/** With this much queued for a peer, an unreliable message that is too large for a datagram is dropped. */
const maxQueuedBytes = 1024 * 1024;

export class PeerNetwork {
  readonly #transport: Transport;
  readonly #options: NetworkOptions;

  private constructor(transport: Transport, options: NetworkOptions) {
    this.#transport = transport;
    this.#options = options;
  }

  static async open(options: NetworkOptions, events: NetworkEvents): Promise<PeerNetwork> {
    const { n, peers, tls, seed } = options;
    const advertise = peers[n] as Address;
    const transport = await createTransport({
      listen: options.listen ?? advertise,
      advertise,
      // Nodes with different lists would disagree on each other's numbers, and so on majorities.
      clusterId: crc32(JSON.stringify([peers, seed])),
      tls,
      kind: "auto",
      events: {
        message({ address }, channel, bytes) {
          if (channel === "host") return;
          const [from, message] = [peers.indexOf(address), decode(bytes)];
          if (from < 0 || message === null)
            events.warn(`dropped an invalid message from ${address}`);
          else events.message(from, message);
        },
        unreachable(to, channel) {
          if (channel === "sync" && peers.includes(to)) events.unreachable(peers.indexOf(to));
        },
        refused(to, why, cause) {
          if (cause.startsWith("refused"))
            events.warn(
              `no connection to ${to}: ${why}; all nodes need the same --peers, --seed and authority`,
            );
        },
        rejected() {},
        rtt() {},
        datagramBytes() {},
      },
    });
    return new PeerNetwork(transport, options);
  }

  /** Dials all peers. Otherwise they would go on sending to the previous process until its connections time out. */
  greet(): void {
    const { n, peers } = this.#options;
    for (const peer of peers.toSpliced(n, 1))
      this.#transport.send(peer, "host", false, Uint8Array.of(0));
  }

  send(to: number, message: Message): void {
    const [transport, address] = [this.#transport, this.#options.peers[to] as Address];
    const bytes = encode(message);
    if (message.reliable) transport.send(address, "sync", true, bytes);
    else if (bytes.length < promisedDatagramBytes) transport.send(address, "gossip", false, bytes);
    // The simulator's datagrams have any size. A real one that is too large takes a stream.
    else if (transport.queuedBytes(address) < maxQueuedBytes)
      transport.send(address, "gossip", true, bytes);
  }

  close(): Promise<void> {
    return this.#transport.close(200);
  }
}

/** Two lines of JSON, padded if the protocol has stated a larger size. */
function encode({ id, reliable, size, envelope, json }: Message): Uint8Array {
  const text = `${JSON.stringify([id, reliable, size, envelope])}\n${json}`;
  return Buffer.from(text + " ".repeat(Math.max(0, size - Buffer.byteLength(text))));
}

function decode(bytes: Uint8Array): Message | null {
  try {
    const [head = "", json = ""] = (decodeUtf8(bytes, 0) ?? "").trimEnd().split("\n", 2);
    const [id, reliable, size, envelope] = JSON.parse(head);
    const { kind } = JSON.parse(json);
    if (typeof kind !== "string") return null;
    return { id, kind, reliable, size, envelope: envelope ?? undefined, json };
  } catch {
    return null;
  }
}
