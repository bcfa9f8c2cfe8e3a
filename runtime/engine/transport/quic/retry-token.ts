/**
 * Retry tokens, with which a new client proves under load that it can receive at its address (RFC 9000, section 8.1.2).
 * A token holds the time, the client's original connection id, and a MAC over both and its address. No state is kept
 * for the client until it returns with a token.
 */
import { Buffer } from "node:buffer";
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";

const validMs = 10_000;
const macBytes = 16;
const timeBytes = 8;

export class RetryTokens {
  readonly #secret = randomBytes(32);

  make(source: string, firstId: Uint8Array, nowMs: number): Uint8Array {
    const head = Buffer.alloc(timeBytes + firstId.length);
    head.writeDoubleBE(nowMs, 0);
    head.set(firstId, timeBytes);
    return Buffer.concat([this.#mac(source, head), head]);
  }

  /** Returns the original connection id, or null if the token is not ours, is for another source, or has expired. */
  check(source: string, token: Uint8Array, nowMs: number): Uint8Array | null {
    if (token.length <= macBytes + timeBytes) return null;
    const head = Buffer.from(token.subarray(macBytes));
    if (!timingSafeEqual(this.#mac(source, head), token.subarray(0, macBytes))) return null;
    const ageMs = nowMs - head.readDoubleBE(0);
    return ageMs >= 0 && ageMs <= validMs ? Uint8Array.from(head.subarray(timeBytes)) : null;
  }

  #mac(source: string, head: Uint8Array): Uint8Array {
    return createHmac("sha256", this.#secret)
      .update(`${source}\n`)
      .update(head)
      .digest()
      .subarray(0, macBytes);
  }
}
