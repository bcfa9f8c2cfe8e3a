/**
 * Enforces the limits on API tokens' writes. They count the bytes of versions, which is what a write costs every other node. They
 * are kept here because only the writer knows those bytes, and all front ends and API workers share it.
 */
import { OpError } from "../../../../core/crdt/op-values.ts";
import type { WriteLimit } from "../../rights/authenticator.ts";
import { limitCodes } from "../../service/sql-failure.ts";

/** A token that has been idle may write in one burst what its rate allows in this time. */
const burstMs = 1000;

export class WriteLimits {
  /** By token: when its rate will have paid for all that it has written. */
  readonly #paidMs = new Map<string, number>();

  /** Call before a transaction runs, so that a refusal costs nothing. @throws OpError */
  admit(nowMs: number, { token, bytesPerSec }: WriteLimit): void {
    const waitMs = (this.#paidMs.get(`${bytesPerSec} ${token}`) ?? 0) - burstMs - nowMs;
    if (waitMs <= 0) return;
    const message = `token ${token} has exceeded its write_rate of ${bytesPerSec} bytes per second`;
    throw new OpError(limitCodes.rate, message, `try again in ${Math.ceil(waitMs / 1000)} s`);
  }

  /** Call before a version is committed. One that exceeds the rate passes, and delays the next. @throws OpError */
  charge(nowMs: number, { token, maxBytes, bytesPerSec }: WriteLimit, bytes: number): void {
    if (bytes > maxBytes) {
      const message = `the transaction writes ${bytes} bytes, but the max_write of token ${token} is ${maxBytes}`;
      throw new OpError(limitCodes.size, message, "split the transaction, or raise the limit");
    }
    // A new rate starts afresh.
    const key = `${bytesPerSec} ${token}`;
    this.#paidMs.set(
      key,
      Math.max(nowMs, this.#paidMs.get(key) ?? 0) + (1000 * bytes) / bytesPerSec,
    );
  }
}
