/**
 * Reads request bodies over HTTP/1.1 and HTTP/2. A body that is still arriving counts as a request in flight. One
 * memory limit covers all bodies, until their requests are answered, and all responses that clients have not read yet.
 */
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { ApiConfig } from "../../../engine/config/node-config.ts";
import type { ConcurrencyLimit } from "../../../engine/service/limits/concurrency-limit.ts";
import type { ClientTimeouts } from "../../common/client-timeouts.ts";
import { type ApiError, HttpError } from "../api-error.ts";

/** Responses shorter than this do not count against the memory limit. */
const longAnswer = 16 * 1024;
/** Enough for most queries, registrations and heartbeats. */
const smallBody = 16 * 1024;
/** Small bodies may exceed the memory limit by this share of it. */
const smallShare = 1 / 32;
/** At the request limit, a body that has been idle for this long is dropped to admit a new one. */
const stalledMs = 1_000;
/** How many times per `bodyByteMs` the timer checks for stalled bodies. */
const checksPerTimeout = 10;
/** Usage counts as near a limit once it reaches an eighth of it. */
const nearPart = 8;

export interface BodyReaderOptions {
  readonly config: Pick<ApiConfig, "maxConcurrent" | "bodyLimitBytes" | "heldBytes">;
  /** Requests whose bodies have fully arrived. */
  readonly running: ConcurrencyLimit;
  readonly timeouts: ClientTimeouts;
}

/** Called once; never if the client disconnects before the end of the body. */
type Done = (error: ApiError | null, body?: Buffer) => void;

interface Arriving {
  readonly done: Done;
  readonly beganMs: number;
  lastMs: number;
  pieces: Buffer[];
  received: number;
  /** The declared length, or the bytes received if that is more. */
  held: number;
}

export class BodyReader {
  readonly #limit: number;
  readonly #maxBytes: number;
  readonly #maxRequests: number;
  readonly #running: ConcurrencyLimit;
  readonly #arriving = new Set<Arriving>();
  readonly #timeouts: ClientTimeouts;
  #heldBytes = 0;
  #stallTimer: NodeJS.Timeout | null = null;
  /** The node is close to its memory limit: new bodies are refused. */
  isShort = false;
  /** Usage in the node's other processes. */
  elsewhere = { bodies: 0, bytes: 0 };
  /** Called when a body starts, ends or is released. */
  changed: () => void = () => {};

  constructor({ config, running, timeouts }: BodyReaderOptions) {
    this.#timeouts = timeouts;
    this.#limit = config.bodyLimitBytes;
    this.#maxBytes = config.heldBytes;
    this.#maxRequests = config.maxConcurrent;
    this.#running = running;
  }

  get arriving(): number {
    return this.#arriving.size;
  }

