/** Downloads a backup that a web server serves as one file, such as from a presigned object store URL. */
import { createWriteStream } from "node:fs";
import { truncate } from "node:fs/promises";
import { unescape } from "node:querystring";
import { finished } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { trustHostAuthorities } from "../../base/host-authorities.ts";
import { BackupError } from "./target.ts";

/** The download fails after this many consecutive attempts without progress. */
const maxIdle = 4;
const pauseMs = 1000;
/** Timeout for each piece of the response. */
const waitMs = 20_000;

const remedies: Readonly<Record<number, string>> = {
  401: "check the user name and password",
  403: "check the credentials, and whether a presigned address has expired",
};

export function isWebAddress(text: string): boolean {
  return /^https?:\/\//i.test(text);
}

/** The address without the parts that may be secret. @throws BackupError */
export function shownAddress(text: string): string {
  const { origin, pathname, search, hash } = urlOf(text);
  // After an unescaped slash or question mark in a password, parts of it are parsed as the host and
  // the path.
  return `${pathname}${search}${hash}`.includes("@") ? "the web address" : `${origin}${pathname}`;
}

function urlOf(address: string): URL {
  const url = URL.parse(address);
  if (url !== null) return url;
  const why = "the web address is not valid; in a password, write / ? # as %2F %3F %23";
  throw new BackupError("refused", why);
}

/** Moves a user name and password to a header, as curl does; `fetch` refuses them in the address. */
function requestOf(address: string): { url: URL; login: Record<string, string> } {
  const url = urlOf(address);
  if (url.username === "" && url.password === "") return { url, login: {} };
  const pair = Buffer.from(unescape(`${url.username}:${url.password}`));
  [url.username, url.password] = ["", ""];
  return { url, login: { authorization: `Basic ${pair.toString("base64")}` } };
}

/**
 * Resumes an interrupted download if the remote file is unchanged.
 * @param progress receives the number of bytes so far.
 * @param retrying called with the reason for each retry.
 * @throws BackupError
 */
export async function download(
  address: string,
  file: string,
  progress: (bytes: number) => void,
  retrying: (why: string) => void = () => {},
): Promise<void> {
  const place = shownAddress(address);
  const { url, login } = requestOf(address);
  // A plain address may redirect to a secure one.
  trustHostAuthorities();
  let [bytes, furthestBytes, idle] = [0, 0, 0];
  /** Identifies the file that the bytes so far came from; "" if the server sends no ETag or Last-Modified. */
  let validator = "";
  for (;;) {
    let why: string;
    try {
      const stop = new AbortController();
      // Without a validator, the rest might come from a different file.
      if (validator === "") bytes = 0;
      const rest = bytes === 0 ? {} : { range: `bytes=${bytes}-`, "if-range": validator };
      const headers = { ...login, ...rest };
      const answer = await within(fetch(url, { headers, signal: stop.signal }), stop);
      if (answer.status >= 400 && answer.status < 500 && ![408, 429].includes(answer.status)) {
        const remedy = remedies[answer.status] ?? "check the address";
        const what = `${place}: the server returned status ${answer.status}; ${remedy}`;
        throw new BackupError(answer.status === 404 ? "missing" : "refused", what);
      }
      if (!answer.ok || answer.body === null)
        throw new Error(`the server returned status ${answer.status}`);
      // Starts over: the file has changed, or the server does not support ranges.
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
        throw new BackupError(
          "failed",
          `${file}: the disk is full; free some space and run this again`,
        );
      }
      why = (cause as NodeJS.ErrnoException | undefined)?.code ?? message;
    }
    // Compared with the furthest attempt, or a download that keeps starting over would never end.
    idle = bytes > furthestBytes ? 0 : idle + 1;
    furthestBytes = Math.max(furthestBytes, bytes);
    if (idle >= maxIdle) throw new BackupError("failed", `could not download ${place}: ${why}`);
    retrying(`${place}: ${why}; trying again`);
    await sleep(pauseMs * 2 ** idle);
  }
}

async function within<T>(work: Promise<T>, stop: AbortController): Promise<T> {
  const timer = setTimeout(() => stop.abort(new Error("timed out")), waitMs);
  try {
    return await work;
  } finally {
    clearTimeout(timer);
  }
}
