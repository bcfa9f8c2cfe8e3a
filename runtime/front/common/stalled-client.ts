/**
 * Notices a client that has stopped reading a stream. Only Node's socket timeout sees the progress of a write, but it
 * checks only when it expires, and so fires up to twice as late. It is therefore set to a short step, and consecutive
 * expiries are added up.
 */

const steps = 20;
/** A shorter step would often expire late on a busy machine, which looks like progress. */
const minStepMs = 500;

/** A socket or an HTTP/2 stream. */
interface Timed {
  readonly writableLength: number;
  setTimeout(ms: number): unknown;
  on(event: "timeout", listener: () => void): unknown;
  removeAllListeners(event: "timeout"): unknown;
}

/** Replaces the timeout of `out`. @param stalled called when output has waited for `ms` and none of it was read. */
export function watchForStall(out: Timed, ms: number, stalled: () => void): void {
  const stepMs = Math.max(Math.ceil(ms / steps), Math.min(ms, minStepMs));
  let sinceMs = 0;
  let lastMs = -Infinity;
  let lastLength = 0;
  out.removeAllListeners("timeout");
  out.setTimeout(stepMs);
  out.on("timeout", () => {
    const { writableLength } = out;
    // The next write starts the timeout again.
    if (writableLength === 0) return;
    const nowMs = performance.now();
    // Node skips an expiry if a write has advanced.
    const hasRead = nowMs - lastMs > 1.5 * stepMs || writableLength < lastLength;
    if (hasRead) sinceMs = nowMs - stepMs;
    lastMs = nowMs;
    lastLength = writableLength;
    if (nowMs - sinceMs >= ms) stalled();
    else out.setTimeout(stepMs);
  });
}
