/**
 * A child's end of the pipe to its parent. The child exits as soon as the parent is gone, because nobody could receive
 * its results.
 */
import { Socket } from "node:net";
import { encodeFrame, FrameDecoder } from "./frame.ts";

/** The file descriptor that `Child` connects the pipe to. */
export const parentDescriptor = 3;

export class ParentPipe<In> {
  readonly #socket = new Socket({ fd: parentDescriptor, readable: true, writable: true });

  /** @param take called for each frame in turn, never re-entrantly */
  constructor(take: (value: In) => void) {
    const frames = new FrameDecoder<In>(take);
    this.#socket.on("data", (piece: Buffer) => frames.push(piece));
    const gone = (): never => process.exit(0);
    this.#socket.on("end", gone);
    this.#socket.on("error", gone);
  }

  send(value: unknown): void {
    for (const piece of encodeFrame(value)) this.#socket.write(piece);
  }

  /** Calls back when all that was sent has left this process. */
  flush(done: () => void): void {
    this.#socket.write("", done);
  }

  /** Bytes still buffered because the parent has not read them. */
  get waiting(): number {
    return this.#socket.writableLength;
  }
}
