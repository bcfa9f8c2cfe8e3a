/** Measures the memory of a node's processes, as Linux reports it (proc(5)). */
import { readdirSync, readFileSync } from "node:fs";

export interface PartMemory {
  readonly pid: number;
  /** The folder of the process's script, such as "readers", or "writer" for `writer/process`; "" for the main process. */
  readonly part: string;
  /** Resident memory that is not backed by a file: heaps, buffers and cached database pages. */
  readonly ownBytes: number;
}

export interface NodeMemory {
  /** The total. The program code, which the processes share, counts once. */
  readonly bytes: number;
  readonly parts: readonly PartMemory[];
}

interface Pages {
  readonly resident: number;
  readonly shared: number;
}

/** Called by `expectGrowth`. */
export const growthWatchers = new Set<() => void>();

/** Call when a client may make the node grow: an idle node measures its memory only rarely. */
export function expectGrowth(): void {
  for (const watcher of growthWatchers) watcher();
}

const partOf = new Map<number, string>();
let pageBytes = 0;

/** @param root the main process of a node @returns null if the system does not report memory use */
export function measureMemory(root = process.pid): NodeMemory | null {
  const parts: PartMemory[] = [];
  let shared = 0;
  const measure = (pid: number, part: string): void => {
    const pages = pagesOf(pid);
    if (pages === null) return;
    shared = Math.max(shared, pages.shared);
    parts.push({ pid, part, ownBytes: (pages.resident - pages.shared) * pageBytes });
    for (const child of childrenOf(pid)) measure(child, scriptFolderOf(child));
  };
  const own = pagesOf(process.pid);
  if (own === null || own.resident === 0) return null;
  // Derive the page size from our own RSS: it is a power of two and the same for all processes.
  if (pageBytes === 0) {
    pageBytes = 2 ** Math.round(Math.log2(process.memoryUsage.rss() / own.resident));
  }
  measure(root, "");
  for (const pid of partOf.keys()) if (!parts.some((one) => one.pid === pid)) partOf.delete(pid);
  const bytes = parts.reduce((sum, { ownBytes }) => sum + ownBytes, shared * pageBytes);
  return { bytes, parts };
}

function pagesOf(pid: number): Pages | null {
  try {
    const [, resident, shared] = readFileSync(`/proc/${pid}/statm`, "latin1").split(" ");
    return { resident: Number(resident), shared: Number(shared) };
  } catch {
    // The process has exited, or this system has no such file.
    return null;
  }
}

/** Linux lists children per thread. */
export function childrenOf(pid: number): number[] {
  try {
    const lists = readdirSync(`/proc/${pid}/task`).map((thread) =>
      readFileSync(`/proc/${pid}/task/${thread}/children`, "latin1"),
    );
    return lists.join("").split(" ").filter(Boolean).map(Number);
  } catch {
    return [];
  }
}

function scriptFolderOf(pid: number): string {
  const known = partOf.get(pid);
  if (known !== undefined) return known;
  try {
    const words = readFileSync(`/proc/${pid}/cmdline`, "latin1").split("\0");
    const [, part] =
      /([\w-]+)(?:\/process)?\/[\w-]+\.[jt]s$/.exec(words.findLast((word) => word !== "") ?? "") ??
      [];
    // Cache only a match: until it has run exec, a child has a different command line.
    if (part !== undefined) partOf.set(pid, part);
    return part ?? "other";
  } catch {
    return "other";
  }
}
