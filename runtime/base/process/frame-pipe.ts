/** Frames (`frame.ts`) over a connected socket, in both directions. */
import type { Socket } from "node:net";
import { encodeFrame, FrameDecoder } from "./frame.ts";

export class FramePipe<In> {
  readonly #socket: Socket;

  /**
   * @param frame called for each frame in turn, never re-entrantly
   * @param closed called when the other side is gone and all its frames have been delivered
   */
  constructor(socket: Socket, frame: (value: In) => void, closed: () => void = () => {}) {
    this.#socket = socket;
    const frames = new FrameDecoder<In>(frame);
    socket.on("data", (piece: Buffer) => frames.push(piece));
    // A close event follows every error. Frames that were still being written are lost.
    socket.on("error", () => {});
    socket.on("close", closed);
  }

  send(value: unknown): void {
    for (const piece of encodeFrame(value)) this.#socket.write(piece);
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
