/**
 * Limits how much is read per event loop turn, across all TCP connections, so that pings are answered between turns.
 * Reading and decrypting are cheap; processing messages is not. A ping sits behind everything sent before it, so
 * sockets are read well ahead and the messages are queued. If a queue grows too long, its socket is paused, and TCP's
 * flow control holds back the sender.
 */
import { turnBytes } from "../limits.ts";

/** Bytes read from sockets per turn: a few milliseconds of decryption. */
export const turnReadBytes = 512 * 1024;
/** The limit on one connection's queued message bytes, the same as QUIC's window for a lane. */
export const maxWaitingBytes = 4 * 1024 * 1024;

export interface ReadingPipe {
  /** Message bytes that were read but not delivered yet. */
  readonly waitingBytes: number;
  /** Delivers at most `most` bytes of messages. @returns the bytes delivered. */
  handOn(most: number): number;
  pause(): void;
  resume(): void;
}

export class Reading {
  readonly #behind: () => boolean;
  /** Pipes with queued messages, least recently served first. */
  readonly #waiting = new Set<ReadingPipe>();
  readonly #paused = new Set<ReadingPipe>();
  #readLeft = turnReadBytes;
  #turn: NodeJS.Immediate | null = null;

  /** @param behind whether earlier messages are still being processed. */
  constructor(behind: () => boolean) {
    this.#behind = behind;
  }

  /** Records bytes read from a pipe's socket. */
  arrived(pipe: ReadingPipe, bytes: number): void {
    this.#readLeft -= bytes;
    if (pipe.waitingBytes > 0) this.#waiting.add(pipe);
    if (this.#readLeft <= 0 || pipe.waitingBytes >= maxWaitingBytes) {
      this.#paused.add(pipe);
      pipe.pause();
    }
    this.#schedule();
  }

  /** Removes a pipe that has ended. */
  discard(pipe: ReadingPipe): void {
    this.#waiting.delete(pipe);
    this.#paused.delete(pipe);
  }

  close(): void {
    if (this.#turn !== null) clearImmediate(this.#turn);
    this.#waiting.clear();
    this.#paused.clear();
  }

  #schedule(): void {
    this.#turn ??= setImmediate(() => {
      this.#turn = null;
      this.#run();
    });
  }

  #run(): void {
    this.#readLeft = turnReadBytes;
    let left = this.#behind() ? 0 : turnBytes;
    // Round-robin: a served pipe with data left goes behind those not served yet.
    const inTurn = [...this.#waiting];
    for (const pipe of inTurn) {
      if (left <= 0) break;
      left -= pipe.handOn(left);
      this.#waiting.delete(pipe);
      if (pipe.waitingBytes > 0) this.#waiting.add(pipe);
    }
    for (const pipe of this.#paused) {
      if (pipe.waitingBytes > maxWaitingBytes / 2) continue;
      this.#paused.delete(pipe);
      pipe.resume();
    }
    if (this.#waiting.size > 0) this.#schedule();
  }
}
