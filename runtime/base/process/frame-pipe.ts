/** Sends and receives values as frames (`frame.ts`) over a socket between two of a node's processes. */
import type { OnReadOpts, Socket } from "node:net";
import { FrameDecoder } from "./frame-decoder.ts";
import { FrameEncoder } from "./frame-encoder.ts";

/** As much as Node.js reads at a time. */
const readBytes = 64 * 1024;

export class FramePipe<In> {
  readonly #socket: Socket;
  readonly #encoder = new FrameEncoder();

  /**
   * @param source a socket, or a function that opens one with the option `onread`. That spares each read a new buffer and
   *   a pass through a stream, but Node.js does not offer it for accepted sockets or for pipes to children.
   * @param frame called for each frame in turn, never re-entrantly
   * @param closed called when the other side is gone and all its frames have been delivered
   */
  constructor(
    source: Socket | ((onread: OnReadOpts) => Socket),
    frame: (value: In) => void,
    closed: () => void = () => {},
  ) {
    const frames = new FrameDecoder<In>(frame);
    const socket =
      typeof source === "function"
        ? source(readingInto(frames))
        : source.on("data", (piece: Buffer) => frames.push(piece));
    this.#socket = socket;
    // A close event follows every error. Frames that were still being written are lost.
    socket.on("error", () => {});
    socket.on("close", closed);
  }

  send(value: unknown): void {
    const pieces = this.#encoder.encode(value);
    if (pieces.length > 1) this.#socket.cork();
    for (const piece of pieces) this.#socket.write(piece);
    if (pieces.length > 1) this.#socket.uncork();
  }

  /** Calls back when everything sent so far has left this process. */
  flush(done: () => void): void {
    this.#socket.write("", done);
  }

  /** Bytes still buffered because the other side has not read them. */
  get waiting(): number {
    return this.#socket.writableLength;
  }

  close(): void {
    this.#socket.destroy();
  }
}

function readingInto<In>(frames: FrameDecoder<In>): OnReadOpts {
  const buffer = Buffer.allocUnsafeSlow(readBytes);
  return {
    buffer,
    callback(bytes) {
      frames.push(buffer, bytes);
      return true;
    },
  };
}
