/** A backup that a web server hands out as one file, as by an address that a store has signed for it. */
import { createWriteStream } from "node:fs";
import { truncate } from "node:fs/promises";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { BackupError } from "./target.ts";

/** Attempts in a row that brought nothing. */
const maxIdle = 4;
const pauseMs = 1000;
/** For each piece of the answer. */
const waitMs = 60_000;

export function isWebAddress(text: string): boolean {
  return /^https?:\/\//i.test(text);
}

/** Without what may be secret in it. */
export function shownAddress(text: string): string {
  const { origin, pathname } = new URL(text);
  return `${origin}${pathname}`;
}

/** What is cut off goes on where it was, if the file there is the same. @param progress takes the bytes that came. @throws BackupError */
export async function download(
  address: string,
  file: string,
  progress: (bytes: number) => void,
): Promise<void> {
  const place = shownAddress(address);
  let [bytes, idle] = [0, 0];
  /** Stands for the file that the first bytes are of; "" where the server says nothing of that kind. */
  let validator = "";
  for (;;) {
    let why: string;
    const before = bytes;
    try {
      const stop = new AbortController();
      // The rest may be another file's.
      if (validator === "") bytes = 0;
      const headers = bytes === 0 ? {} : { range: `bytes=${bytes}-`, "if-range": validator };
      const answer = await within(fetch(address, { headers, signal: stop.signal }), stop);
      if (answer.status >= 400 && answer.status < 500) {
        const what = `${place}: the server answers with ${answer.status}; look at the address`;
        throw new BackupError(answer.status === 404 ? "missing" : "refused", what);
      }
      if (!answer.ok || answer.body === null) throw new Error(`it answers with ${answer.status}`);
      // Else it begins anew: the file is another, or parts are not handed out.
      if (answer.status !== 206) bytes = 0;
      validator = answer.headers.get("etag") ?? answer.headers.get("last-modified") ?? "";
      await truncate(file, bytes).catch(() => {});
      const out = createWriteStream(file, { flags: bytes === 0 ? "w" : "a", mode: 0o600 });
      const written = finished(out);
      written.catch(() => {});
      try {
        const reader = answer.body.getReader();
        for (;;) {
          const { done, value } = await within(reader.read(), stop);
          if (done) break;
          if (!out.write(value))
            await Promise.race([written, new Promise((r) => out.once("drain", r))]);
          bytes += value.length;
          progress(bytes);
        }
      } finally {
        out.end();
        await written;
      }
      return;
    } catch (error) {
      if (error instanceof BackupError) throw error;
      const { code, message, cause } = error as NodeJS.ErrnoException & { cause?: Error };
      if (code === "ENOSPC") {
        throw new BackupError("failed", `${file}: the disk is full; make room and run this again`);
      }
      why = (cause as NodeJS.ErrnoException | undefined)?.code ?? message;
    }
    idle = bytes > before ? 0 : idle + 1;
    if (idle >= maxIdle) throw new BackupError("failed", `${place} cannot be fetched: ${why}`);
    await sleep(pauseMs * 2 ** idle);
  }
}

/** Gives up what takes too long. */
async function within<T>(work: Promise<T>, stop: AbortController): Promise<T> {
  const timer = setTimeout(() => stop.abort(new Error("it takes too long")), waitMs);
  try {
    return await work;
  } finally {
    clearTimeout(timer);
  }
}
