/**
 * Reads the bodies of requests, over HTTP/1.1 and HTTP/2 alike. What is on its way counts as a request
 * under way, and what all bodies hold together is bounded, until their requests are answered: with the
 * answers that their clients have not taken.
 */
import { ServiceError } from "../service/node-service.ts";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { ApiConfig } from "../config/node-config.ts";
import type { ConcurrencyLimit } from "../service/concurrency-limit.ts";
import type { ClientTimeouts } from "./client-timeouts.ts";

/** A shorter answer is not counted. */
const longAnswer = 16 * 1024;
/** Where there is no room, one of which nothing came for so long makes it. */
const stalledMs = 1_000;
/** So often it is looked for those who send nothing more, in the time that they have. */
const looks = 10;
/** An eighth of a limit is near. */
const nearPart = 8;

export interface BodyReaderOptions {
  readonly config: Pick<ApiConfig, "maxConcurrent" | "bodyLimitBytes" | "heldBytes">;
  /** Requests whose bodies are whole. */
  readonly running: ConcurrencyLimit;
  readonly patience: ClientTimeouts;
}

/** Calls back once; never for a client that goes away before its end. */
type Done = (error: ServiceError | null, body?: Buffer) => void;

interface Arriving {
  readonly done: Done;
  readonly beganMs: number;
  lastMs: number;
  pieces: Buffer[];
  received: number;
  /** What was declared, or what has come where that is more. */
  held: number;
}

export class BodyReader {
  readonly #limit: number;
  readonly #maxBytes: number;
  readonly #maxRequests: number;
  readonly #running: ConcurrencyLimit;
  readonly #arriving = new Set<Arriving>();
  readonly #patience: ClientTimeouts;
  #heldBytes = 0;
  #watching: NodeJS.Timeout | null = null;
  /** The node is close to its memory limit: new bodies are refused. */
  isShort = false;
  /** With other processes of the node. */
  elsewhere = { bodies: 0, bytes: 0 };
  /** Called when a body begins, ends or is let go of. */
  changed: () => void = () => {};

  constructor({ config, running, patience }: BodyReaderOptions) {
    this.#patience = patience;
    this.#limit = config.bodyLimitBytes;
    this.#maxBytes = config.heldBytes;
    this.#maxRequests = config.maxConcurrent;
    this.#running = running;
  }

  /** Bodies on their way. */
  get arriving(): number {
    return this.#arriving.size;
  }

  /** Of them, those of which something came a moment ago: others keep nobody out. */
  get moving(): number {
    if (this.#arriving.size === 0) return 0;
    const before = performance.now() - stalledMs;
    let moving = 0;
    for (const { lastMs } of this.#arriving) if (lastMs > before) moving++;
    return moving;
  }

  /** So near to a limit that the other processes are to know at once. */
  get isNear(): boolean {
    const { bodies, bytes } = this.elsewhere;
    return (
      (this.#arriving.size + bodies) * nearPart >= this.#maxRequests ||
      (this.heldBytes + bytes) * nearPart >= this.#maxBytes
    );
  }

  /** What all bodies and long answers hold; Infinity: there is no memory for more. */
  get heldBytes(): number {
    return this.isShort ? Infinity : this.#heldBytes;
  }

  /** An answer, or what is in memory of it, counts until its client has taken it. */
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
    const refusal = this.#whyNot(declared);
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
    this.#watch();
    this.changed();
    response.on("close", () => {
      this.#heldBytes -= arriving.held;
      this.#arriving.delete(arriving);
      this.changed();
    });
    request.on("data", (piece: Buffer) => this.#take(arriving, piece));
    request.on("end", () => {
      const { pieces, received } = arriving;
      if (!this.#arriving.delete(arriving)) return;
      done(null, pieces.length === 1 ? pieces[0] : Buffer.concat(pieces, received));
    });
  }

  #take(arriving: Arriving, piece: Buffer): void {
    // What comes after a refusal is nobody's.
    if (!this.#arriving.has(arriving)) return;
    arriving.received += piece.length;
    arriving.lastMs = performance.now();
    arriving.pieces.push(piece);
    const { received, lastMs, beganMs } = arriving;
    if (received > this.#limit) this.#fail(arriving, this.#tooLong());
    else if (lastMs - beganMs > this.#patience.requestMs) this.#fail(arriving, tooSlow());
    else if (received > arriving.held) {
      this.#heldBytes += received - arriving.held;
      arriving.held = received;
      const all = this.heldBytes + this.elsewhere.bytes;
      if (all > this.#maxBytes) this.#fail(arriving, this.#full(all));
    }
  }

  #fail(arriving: Arriving, error: ServiceError): void {
    if (!this.#arriving.delete(arriving)) return;
    arriving.pieces = [];
    arriving.done(error);
  }

  /** One timer for all: most bodies are whole long before one of their own would be due. */
  #watch(): void {
    if (this.#watching !== null) return;
    const { bodyByteMs } = this.#patience;
    this.#watching = setInterval(() => {
      const before = performance.now() - bodyByteMs;
      for (const arriving of this.#arriving) {
        if (arriving.lastMs < before) this.#fail(arriving, tooSlow());
      }
      if (this.#arriving.size > 0 || this.#watching === null) return;
      clearInterval(this.#watching);
      this.#watching = null;
    }, bodyByteMs / looks);
    this.#watching.unref();
  }

  /** @param declared length; 0 where it is not told. */
  #whyNot(declared: number): ServiceError | null {
    if (declared > this.#limit) return this.#tooLong();
    const { bodies, bytes } = this.elsewhere;
    const held = this.heldBytes + bytes;
    if (held + declared > this.#maxBytes && held > 0) return this.#full(held);
    const max = this.#maxRequests;
    const underWay = this.#running.inside + this.#running.elsewhere + bodies;
    if (this.#arriving.size + underWay < max || this.#dropStalled()) return null;
    return new ServiceError("overloaded", `${max} requests are under way already`, {
      hint: "try again in a moment",
    });
  }

  /** Who sends half a body and waits keeps nobody else out. */
  #dropStalled(): boolean {
    const before = performance.now() - stalledMs;
    for (const arriving of this.#arriving) {
      if (arriving.lastMs > before) continue;
      this.#fail(arriving, tooSlow());
      return true;
    }
    return false;
  }

  #full(held: number): ServiceError {
    const megabytes = Math.round(this.#maxBytes / 1024 / 1024);
    const why =
      held === Infinity
        ? "the node is close to its memory limit (limits.memory)"
        : `requests under way hold ${megabytes} MiB already`;
    return new ServiceError("overloaded", why, {
      hint: "try again in a moment, send and ask for less at once, or raise limits.memory",
    });
  }

  #tooLong(): ServiceError {
    return new ServiceError(
      "body_too_large",
      `the body is over the limit of ${this.#limit} bytes`,
      {
        hint: "send less at once, or raise api.body_limit_bytes, and limits.memory where that is small",
      },
    );
  }
}

function tooSlow(): ServiceError {
  return new ServiceError("request_timeout", "the request was not whole in time", {
    hint: "send its body without pauses",
  });
}
