/**
 * An NDJSON response with backpressure. When `write` returns false, the caller must await `drained`, so that unread
 * data stays at the source.
 */
import type { ServerResponse } from "node:http";

export const ndjson = "application/x-ndjson";

/** Asks proxies to pass each line on at once: nginx would fill a buffer first, and so would one that compresses. */
export const unbuffered = { "x-accel-buffering": "no", "cache-control": "no-store, no-transform" };

/** Promises clients that this node sends the heartbeats they asked for, and `applied` after every batch of changes. */
export const withMarks = { "x-patina-marks": "alive, applied" };

export class LineStream {
  readonly #response: ServerResponse;
  readonly #headers: Readonly<Record<string, string>>;
  #closed = false;
  #behind = false;
  #wake: (() => void) | null = null;
  #gone: (() => void) | null = null;

  /**
   * Nothing is sent before the first write.
   * @param gone called when the reader goes away before the end.
   */
  constructor(
    response: ServerResponse,
    headers: Readonly<Record<string, string>> = {},
    gone: (() => void) | null = null,
  ) {
    this.#response = response;
    this.#headers = headers;
    this.#gone = gone;
    response.on("drain", () => {
      this.#behind = false;
      this.#wakeUp();
    });
    response.on("close", () => {
      this.#closed = true;
      this.#wakeUp();
      this.#gone?.();
      this.#gone = null;
    });
  }

  /** Whether the response has ended or the client has disconnected. */
  get closed(): boolean {
    return this.#closed;
  }

  get queuedBytes(): number {
    return this.#response.writableLength;
  }

  /** @returns false when the reader is behind. */
  write(text: string | Uint8Array): boolean {
    if (this.#closed) return true;
    if (!this.#response.headersSent) {
      this.#response.writeHead(200, { "content-type": ndjson, ...unbuffered, ...this.#headers });
    }
    if (!this.#response.write(text)) this.#behind = true;
    return !this.#behind;
  }

  end(text: string): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#gone = null;
    this.#wakeUp();
    if (!this.#response.headersSent) {
      // This is the whole response: send it in one write, without chunked encoding.
      this.#response.writeHead(200, {
        "content-type": ndjson,
        ...this.#headers,
        "content-length": Buffer.byteLength(text),
      });
    }
    this.#response.end(text);
  }

  /** Disconnects a reader that does not read the rest of the response in time. */
  destroyAfter(ms: number): void {
    const timer = setTimeout(() => this.#response.destroy(), ms);
    timer.unref();
    this.#response.on("close", () => clearTimeout(timer));
  }

  /** Resolves when the reader has caught up or disconnected. @returns false if `timeoutMs` passed first. */
  drained(timeoutMs: number): Promise<boolean> {
    if (this.#closed || !this.#behind) return Promise.resolve(true);
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        this.#wake = null;
        resolve(false);
      }, timeoutMs);
      this.#wake = () => {
        clearTimeout(timer);
        resolve(true);
      };
    });
  }

  #wakeUp(): void {
    this.#wake?.();
    this.#wake = null;
  }
}
