/**
 * Backups in a bucket of any S3-compatible store. Responses are not trusted: their length is bounded, and error
 * messages quote only the status and the error code.
 */
import { hash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { AwsClient } from "aws4fetch";
import type { S3Place } from "./s3-place.ts";
import { BackupError, isNameOf, type Shelf, type Stored, type Target } from "./target.ts";

export interface S3Limits {
  readonly attempts: number;
  /** Before the second attempt; doubled each time. */
  readonly pauseMs: number;
  /** Base timeout of a request. One second is added for every `bytesPerSecond` bytes sent or expected. */
  readonly waitMs: number;
  readonly bytesPerSecond: number;
}

const usualLimits: S3Limits = {
  attempts: 5,
  pauseMs: 500,
  waitMs: 60_000,
  bytesPerSecond: 50_000,
};
const maxListBytes = 2 ** 23;
/** Pages of a list, of up to 1,000 names each. */
const maxPages = 10_000;

interface Request {
  readonly method: "GET" | "PUT" | "DELETE";
  readonly url: URL;
  readonly headers?: Record<string, string>;
  readonly body?: Buffer;
  /** The longest response accepted. */
  readonly maxBytes: number;
}

interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Buffer;
}

/** A transient error, worth retrying. */
class PassingError extends Error {}

export class S3Target implements Target {
  readonly place: string;
  readonly #place: S3Place;
  readonly #client: AwsClient;
  readonly #limits: S3Limits;

  constructor(place: S3Place, limits: Partial<S3Limits> = {}) {
    const { credentials, region } = place;
    this.place = place.place;
    this.#place = place;
    this.#client = new AwsClient({ ...credentials, service: "s3", region, retries: 0 });
    this.#limits = { ...usualLimits, ...limits };
  }

  async list(shelf: Shelf): Promise<readonly Stored[]> {
    const { bucketUrl, prefix } = this.#place;
    const stored: Stored[] = [];
    let next: string | null = null;
    for (let page = 0; page < maxPages; page++) {
      const url = new URL(bucketUrl);
      url.searchParams.set("list-type", "2");
      url.searchParams.set("prefix", `${prefix}${shelf}/`);
      if (next !== null) url.searchParams.set("continuation-token", next);
      const { body } = await this.#send({ method: "GET", url, maxBytes: maxListBytes });
      const text = body.toString();
      if (!/<ListBucketResult[\s>]/.test(text) || !/<\/ListBucketResult>\s*$/.test(text)) {
        throw new BackupError("failed", `${this.place}: what answers there is no S3 store`);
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
    throw new BackupError("failed", `${this.place}: its list of ${shelf} has no end`);
  }

  async read(shelf: Shelf, name: string, from: number, length: number): Promise<Buffer> {
    if (length === 0) return Buffer.alloc(0);
    const headers = { range: `bytes=${from}-${from + length - 1}` };
    const url = this.#urlOf(shelf, name);
    const { status, body } = await this.#send({ method: "GET", url, headers, maxBytes: length });
    if (status === 206 || from === 0) return body;
    throw new BackupError("failed", `${this.place}: this store hands out no parts of files`);
  }

  async write(shelf: Shelf, name: string, body: Buffer): Promise<void> {
    await this.#send({
      method: "PUT",
      url: this.#urlOf(shelf, name),
      body,
      maxBytes: maxListBytes,
    });
  }

  async remove(shelf: Shelf, name: string): Promise<void> {
    const url = this.#urlOf(shelf, name);
    try {
      await this.#send({ method: "DELETE", url, maxBytes: maxListBytes });
    } catch (error) {
      if (!(error instanceof BackupError) || error.kind !== "missing") throw error;
    }
  }

  #urlOf(shelf: Shelf, name: string): URL {
    const url = new URL(this.#place.url);
    url.pathname += `${shelf}/${name}`;
    return url;
  }

  /** Sends a request, and retries transient errors. @throws BackupError */
  async #send(request: Request): Promise<Answer> {
    const { attempts, pauseMs } = this.#limits;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#sendOnce(request);
      } catch (error) {
        if (!(error instanceof PassingError)) throw error;
        if (attempt >= attempts) {
          throw new BackupError("failed", `${this.place}: ${error.message}`);
        }
      }
      await sleep(pauseMs * 2 ** (attempt - 1) * (0.5 + Math.random()));
    }
  }

  async #sendOnce({ method, url, headers = {}, body, maxBytes }: Request): Promise<Answer> {
    const { waitMs, bytesPerSecond } = this.#limits;
    const moved = (body?.length ?? 0) + maxBytes;
    const signal = AbortSignal.timeout(Math.ceil(waitMs + (moved / bytesPerSecond) * 1000));
    // Lets the store verify that the body arrived intact.
    const sum = hash("sha256", body ?? "");
    try {
      const signed = await this.#client.sign(url, {
        method,
        headers: { ...headers, "x-amz-content-sha256": sum },
        ...(body === undefined ? {} : { body: new Uint8Array(body) }),
      });
      const response = await fetch(signed, { signal, redirect: "manual" });
      const answer = {
        status: response.status,
        headers: response.headers,
        body: await bodyOf(response, response.ok ? maxBytes : maxListBytes),
      };
      if (!response.ok) throw this.#refusal(answer);
      return answer;
    } catch (error) {
      if (error instanceof BackupError || error instanceof PassingError) throw error;
      throw new PassingError(reasonOf(error));
    }
  }

  #refusal({ status, headers, body }: Answer): Error {
    const [, told] = /<Code>([A-Za-z0-9]{1,64})<\/Code>/.exec(body.toString()) ?? [];
    const shown = told === undefined ? `status ${status}` : `${told}, status ${status}`;
    if (status >= 500 || status === 429 || status === 408) {
      return new PassingError(`the store cannot answer (${shown})`);
    }
    const refused = (mend: string): BackupError =>
      new BackupError("refused", `${this.place}: the store refuses (${shown}): ${mend}`);
    if (told === "NoSuchBucket") return refused("make the bucket, or name another");
    if (status === 404) return new BackupError("missing", `${this.place}: it is not there`);
    if (told === "RequestTimeTooSkewed") return refused("set this machine's clock");
    if (status >= 300 && status < 400) {
      const region = /^[a-z0-9-]{1,40}$/.exec(headers.get("x-amz-bucket-region") ?? "")?.[0];
      return refused(`name its region with ?region=${region ?? "…"}, or its endpoint`);
    }
    if (status === 401 || status === 403) {
      return refused("look at the credentials, and what they may do with the bucket");
    }
    return refused("look at the address, with its region and style");
  }
}

/** @throws PassingError if the body is longer than `maxBytes` */
async function bodyOf(response: Response, maxBytes: number): Promise<Buffer> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of response.body ?? []) {
    bytes += piece.length;
    if (bytes > maxBytes) throw new PassingError("the store sends more than was asked for");
    pieces.push(piece);
  }
  return Buffer.concat(pieces);
}

/** Why no response came. Quotes nothing from the request. */
function reasonOf(error: unknown): string {
  const { name, cause } = error as { name?: string; cause?: { code?: string } };
  if (name === "TimeoutError") return "the store takes too long to answer";
  const code = cause?.code ?? (error as { code?: string }).code;
  return `the store cannot be reached${code === undefined ? "" : ` (${code})`}`;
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
