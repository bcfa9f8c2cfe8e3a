/**
 * A node's memory limit, and the budgets that its parts get from it. Each budget is a share of what an idle node leaves
 * free. The shares may add up to more than 100%, because peaks rarely coincide. If they do, the memory guard steps in
 * (`node/memory-guard.ts`).
 */
import { machineMemory } from "./machine-memory.ts";
import type { ApiConfig } from "./node-config.ts";

const mib = 1024 * 1024;
/** Memory of an idle node: the program, which its processes share, plus their private memory. */
const idleBytes = 144 * mib;
/** The minimum memory limit. With less, a node can do its own work but cannot also serve clients. */
export const minMemoryBytes = 256 * mib;
/** The minimum amount that is divided into budgets, even on a machine that has less free. */
const minRoomBytes = 16 * mib;
/** By default a node takes half of the machine's memory, but at least this much if the machine can spare it. */
const usualBytes = 1024 * mib;

/** Limit on the buffered bodies and responses of all requests, unless the memory limit is tighter. */
const heldBytes = 256 * mib;
/** Memory per byte of a request body: it is held as bytes, as text, and again by the writer with its derived data. */
const bodyCopies = 16;
/** Memory per buffered byte, including copies and garbage. */
const heldCopies = 18;
const streamBytes = 16 * 1024;

/** Memory of a reader process, and of each query it has open. */
const readerBytes = 48 * mib;
const openQueryBytes = 6 * mib;
const maxOpenPerReader = 32;
const minOpen = 4;
const workerBytes = 128 * mib;

/** The memory of an API worker under load, with one reader process. */
const minWorkerBytes = 64 * mib;

/** Why a fixed number of API workers does not fit in the memory limit, or null if it fits. */
export function whyTooManyWorkers(workers: number, memoryBytes: number): string | null {
  const needed = minMemoryBytes + workers * minWorkerBytes;
  if (workers === 0 || memoryBytes >= needed) return null;
  const formula = `${minMemoryBytes / mib} MB and ${minWorkerBytes / mib} MB per worker`;
  return `api.workers = ${workers} needs limits.memory of at least ${needed / mib} MB (${formula}), but the limit is ${Math.floor(memoryBytes / mib)} MB; raise it or use fewer workers`;
}

/**
 * Returns the memory limit in bytes.
 * @param wanted the configured value.
 * @param machineBytes the memory of the machine or container.
 */
export function memoryOf(wanted: number | "auto", machineBytes = machineMemory()): number {
  if (wanted !== "auto") return wanted;
  if (machineBytes < minMemoryBytes) return Math.max(machineBytes, idleBytes + minRoomBytes);
  const some = Math.min(usualBytes, (machineBytes / 4) * 3);
  return Math.max(minMemoryBytes, Math.floor(Math.max(machineBytes / 2, some)));
}

/** Why the system may kill the node for lack of memory; null if the limit fits the machine. */
export function whyTooLittleMemory(
  memoryBytes: number,
  machineBytes = machineMemory(),
): string | null {
  const has = `the machine or container has ${Math.floor(machineBytes / mib)} MB of memory`;
  if (machineBytes < minMemoryBytes)
    return (
      `${has}, and a node needs ${minMemoryBytes / mib} MB; it may refuse requests or be ` +
      "killed: add memory"
    );
  if (memoryBytes <= machineBytes) return null;
  return `limits.memory is ${Math.floor(memoryBytes / mib)} MB, but ${has}; the node may be killed: lower the limit`;
}

/** Lowers the limits on request bodies, buffered responses and streams to fit the memory limit. */
export function fitClients(api: Omit<ApiConfig, "heldBytes">, memoryBytes: number): ApiConfig {
  const left = memoryBytes - idleBytes;
  const longest = Math.floor(left / bodyCopies);
  return {
    ...api,
    bodyLimitBytes: Math.min(api.bodyLimitBytes, longest),
    heldBytes: Math.min(Math.max(heldBytes, api.bodyLimitBytes), Math.floor(left / heldCopies)),
    maxStreams: Math.min(api.maxStreams, Math.floor(left / 4 / streamBytes)),
  };
}

/** The largest result row allowed, in bytes. Its text form is several times longer. */
export function longestRow({ heldBytes: held }: Pick<ApiConfig, "heldBytes">): number {
  return Math.floor(held / 3);
}

/** Bounds of the writer's page cache. More than the maximum does not help. */
const pagesKiB = { least: 4096, most: 32_768 };

export function fitPages(memoryBytes: number): number {
  const share = Math.floor((memoryBytes - idleBytes) / 32 / 1024);
  return Math.max(pagesKiB.least, Math.min(pagesKiB.most, share));
}

/**
 * The size of each buffer for the versions of peers: those that wait for the writer, those kept for other peers, and the
 * garbage of each thread. Infinity if the usual sizes fit.
 */
export function fitPeerBuffers(memoryBytes: number): number {
  if (memoryBytes >= usualBytes) return Infinity;
  return Math.max(6 * mib, Math.floor((memoryBytes - idleBytes) / 20));
}

export interface ReaderRoom {
  /** The maximum number of reader processes. */
  readonly maxReaders: number;
  /** The maximum number of open queries per reader process. */
  readonly maxOpen: number;
}

/**
 * Long-running queries get half of the memory that an idle node leaves.
 * @param most the number of reader processes that the cores allow
 */
export function fitReaders(memoryBytes: number, most: number): ReaderRoom {
  const room = (memoryBytes - idleBytes) / 2;
  const one = readerBytes + minOpen * openQueryBytes;
  const readers = Math.max(1, Math.min(most, Math.floor(room / one)));
  const open = Math.floor((room / readers - readerBytes) / openQueryBytes);
  return { maxReaders: readers, maxOpen: Math.max(minOpen, Math.min(maxOpenPerReader, open)) };
}

/** The memory that live queries may keep, in bytes as `client/wire/row-bytes.ts` estimates them. */
export interface LiveRoom {
  readonly allBytes: number;
  /** The limit for one result. It is lower because a full run holds the old rows, the new rows and their differences. */
  readonly oneBytes: number;
}

/** V8 limits the heap of a process, however much memory the machine has. */
const maxLive: LiveRoom = { allBytes: 1024 * mib, oneBytes: 384 * mib };

export function fitLive(memoryBytes: number): LiveRoom {
  const left = memoryBytes - idleBytes;
  return {
    allBytes: Math.min(maxLive.allBytes, Math.floor(left / 4)),
    oneBytes: Math.min(maxLive.oneBytes, Math.floor(left / 12)),
  };
}

/** Caps the core count that sets the automatic number of API workers. @param cores the count if memory were no limit */
export function fitCores(memoryBytes: number, cores: number): number {
  return Math.min(cores, 1 + Math.floor((memoryBytes - idleBytes) / 2 / workerBytes));
}

/** What a node near its memory limit refuses: first bursts of new live streams, then also requests with a body. */
export type Shortage = "none" | "streams" | "requests";
