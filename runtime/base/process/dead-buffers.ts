/**
 * Bounds the memory of a thread's dead (unreachable) buffers. V8 lets up to 64 MiB of them pile up before it collects garbage, has
 * no option for that, and glibc seldom returns their memory. Two such threads fill a node with a small `limits.memory`.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Memory is looked at each time this much data has been handled. */
const stepBytes = 128 * 1024;

let limitBytes = Infinity;
let handledBytes = 0;
/** The least memory in buffers since the last minor and the last full collection. Growth above it is taken to be garbage. */
const least = { minor: Infinity, major: Infinity };
let gc: ((options?: { type: "minor" }) => void) | undefined;

/** Sets the limit of this thread. There is none by default. */
export function limitDeadBuffers(bytes: number): void {
  limitBytes = bytes;
}

/** Call for data that leaves buffers behind. It may collect garbage, also within a long synchronous merge. */
export function noteBuffers(bytes: number): void {
  handledBytes += bytes;
  if (handledBytes < stepBytes || limitBytes === Infinity) return;
  handledBytes = 0;
  const now = getHeapStatistics().external_memory;
  least.minor = Math.min(least.minor, now);
  least.major = Math.min(least.major, now);
  if (now - least.minor < limitBytes / 2) return;
  gc ??= exposeGc();
  if (least.minor - least.major < limitBytes / 2) gc?.({ type: "minor" });
  else {
    gc?.();
    least.major = now;
  }
  least.minor = now;
}

/** Gets V8's `gc`, which unlike the inspector can collect in mid-task. The flag is reset, since V8's cached code depends on it. */
function exposeGc(): typeof gc {
  setFlagsFromString("--expose-gc");
  const exposed = runInNewContext("globalThis.gc") as typeof gc;
  setFlagsFromString("--no-expose-gc");
  return exposed;
}
