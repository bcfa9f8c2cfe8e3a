/**
 * Message data that was read from a socket but not delivered yet. Datagrams and control frames share the socket and are delivered
 * at once. Messages take longer to process, so only a limited amount is delivered per event loop turn.
 */
interface Part {
  readonly lane: number;
  readonly bytes: Uint8Array;
}

export class Backlog {
  #parts: (Part | null)[] = [];
  #head = 0;
  bytes = 0;

  /** @param bytes are kept, not copied. */
  push(lane: number, bytes: Uint8Array): void {
    this.#parts.push({ lane, bytes });
    this.bytes += bytes.length;
  }

  /** Delivers at most `most` bytes, in arrival order. @returns the bytes delivered. */
  take(most: number, data: (lane: number, bytes: Uint8Array) => void): number {
    let left = most;
    while (left > 0 && this.bytes > 0) {
      const { lane, bytes } = this.#parts[this.#head] as Part;
      const whole = bytes.length <= left;
      if (whole) this.#next();
      else this.#parts[this.#head] = { lane, bytes: bytes.subarray(left) };
      const part = whole ? bytes : bytes.subarray(0, left);
      this.bytes -= part.length;
      left -= part.length;
      data(lane, part);
    }
    return most - left;
  }

  clear(): void {
    this.#parts = [];
    this.#head = 0;
    this.bytes = 0;
  }

  #next(): void {
    // Release the part now: the array is compacted only after a thousand parts, which could hold tens of megabytes.
    this.#parts[this.#head++] = null;
    if (this.#head === this.#parts.length) {
      this.#parts.length = 0;
      this.#head = 0;
    } else if (this.#head > 1024 && this.#head * 2 > this.#parts.length) {
      this.#parts.splice(0, this.#head);
      this.#head = 0;
    }
  }
}
