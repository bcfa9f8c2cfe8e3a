/**
 * How much memory a node may take, and what follows from that for its parts. Shares are of what an
 * idle node leaves; they may add up to more than all of it, as not everything happens at once: what does
 * all the same meets the guard (`node/memory-guard.ts`).
 */
import { totalmem } from "node:os";
import type { ApiConfig } from "./node-config.ts";

const mib = 1024 * 1024;
/** An idle node: the program itself, which its processes share, and what they have of their own. */
const idleBytes = 144 * mib;
/** Below this a node can do its work, but not beside clients. */
export const leastMemoryBytes = 256 * mib;
/** Where nobody says more, the node leaves half of the memory to others, but takes this if it is there. */
const usualBytes = 1024 * mib;

/** Bodies and answers of all requests, where memory does not bound them. */
const heldBytes = 256 * mib;
/** A body is held as bytes and as text, and once more by the writer, with what it makes of it. */
const bodyCopies = 16;
/** What is held has copies as well, and leaves garbage. */
const heldCopies = 18;
const streamBytes = 16 * 1024;

/** A reader process, and each query that it has open. */
const readerBytes = 48 * mib;
const openQueryBytes = 6 * mib;
const mostOpen = 32;
const leastOpen = 4;
const workerBytes = 128 * mib;

/** An API worker under load, with one reader process. */
const leastWorkerBytes = 64 * mib;

/** Why a fixed number of API workers does not fit into the limit; null: it fits. */
export function whyTooManyWorkers(workers: number, memoryBytes: number): string | null {
  const needed = leastMemoryBytes + workers * leastWorkerBytes;
  if (memoryBytes >= needed) return null;
  const formula = `${leastMemoryBytes / mib} MB and ${leastWorkerBytes / mib} MB per worker`;
  return `api.workers = ${workers} needs limits.memory of at least ${needed / mib} MB (${formula}), but the limit is ${Math.floor(memoryBytes / mib)} MB; raise it or use fewer workers`;
}

/** @param wanted as configured. @param machineBytes what the machine has, or the container. */
export function memoryOf(wanted: number | "auto", machineBytes = ofMachine()): number {
  if (wanted !== "auto") return wanted;
  const some = Math.min(usualBytes, (machineBytes / 4) * 3);
  return Math.max(leastMemoryBytes, Math.floor(Math.max(machineBytes / 2, some)));
}

/** A container may have less than its machine. */
function ofMachine(): number {
  const allowed = process.constrainedMemory();
  return allowed > 0 ? Math.min(allowed, totalmem()) : totalmem();
}

/** What clients may send and leave lying, as far as the memory has room for it. */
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

/** A row of an answer may have so many bytes: its text is several times as long. */
export function longestRow({ heldBytes: held }: Pick<ApiConfig, "heldBytes">): number {
  return Math.floor(held / 3);
}

/** Pages that the writer keeps of the database; more than the most are of no use to it. */
const pagesKiB = { least: 4096, most: 32_768 };

export function fitPages(memoryBytes: number): number {
  const share = Math.floor((memoryBytes - idleBytes) / 32 / 1024);
  return Math.max(pagesKiB.least, Math.min(pagesKiB.most, share));
}

export interface ReaderRoom {
  /** Reader processes. */
  readonly maxReaders: number;
  /** Queries open at one of them. */
  readonly maxOpen: number;
}

/** Half of what is left is for queries that take long. @param most reader processes that the cores allow */
export function fitReaders(memoryBytes: number, most: number): ReaderRoom {
  const room = (memoryBytes - idleBytes) / 2;
  const one = readerBytes + leastOpen * openQueryBytes;
  const readers = Math.max(1, Math.min(most, Math.floor(room / one)));
  const open = Math.floor((room / readers - readerBytes) / openQueryBytes);
  return { maxReaders: readers, maxOpen: Math.max(leastOpen, Math.min(mostOpen, open)) };
}

/** API workers that a node starts by itself. @param cores as many as it would go by */
export function fitCores(memoryBytes: number, cores: number): number {
  return Math.min(cores, 1 + Math.floor((memoryBytes - idleBytes) / 2 / workerBytes));
}
