/**
 * Backups in a bucket of any S3-compatible store. Responses are not trusted: their length is bounded, and error
 * messages quote only the status and the error code.
 */
import { hash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { AwsClient } from "aws4fetch";
import { type Answer, exchange, TooLongError, TooSlowError } from "./http-exchange.ts";
import { failureIn, type S3Failure } from "./s3-errors.ts";
import type { S3Place } from "./s3-place.ts";
import { BackupError, isNameOf, type Shelf, type Stored, type Target } from "./target.ts";

export interface S3Limits {
  readonly attempts: number;
  /** The delay before the first retry. It doubles with each further one. */
  readonly pauseMs: number;
  /** How long a request may go without progress; doubled after each timeout. */
  readonly waitMs: number;
  /** The slowest transfer rate that is tolerated. */
  readonly bytesPerSecond: number;
}

const usualLimits: S3Limits = {
  attempts: 5,
  pauseMs: 500,
  waitMs: 10_000,
  bytesPerSecond: 50_000,
};
/** How many timeouts a request may have. Lower than `attempts`, because each timeout takes long. */
const maxTimeouts = 3;
/** Regardless of progress, a request is limited to this many times `waitMs`, plus the time to transfer its bytes. */
const totalWaits = 6;
/** An upload that seems stalled may still be sending this many bytes from the socket's buffer. */
const bufferedBytes = 2 ** 20;
const maxListBytes = 2 ** 23;
/** The status for a range that begins after the end of the file. */
const beyondEnd = 416;
/** The maximum number of pages in a listing. Each has up to 1,000 names. */
const maxPages = 10_000;

interface Request {
  readonly method: "GET" | "PUT" | "DELETE";
  /** Builds the request's URL. It is a function because the bucket may turn out to be in another region. */
  readonly url: (place: S3Place) => URL;
  readonly headers?: Record<string, string>;
  readonly body?: Buffer;
  /** The longest response accepted. */
  readonly maxBytes: number;
}

/** A transient error, worth retrying. */
class PassingError extends Error {}
class TimeoutError extends PassingError {}

export class S3Target implements Target {
  readonly place: string;
  #place: S3Place;
  readonly #client: AwsClient;
  readonly #limits: S3Limits;
  readonly #retrying: (why: string) => void;

  /** @param retrying called with the reason for each retry. */
  constructor(
    place: S3Place,
    limits: Partial<S3Limits> = {},
    retrying: (why: string) => void = () => {},
  ) {
    const { credentials } = place;
    this.place = place.place;
    this.#place = place;
    this.#client = new AwsClient({ ...credentials, service: "s3", retries: 0 });
    this.#limits = { ...usualLimits, ...limits };
    this.#retrying = retrying;
  }

  async list(shelf: Shelf): Promise<readonly Stored[]> {
    const { prefix } = this.#place;
    const stored: Stored[] = [];
    let next: string | null = null;
    for (let page = 0; page < maxPages; page++) {
      // Not URLSearchParams: it encodes a space as a plus, which some stores do not understand.
      let query = `?list-type=2&prefix=${encodeURIComponent(`${prefix}${shelf}/`)}`;
      if (next !== null) query += `&continuation-token=${encodeURIComponent(next)}`;
      const url = ({ bucketUrl }: S3Place): URL => new URL(query, bucketUrl);
      const { body } = await this.#send({ method: "GET", url, maxBytes: maxListBytes });
      const text = body.toString();
      if (!/<ListBucketResult[\s>]/.test(text) || !/<\/ListBucketResult>\s*$/.test(text)) {
        throw new BackupError("failed", `${this.place}: the endpoint is not an S3 store`);
      }
      for (const [, entry = ""] of text.matchAll(/<Contents>(.*?)<\/Contents>/gs)) {
        const name = (textOf(entry, "Key") ?? "").split("/").at(-1) ?? "";
        const bytes = Number(textOf(entry, "Size"));
        if (isNameOf(shelf, name) && Number.isSafeInteger(bytes)) stored.push({ name, bytes });
      }
      if (textOf(text, "IsTruncated") !== "true") return stored;
      next = textOf(text, "NextContinuationToken");
      if (next === null) break;
    }
    throw new BackupError("failed", `${this.place}: the listing of ${shelf} has too many pages`);
  }

  async read(shelf: Shelf, name: string, from: number, length: number): Promise<Buffer> {
    if (length === 0) return Buffer.alloc(0);
    const headers = { range: `bytes=${from}-${from + length - 1}` };
    const url = urlOf(shelf, name);
    const answer = await this.#send({ method: "GET", url, headers, maxBytes: length });
    if (answer.status === beyondEnd) return Buffer.alloc(0);
    // Some stores answer a range with the status 200, and only the header tells that they have sent it.
    const isRange = answer.headers["content-range"]?.startsWith(`bytes ${from}-`);
    if (isRange ?? (answer.status === 206 || from === 0)) return answer.body;
    throw new BackupError("failed", `${this.place}: the store does not support range requests`);
  }

  async write(shelf: Shelf, name: string, body: Buffer): Promise<void> {
    await this.#send({
      method: "PUT",
      url: urlOf(shelf, name),
      // A bucket with Object Lock refuses uploads without Content-MD5.
      headers: { "content-md5": hash("md5", body, "base64") },
      body,
      maxBytes: maxListBytes,
    });
  }

  async remove(shelf: Shelf, name: string): Promise<void> {
    const url = urlOf(shelf, name);
    try {
      await this.#send({ method: "DELETE", url, maxBytes: maxListBytes });
    } catch (error) {
      if (!(error instanceof BackupError) || error.kind !== "missing") throw error;
    }
  }

  /** Sends a request, and retries transient errors. @throws BackupError */
  async #send(request: Request): Promise<Answer> {
    const { attempts, pauseMs, waitMs } = this.#limits;
    for (let attempt = 1, timeouts = 0; ; attempt++) {
      try {
        return await this.#sendOnce(request, waitMs * 2 ** timeouts);
      } catch (error) {
        if (!(error instanceof PassingError)) throw error;
        if (error instanceof TimeoutError) timeouts++;
        const why = `${this.place}: ${error.message}`;
        if (attempt >= attempts || timeouts >= maxTimeouts) {
          const remedy = "check the endpoint, the network and the store";
          throw new BackupError("failed", `${why}; gave up after ${attempt} attempts: ${remedy}`);
        }
        this.#retrying(`${why}; trying again`);
      }
      await sleep(pauseMs * 2 ** (attempt - 1) * (0.5 + Math.random()));
    }
  }

  async #sendOnce(request: Request, waitMs: number, mayMove = true): Promise<Answer> {
    const place = this.#place;
    const { method, url, headers = {}, body = null, maxBytes } = request;
    const sent = body?.length ?? 0;
    const msFor = (bytes: number): number => (bytes / this.#limits.bytesPerSecond) * 1000;
    // Lets the store verify that the body arrived intact.
    const sum = hash("sha256", body ?? "");
    let answer: Answer;
    try {
      const signed = await this.#client.sign(url(place), {
        method,
        aws: { region: place.region },
        headers: { ...headers, "x-amz-content-sha256": sum },
      });
      answer = await exchange({
        method,
        url: new URL(signed.url),
        headers: Object.fromEntries(signed.headers),
        body,
        maxBytes: (status) => (status < 300 ? maxBytes : maxListBytes),
        stallMs: waitMs + msFor(Math.min(sent, bufferedBytes)),
        totalMs: totalWaits * this.#limits.waitMs + msFor(sent + maxBytes),
      });
    } catch (error) {
      throw failureOf(error);
    }
    if (answer.status < 300 || (answer.status === beyondEnd && "range" in headers)) return answer;
    const failure = failureIn(answer, place.region);
    if (failure.region === null || !mayMove) throw this.#errorOf(failure);
    this.#place = place.inRegion(failure.region);
    this.#retrying(`${this.place}: the bucket is in region ${failure.region}; trying there`);
    return this.#sendOnce(request, waitMs, false);
  }

  #errorOf({ shown, kind, advice }: S3Failure): Error {
    if (kind === "passing") return new PassingError(`the store is unavailable (${shown})`);
    const what =
      kind === "missing" ? "not found" : `the store refused the request (${shown}): ${advice}`;
    return new BackupError(kind, `${this.place}: ${what}`);
  }
}

function urlOf(shelf: Shelf, name: string): Request["url"] {
  return ({ url }) => new URL(`${shelf}/${name}`, url);
}

/** Why no response came. Quotes nothing from the request. */
function failureOf(error: unknown): PassingError {
  if (error instanceof TooSlowError) return new TimeoutError("the request to the store timed out");
  if (error instanceof TooLongError)
    return new PassingError("the store sent more data than requested");
  const { code } = error as { code?: string };
  return new PassingError(`the store cannot be reached${code === undefined ? "" : ` (${code})`}`);
}

function textOf(xml: string, tag: string): string | null {
  const [, text] = new RegExp(`<${tag}>([^<]*)</${tag}>`).exec(xml) ?? [];
  return text === undefined
    ? null
    : text.replace(/&(amp|lt|gt|quot|apos|#(\d+)|#x([0-9a-f]+));/gi, plain);
}

const entities: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};

function plain(all: string, name: string, decimal?: string, hex?: string): string {
  if (decimal !== undefined) return String.fromCodePoint(Math.min(0x10ffff, Number(decimal)));
  if (hex !== undefined) return String.fromCodePoint(Math.min(0x10ffff, Number.parseInt(hex, 16)));
  return entities[name.toLowerCase()] ?? all;
}
