/**
 * Options that keep a node's processes small: a young generation sized for their work, one helper thread for the
 * compiler and garbage collector, one malloc arena, and large buffers returned to the system. Together they cut an idle
 * node's private memory by a quarter, and the memory for joining by half. V8 and glibc read them only at process start.
 */
import { flushCompileCache } from "node:module";
import { compileCacheFolder } from "./compile-cache.ts";
import { hiddenForExec } from "./hidden-token.ts";

/**
 * At fifty versions a second a node would run unoptimized code for minutes. V8's first optimizing compiler (Maglev)
 * needs a fraction of a millisecond per function, so it may start after fewer calls than V8's default for web pages.
 * The second optimizing compiler keeps its defaults.
 */
const soonCompiled: readonly string[] = [
  "--invocation-count-for-maglev=100",
  "--minimum-invocations-after-ic-update=50",
];

/**
 * By default the helper thread frees the working memory of Maglev's jobs, but only when it has nothing to compile. All
 * functions on the path of a write become hot together, so hundreds of jobs would pile up, and glibc would keep their
 * memory: a fifth of a node's.
 */
const freesCompilerMemory = "--no-maglev-destroy-on-background";

/** When a thread calms down, V8 shrinks its heap by full collections. The second one finds next to nothing. */
const shrinksOnce = "--memory-reducer-gc-count=1";

/** These jobs are too short to be worth waking the helper thread. */
const shortJobsInPlace: readonly string[] = [
  "--no-concurrent-sparkplug",
  "--no-concurrent-array-buffer-sweeping",
];

/**
 * A parallel GC pause ends only when the helper thread is done too. On a busy machine the helper may wait tens of
 * milliseconds for a core, which stalls the network thread and makes a large merge take a quarter longer. A
 * single-threaded pause takes milliseconds, as the heaps are small. Concurrent marking stays on: without it much more
 * garbage piles up.
 */
const pausesAlone: readonly string[] = [
  "--no-parallel-scavenge",
  "--no-parallel-marking",
  "--no-parallel-compaction",
  "--no-parallel-pointer-update",
];

/** Node.js 24 warns of `node:sqlite`, in plain text among the lines of the log. */
export const quiet = "--disable-warning=ExperimentalWarning";

/**
 * Options of the main process; `--max-semi-space-size` sets V8's young generation in MiB. Only options that leave
 * `v8.cachedDataVersionTag()` unchanged belong here. For others use `tuneOnceStarted`.
 */
export const mainOptions: readonly string[] = [
  "--max-semi-space-size=2",
  quiet,
  "--v8-pool-size=1",
  ...pausesAlone,
  ...shortJobsInPlace,
];

/** Options of the store and the readers, which handle larger batches. */
export const childOptions: readonly string[] = [
  "--max-semi-space-size=4",
  quiet,
  "--v8-pool-size=1",
  ...pausesAlone,
  ...shortJobsInPlace,
];

/** Without this limit, the heap of a store that merges a million rows grows to several times its live data. */
export const childHeapGrowsPercent = 50;

/** Marks a process that was started with the options above. */
const marker = "PATINA_FRUGAL";

/** Whether the process with this environment is `patina agent` or a part of a node, and not a program that embeds one. */
export function isNodeProgram(env: NodeJS.ProcessEnv): boolean {
  return env[marker] !== undefined;
}

export function childEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  // By default glibc adapts its threshold and puts buffers of megabytes on its heap, which fragments it.
  return {
    MALLOC_ARENA_MAX: "1",
    MALLOC_MMAP_THRESHOLD_: "131072",
    ...env,
    // Only the environment can enable the cache for the first file of a process or thread.
    NODE_COMPILE_CACHE: compileCacheFolder(env),
    [marker]: "1",
  };
}

/** The time after startup by which a thread has loaded the modules that it needs. */
const startedMs = 2000;

/**
 * Writes the compile cache, if it is on, shortly after startup: a process that is killed would never write it. That
 * also frees the copy in memory.
 * @param then runs afterwards, for changes that would invalidate the cached code
 */
export function keepCodeOnceStarted(then: () => void = () => {}): void {
  setTimeout(() => {
    flushCompileCache();
    then();
  }, startedMs).unref();
}

/**
 * Sets the V8 options that can change at run time. On the command line they would cost a fifth more startup time and a
 * tenth more memory: V8 accepts Node.js's precompiled modules only with the options they were compiled with.
 * @param heapGrowsPercent how much the heap may grow before the next collection
 */
export function tuneOnceStarted(heapGrowsPercent: number): void {
  // Not imported, because this file is also loaded by the process that `limitMemory` replaces.
  const { setFlagsFromString } = process.getBuiltinModule("node:v8");
  const options = laterOptions(heapGrowsPercent);
  keepCodeOnceStarted(() => options.forEach((option) => setFlagsFromString(option)));
}

export function laterOptions(heapGrowsPercent: number): readonly string[] {
  return [
    ...soonCompiled,
    freesCompilerMemory,
    shrinksOnce,
    `--heap-growing-percent=${heapGrowsPercent}`,
  ];
}

/**
 * Re-executes this process with the options above, keeping its pid, and its command line except for a token. Does nothing if
 * that was already done, or if the system has no exec: the node then just uses more memory.
 */
export function limitMemory(): void {
  if (isNodeProgram(process.env) || process.execve === undefined) return;
  const [script, ...args] = process.argv.slice(1);
  if (script === undefined || process.platform === "win32") return;
  const { shown, env } = hiddenForExec(args);
  const words = [process.execPath, ...mainOptions, ...process.execArgv, script, ...shown];
  const environment = childEnvironment({ ...process.env, ...env });
  process.execve(process.execPath, words, definedOnly(environment));
}

function definedOnly(env: NodeJS.ProcessEnv): Record<string, string> {
  const entries = Object.entries(env).filter(
    (entry): entry is [string, string] => entry[1] !== undefined,
  );
  return Object.fromEntries(entries);
}
