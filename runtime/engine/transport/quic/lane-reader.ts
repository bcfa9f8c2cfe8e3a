/**
 * Reads a QUIC connection's datagrams and lanes (byte streams). Datagrams and the control lane are read first and in full, because
 * membership traffic travels there and its replies must not be late. Message lanes are read only up to the carrier's budget per
 * event loop turn. The rest stays in quiche, whose flow control holds back the sender.
 */
import { controlLane, laneCount } from "../pipe.ts";
import type { UnaccountedBytes } from "./unaccounted-bytes.ts";
import type { QuicheConnection } from "./quic-config.ts";
import { nextDatagram, readPart, streamReadBuffer } from "./streams.ts";

export interface LaneSink {
  /** Whether reading should stop. */
  readonly ended: boolean;
  /** Called with data from a lane. `bytes` is valid only during the call. */
  data(lane: number, bytes: Uint8Array): void;
  /** Called with a datagram. The callee may keep `bytes`. */
  datagram(bytes: Uint8Array): void;
  /** The peer violated the protocol. Nothing is read after this. */
  broke(why: string): void;
}

/** The number of lanes that carry messages: all but the control lane. */
const messageLanes = laneCount - 1;

export class LaneReader {
  readonly #streams: readonly number[];
  readonly #unaccounted: UnaccountedBytes;
  readonly #sink: LaneSink;
  /** The message lane to read first next time. */
  #first = 0;

  /** @param streams the peer's stream ids, by lane. */
  constructor(streams: readonly number[], meaning: UnaccountedBytes, sink: LaneSink) {
    this.#streams = streams;
    this.#unaccounted = meaning;
    this.#sink = sink;
  }

  /** Reads the control lane and all datagrams. @returns whether anything was read. */
  atOnce(connection: QuicheConnection): boolean {
    // The control lane comes first, because it decides how the rest is handled.
    let read = this.#readLane(connection, controlLane, Number.POSITIVE_INFINITY) > 0;
    while (!this.#sink.ended) {
      const bytes = nextDatagram(connection);
      if (bytes === null) break;
      read = true;
      this.#unaccounted.read(bytes.length);
      if (bytes.length > 0) this.#sink.datagram(bytes);
    }
    return read;
  }

  /** Reads the message lanes. @returns the bytes read. If that equals `most`, there may be more. */
  messages(connection: QuicheConnection, most: number): number {
    if (most <= 0 || !connection.isReadable()) return 0;
    let sum = 0;
    const first = this.#first;
    for (let i = 0; i < messageLanes && !this.#sink.ended; i++) {
      const at = (first + i) % messageLanes;
      const bytes = this.#readLane(connection, controlLane + 1 + at, most - sum);
      if (bytes === 0) continue;
      sum += bytes;
      // The next message is likely to come on the same lane, but one that uses up the budget must not starve the others.
      this.#first = sum < most ? at : (at + 1) % messageLanes;
      if (sum >= most || !connection.isReadable()) break;
    }
    return sum;
  }

  /** Reads at most `most` bytes from one lane. @returns the bytes read. */
  #readLane(connection: QuicheConnection, lane: number, most: number): number {
    const stream = this.#streams[lane] as number;
    let sum = 0;
    while (sum < most && !this.#sink.ended && connection.streamReadable(stream)) {
      const part = readPart(connection, stream, most - sum);
      if (part === null) break;
      if (part === "broken") {
        this.#sink.broke("the peer reset a stream");
        break;
      }
      const [bytes, end] = part;
      sum += bytes;
      this.#unaccounted.read(bytes);
      if (bytes > 0) this.#sink.data(lane, streamReadBuffer.subarray(0, bytes));
      if (end && !this.#sink.ended) this.#sink.broke("the peer closed a stream");
    }
    return sum;
  }
}
