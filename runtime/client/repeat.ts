/** Retries a request when its node is unreachable or overloaded, on the same node or the next. */
import { backoffMs } from "../../core/base/backoff.ts";
import type { Connection } from "./connection.ts";
import { PatinaError } from "./patina-error.ts";

const firstDelayMs = 50;
const longestDelayMs = 2000;

/** Exponential backoff, with jitter so that clients do not all retry at once. @param tries counted from 0 */
export function delayMs(tries: number): number {
  return backoffMs(firstDelayMs, longestDelayMs, tries) * (0.5 + Math.random());
}

/** Sleeps. Resolves early, without throwing, if the signal is aborted. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) {
      resolve();
      return;
    }
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal?.addEventListener("abort", end);
  });
}

export interface Repeated<T> {
  readonly retries: number;
  readonly signal?: AbortSignal | undefined;
  readonly attempt: (node: URL) => Promise<T>;
}

/** Runs a request with retries. Only for requests that are safe to repeat; see `send-once.ts` for the others. */
export async function repeat<T>(
  connection: Connection,
  { retries, signal, attempt }: Repeated<T>,
): Promise<T> {
  const { count } = connection;
  for (let tries = 1; ; tries++) {
    const { node } = connection;
    try {
      return await attempt(node);
    } catch (error) {
      if (!isTransient(error)) throw error;
      connection.leave(node);
      if (tries >= count * (retries + 1) || connection.closed) throw error;
      if (tries % count === 0) await pause(delayMs(tries / count - 1), signal);
      signal?.throwIfAborted();
    }
  }
}

export function isTransient(error: unknown): error is PatinaError {
  return error instanceof PatinaError && (error.code === "unreachable" || error.status === 503);
}

/**
 * Whether to reconnect a stream that ended with this error.
 * @param left attempts left; null for no limit, because the stream has worked before.
 */
export function shouldReconnect(error: PatinaError, left: number | null): boolean {
  const { status } = error;
  if (left !== null) return isTransient(error) && left > 1;
  return isTransient(error) || (status >= 500 && status !== 501);
}

/**
 * Picks the node for a stream's next attempt. A dropped stream gets one retry on the same node; an unavailable node is
 * skipped at once.
 * @param failures consecutive failures so far.
 * @returns the delay in ms.
 */
export function failOverAndBackOff(
  connection: Connection,
  node: URL,
  why: PatinaError,
  failures: number,
): number {
  const isAway =
    why.status >= 502 || (why.code === "unreachable" && (why.status > 0 || !why.mayHaveRun));
  if (failures > 0 || isAway || why.code === "shutting_down") connection.leave(node);
  const round = Math.floor(failures / connection.count);
  return round > 0 || connection.count === 1 ? delayMs(round) : 0;
}