  /** The number of arriving bodies that received data recently. Stalled ones must not block other requests. */
  get moving(): number {
    if (this.#arriving.size === 0) return 0;
    const before = performance.now() - stalledMs;
    let moving = 0;
    for (const { lastMs } of this.#arriving) if (lastMs > before) moving++;
    return moving;
  }

  /** Whether usage is so near a limit that the other processes must be notified at once. */
  get isNear(): boolean {
    const { bodies, bytes } = this.elsewhere;
    return (
      (this.#arriving.size + bodies) * nearPart >= this.#maxRequests ||
      (this.heldBytes + bytes) * nearPart >= this.#maxBytes
    );
  }

  /** Bytes held by all bodies and long responses; Infinity if the node is short of memory. */
  get heldBytes(): number {
    return this.isShort ? Infinity : this.#heldBytes;
  }

  /** Counts a response, or its buffered part, against the memory limit until the client has read it. */
  holdAnswer(response: ServerResponse, bytes: number): void {
    if (bytes < longAnswer || response.destroyed || response.writableFinished) return;
    this.#heldBytes += bytes;
    this.changed();
    response.once("close", () => {
      this.#heldBytes -= bytes;
      this.changed();
    });
  }

  read(request: IncomingMessage, response: ServerResponse, done: Done): void {
    const declared = Number(request.headers["content-length"] ?? 0);
    // Small service requests are never refused: a refused heartbeat would take a healthy service out of every node's answers.
    const isSmall = declared > 0 && declared <= Math.min(smallBody, this.#limit);
    const isVital = isSmall && request.url?.startsWith("/v1/services/") === true;
    const refusal = isVital ? null : this.#refusalFor(declared, isSmall);
    if (refusal !== null) {
      done(refusal);
      return;
    }
    const beganMs = performance.now();
    const arriving: Arriving = {
      done,
      beganMs,
      lastMs: beganMs,
      pieces: [],
      received: 0,
      held: declared,
    };
    this.#heldBytes += declared;
    this.#arriving.add(arriving);
    this.#startStallTimer();
    this.changed();
    response.on("close", () => {
      this.#heldBytes -= arriving.held;
      this.#arriving.delete(arriving);
      this.changed();
    });
    request.on("data", (piece: Buffer) => this.#receive(arriving, piece));
    request.on("end", () => {
      const { pieces, received } = arriving;
      if (!this.#arriving.delete(arriving)) return;
      done(null, pieces.length === 1 ? pieces[0] : Buffer.concat(pieces, received));
    });
  }

  #receive(arriving: Arriving, piece: Buffer): void {
    // Discard data that arrives after a refusal.
    if (!this.#arriving.has(arriving)) return;
    arriving.received += piece.length;
    arriving.lastMs = performance.now();
    arriving.pieces.push(piece);
    const { received, lastMs, beganMs } = arriving;
    if (received > this.#limit) this.#fail(arriving, this.#tooLong());
    else if (lastMs - beganMs > this.#timeouts.requestMs) this.#fail(arriving, tooSlow());
    else if (received > arriving.held) {
      this.#heldBytes += received - arriving.held;
      arriving.held = received;
      const all = this.heldBytes + this.elsewhere.bytes;
      if (all > this.#maxBytes) this.#fail(arriving, this.#outOfMemory(all));
    }
  }

  #fail(arriving: Arriving, error: ApiError): void {
    if (!this.#arriving.delete(arriving)) return;
    arriving.pieces = [];
    arriving.done(error);
  }

  /** One timer for all bodies: most are complete long before a timer of their own would fire. */
  #startStallTimer(): void {
    if (this.#stallTimer !== null) return;
    const { bodyByteMs } = this.#timeouts;
    this.#stallTimer = setInterval(() => {
      const before = performance.now() - bodyByteMs;
      for (const arriving of this.#arriving) {
        if (arriving.lastMs < before) this.#fail(arriving, tooSlow());
      }
      if (this.#arriving.size > 0 || this.#stallTimer === null) return;
      clearInterval(this.#stallTimer);
      this.#stallTimer = null;
    }, bodyByteMs / checksPerTimeout);
    this.#stallTimer.unref();
  }

  /** @param declared the content length; 0 if the request gives none. */
  #refusalFor(declared: number, isSmall: boolean): ApiError | null {
    if (declared > this.#limit) return this.#tooLong();
    const { bodies, bytes } = this.elsewhere;
    const held = this.heldBytes + bytes;
    // Large writes that wait for the writer must leave room for queries.
    const maxBytes = this.#maxBytes * (isSmall ? 1 + smallShare : 1);
    if (held + declared > maxBytes && held > 0) return this.#outOfMemory(held);
    const max = this.#maxRequests;
    const underWay = this.#running.inside + this.#running.elsewhere + bodies;
    if (this.#arriving.size + underWay < max || this.#dropStalled()) return null;
    return new ServiceError("overloaded", `too many requests in progress: the limit is ${max}`, {
      hint: "try again in a moment",
    });
  }

  /** Drops one stalled body, so that a client that sends half a body and waits cannot block others. */
  #dropStalled(): boolean {
    const before = performance.now() - stalledMs;
    for (const arriving of this.#arriving) {
      if (arriving.lastMs > before) continue;
      this.#fail(arriving, tooSlow());
      return true;
    }
    return false;
  }

  #outOfMemory(held: number): ApiError {
    const megabytes = Math.round(this.#maxBytes / 1024 / 1024);
    const why =
      held === Infinity
        ? "the node is close to its memory limit (limits.memory)"
        : `requests in progress use all ${megabytes} MiB reserved for them`;
    return new ServiceError("overloaded", why, {
      hint: "try again in a moment, use smaller requests and results, or raise limits.memory",
    });
  }

  #tooLong(): ApiError {
    return new HttpError(
      "body_too_large",
      `request body exceeds the limit of ${this.#limit} bytes`,
      {
        hint: "send smaller requests, or raise api.body_limit_bytes (on a small node, limits.memory too)",
      },
    );
  }
}

function tooSlow(): ApiError {
  return new HttpError("request_timeout", "timed out waiting for the request body", {
    hint: "send the body without long pauses",
  });
}
