/** Checks that a file can be replayed: it exists and begins with a trace header. */
import { closeSync, openSync, readSync } from "node:fs";
import { constants, gunzipSync } from "node:zlib";

/** Bytes read for the check. A header with thousands of nodes is longer, but only its start is needed. */
const headBytes = 65_536;

/**
 * Returns null if the file begins with a trace header, plain or gzipped; otherwise the reason it is not a trace. The
 * rest may be damaged: the page shows a trace as far as it is intact.
 * @throws NodeJS.ErrnoException for a file that cannot be read.
 */
export function whyNoTrace(path: string): string | null {
  const head = readHead(path);
  if (head.length === 0) return "it is empty";
  const gzipped = head[0] === 0x1f && head[1] === 0x8b;
  let text: string;
  try {
    text = (gzipped ? unzipHead(head) : head).toString("utf8");
  } catch {
    return "its gzip data is corrupt at the start";
  }
  if (/^\{\s*"trace"\s*:\s*1\s*[,}]/.test(text)) return null;
  return "its first line is not the header of a trace (patina sim --trace FILE writes one)";
}

function readHead(path: string): Buffer {
  const descriptor = openSync(path, "r");
  try {
    const buffer = Buffer.alloc(headBytes);
    return buffer.subarray(0, readSync(descriptor, buffer, 0, headBytes, 0));
  } finally {
    closeSync(descriptor);
  }
}

function unzipHead(head: Buffer): Buffer {
  return gunzipSync(head, { finishFlush: constants.Z_SYNC_FLUSH });
}
