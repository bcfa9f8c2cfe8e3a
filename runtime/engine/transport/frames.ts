/**
 * Frames the messages on a lane (one of a connection's byte streams): a four-byte big-endian length, then that many bytes. An
 * empty frame carries no message. The side that opens a lane sends one so that the other side can write on it.
 */
import { Buffer } from "node:buffer";

export const frameHeaderBytes = 4;

/**
 * Frames up to this length are allocated at once. Longer ones grow as bytes arrive, so a length alone costs nothing.
 */
const eagerBytes = 64 * 1024;

/** A longer frame grows first to this size, then to its full length, so no more than this is ever copied. */
const generousBytes = 4 * 1024 * 1024;

/** Cuts a lane's bytes into frames. */
export class FrameReader {
  readonly #maxBytes: number;
  readonly #header = Buffer.alloc(frameHeaderBytes);
  #headerBytes = 0;
  #length = 0;
  #body: Uint8Array | null = null;
  #bodyBytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get isWithinFrame(): boolean {
    return this.#body !== null || this.#headerBytes > 0;
  }

  /**
   * Calls `frame` with each frame that `bytes` complete. The callee owns the frame.
   * @returns false if a frame is too long; the lane is then unusable.
   */
  push(bytes: Uint8Array, frame: (bytes: Uint8Array) => void): boolean {
    let at = 0;
    while (at < bytes.length) {
      if (this.#body === null) {
        this.#header[this.#headerBytes++] = bytes[at++] as number;
        if (this.#headerBytes < frameHeaderBytes) continue;
        this.#headerBytes = 0;
        this.#length = this.#header.readUInt32BE(0);
        if (this.#length > this.#maxBytes) return false;
        if (this.#length === 0) continue;
        this.#body = new Uint8Array(Math.min(this.#length, eagerBytes));
        this.#bodyBytes = 0;
        continue;
      }
      const taken = Math.min(this.#length - this.#bodyBytes, bytes.length - at);
      this.#append(this.#body, bytes.subarray(at, at + taken));
      at += taken;
      if (this.#bodyBytes === this.#length) {
        const whole = this.#body;
        this.#body = null;
        frame(whole);
      }
    }
    return true;
  }

  #append(body: Uint8Array, bytes: Uint8Array): void {
    const needed = this.#bodyBytes + bytes.length;
    let target = body;
    if (needed > target.length) {
      const room = needed > generousBytes ? this.#length : generousBytes;
      target = new Uint8Array(Math.min(this.#length, room));
      target.set(body.subarray(0, this.#bodyBytes));
      this.#body = target;
    }
    target.set(bytes, this.#bodyBytes);
    this.#bodyBytes = needed;
  }
}

/** Messages that wait for one lane, handed out as a stream of frames. */
export class FrameQueue {
  #messages: Uint8Array[] = [];
  #head = 0;
  /** Bytes of the first message's frame written so far, including the header. */
  #offset = 0;
  /** How many messages at the end of the queue are bulk (low priority). The count may include some that were already sent. */
  #bulk = 0;
  /** Queued bytes, including headers. */
  bytes = 0;
  /** Frames whose last byte was handed out, since `restart`. */
  written = 0;

  get empty(): boolean {
    return this.#head === this.#messages.length;
  }

  /** Whether a frame is partly written. */
  get begun(): boolean {
    return this.#offset > 0;
  }

  /** The bytes left of the partly written frame. */
  get begunBytes(): number {
    if (this.#offset === 0) return 0;
    return (this.#messages[this.#head] as Uint8Array).length + frameHeaderBytes - this.#offset;
  }

  /** Queues a message. Unless it is bulk, it overtakes the bulk messages of which no byte has been sent yet. */
  push(message: Uint8Array, isBulk = false): void {
    const { length } = this.#messages;
    this.#bulk = Math.min(this.#bulk, length - this.#head - Number(this.begun)) + Number(isBulk);
    if (isBulk || this.#bulk === 0) this.#messages.push(message);
    else this.#messages.splice(length - this.#bulk, 0, message);
    this.bytes += message.length + frameHeaderBytes;
  }

  /** Copies the next bytes of the stream into `target`; returns how many. */
  fill(target: Buffer): number {
    let at = 0;
    while (at < target.length && this.#head < this.#messages.length) {
      const message = this.#messages[this.#head] as Uint8Array;
      if (this.#offset === 0) {
        // Never split the four-byte header.
        if (target.length - at < frameHeaderBytes) break;
        at = target.writeUInt32BE(message.length, at);
        this.#offset = frameHeaderBytes;
      }
      const from = this.#offset - frameHeaderBytes;
      const taken = Math.min(message.length - from, target.length - at);
      target.set(
        from === 0 && taken === message.length ? message : message.subarray(from, from + taken),
        at,
      );
      at += taken;
      this.#offset += taken;
      if (this.#offset === message.length + frameHeaderBytes) this.#next();
    }
    this.bytes -= at;
    return at;
  }

  /** Resets for a new connection: drops a partly written frame and keeps the rest. @returns whether it dropped one. */
  restart(): boolean {
    const begun = this.#offset > 0;
    if (begun) {
      const message = this.#messages[this.#head] as Uint8Array;
      this.bytes -= message.length + frameHeaderBytes - this.#offset;
      this.#next();
    }
    this.written = 0;
    return begun;
  }

  /** Removes and returns the queued messages. A partly written one is dropped. */
  drain(): readonly Uint8Array[] {
    this.restart();
    const drained = this.#messages.slice(this.#head);
    this.clear();
    return drained;
  }

  /** @returns whether anything was dropped. */
  clear(): boolean {
    const some = !this.empty;
    this.#messages = [];
    this.#head = 0;
    this.#offset = 0;
    this.bytes = 0;
    return some;
  }

  #next(): void {
    this.#messages[this.#head] = nothing;
    this.#head++;
    this.#offset = 0;
    this.written++;
    if (this.#head === this.#messages.length) {
      this.#messages.length = 0;
      this.#head = 0;
    } else if (this.#head > 1024 && this.#head * 2 > this.#messages.length) {
      this.#messages.splice(0, this.#head);
      this.#head = 0;
    }
  }
}

const nothing = new Uint8Array(0);
