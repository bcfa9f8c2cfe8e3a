/**
 * V8 settings for simulations: single-threaded garbage collection and a young generation of fixed size. With few nodes,
 * a whole run fits in a large young generation and is garbage before the first collection. Clusters of a thousand nodes
 * are long-lived, and a large young generation only pushes them out of the CPU caches, which cost a fifth of their
 * speed.
 */
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Clusters up to this size count as small. Measured with 5 and 50 nodes. */
const fewNodes = 50;
const youngMiB = { few: 128, many: 32 } as const;

/** The size of the young generation. @param nodes the size of the largest cluster to be run; Infinity if unknown. */
export function simYoungMiB(nodes: number): number {
  return nodes <= fewNodes ? youngMiB.few : youngMiB.many;
}

/** V8 flags for a separate simulation process. @param nodes passed to `simYoungMiB` */
export function simEngineOptions(nodes: number): readonly string[] {
  const size = simYoungMiB(nodes);
  return ["--single-threaded-gc", `--min-semi-space-size=${size}`, `--max-semi-space-size=${size}`];
}

/** Applies the flags to threads started from now on: V8 reads them when it creates a thread's heap. */
export function tuneThreads(nodes: number): void {
  for (const option of simEngineOptions(nodes)) setFlagsFromString(option);
}

type Collect = (options: { readonly type: "minor" }) => void;

/** This thread's `gc` function; null until first needed. */
let collect: Collect | null = null;
const tidyFromBytes = 32 * 1024 * 1024;

/**
 * Collects the young generation between two runs if more than `fromBytes` of it is in use. A finished run is all
 * garbage, which is free to collect; in the middle of a run its live objects would be copied.
 */
export function collectYoungGeneration(fromBytes: number = tidyFromBytes): void {
  if (youngBytes() <= fromBytes) return;
  collect ??= findCollector();
  collect({ type: "minor" });
}

export function youngBytes(): number {
  const young = getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
  return young?.space_used_size ?? 0;
}

/**
 * `--expose-gc` takes effect when a context is created, so only the new context has `gc`. The flag stays set because it
 * is process-wide, and another thread may be about to create its own context.
 */
function findCollector(): Collect {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as Collect;
}
