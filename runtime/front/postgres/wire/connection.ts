/** Wraps a PostgreSQL client's socket as a source of messages and a sink for answers. Neither direction buffers without limit. */
import type { Duplex } from "node:stream";
import { afterBatch } from "../../../base/process/time-slice.ts";
import { type Backlogs, discard, type InputBudget } from "../../common/client-memory.ts";
import { defaultTimeouts } from "../../common/client-timeouts.ts";
import { type PgError, toPgError } from "../errors.ts";
import { Inbox, type Message } from "./inbox.ts";
import { Outbox } from "./outbox.ts";

/** How much input is read ahead, and how much output is collected before it is sent. */
const bufferBytes = 64 * 1024;
/** A closed connection stays open this long, so that a reset does not discard its last message. */
const lingerMs = 1000;

/** The memory that all clients share. */
export interface Room {
  /** For long messages, pipelines and COPY data. */
  readonly budget: InputBudget;
  readonly backlogs: Backlogs;
}

export class Connection {
  readonly socket: Duplex;
  readonly out = new Outbox();
  readonly #inbox = new Inbox();
  readonly #hold: (bytes: number) => void;
  readonly #backlogs: Backlogs;
  #queuedBytes = 0;
  #wakeReader: (() => void) | null = null;
  #drained: PromiseWithResolvers<void> | null = null;
  /** Ends a client that holds memory with a long message that it never finishes. */
  #deadline: NodeJS.Timeout | undefined;
  #isClosed: boolean;
  /** Called once, when either side has closed the connection. */
  closed: () => void = () => {};

  constructor(socket: Duplex, { budget, backlogs }: Room) {
    this.#backlogs = backlogs;
    this.socket = socket;
    this.#hold = budget.share();
    this.#isClosed = socket.destroyed;
    socket.on("data", this.#received).on("drain", this.#wakeWriters).once("close", this.#ended);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The bytes received and not yet taken. */
  get unread(): number {
    return this.#inbox.length;
  }

  /** Whether enough output has been collected that the caller should `drain`. */
  get isFull(): boolean {
    return this.out.length >= bufferBytes || this.socket.writableNeedDrain;
  }

  /** The next message if it has arrived. See `Inbox.take`. An invalid or oversized one closes the connection. */
  take(types: string | null, maxBytes: number): Message | null {
    if (this.#isClosed) return null;
    try {
      const message = this.#inbox.take(types, maxBytes);
      // A statement's text may wait for the offload process, so it stays charged to the budget. Parameters count with their
      // portal.
      const isText = message?.type === "Q" || message?.type === "P";
      this.#hold(this.#inbox.length + (isText ? message.length : 0));
      if (message !== null) {
        clearTimeout(this.#deadline);
        this.#deadline = undefined;
      } else if (this.#inbox.length > bufferBytes)
        this.#deadline ??= setTimeout(
          () => this.socket.destroy(),
          defaultTimeouts.requestMs,
        ).unref();
      return message;
    } catch (error) {
      this.close(toPgError(error));
      return null;
    }
  }

  /** Sends what was collected, and waits for a message. @returns null if the connection has closed. */
  async next(
    types: string | null,
    maxBytes: number,
    signal?: AbortSignal,
  ): Promise<Message | null> {
    for (;;) {
      signal?.throwIfAborted();
      const message = this.take(types, maxBytes);
      if (message !== null || this.#isClosed) return message;
      afterBatch(() => this.flush());
      this.socket.resume();
      await new Promise<void>((resolve) => (this.#wakeReader = resolve));
    }
  }

  /** Makes a waiting `next` look at its signal. */
  wake(): void {
    this.#wakeReader?.();
    this.#wakeReader = null;
  }

  flush(): void {
    if (this.out.length === 0) return;
    const bytes = this.out.take();
    if (!this.#isClosed) this.socket.write(bytes);
    this.weigh();
  }

  /** Counts the output that the client has not read. @param queuedBytes more of it, which waits elsewhere */
  weigh(queuedBytes = this.#queuedBytes): void {
    this.#queuedBytes = queuedBytes;
    const bytes = queuedBytes + (this.socket.writableNeedDrain ? this.socket.writableLength : 0);
    this.#backlogs.set(this, this.#isClosed ? 0 : bytes, () => this.socket.destroy());
  }

  /** Sends what was collected, and waits until the client has read most of it or the connection has closed. */
  async drain(): Promise<void> {
    this.flush();
    if (this.#isClosed || !this.socket.writableNeedDrain) return;
    await (this.#drained ??= Promise.withResolvers()).promise;
  }

  /** Stops reading, so that TLS can take the socket over. */
  detach(): void {
    this.socket.off("data", this.#received).pause();
  }

  /** @param error sent as the last message. */
  close(error?: PgError): void {
    if (this.#isClosed) return;
    if (error !== undefined) this.out.report("FATAL", error);
    this.flush();
    discard(this.socket.off("data", this.#received).end());
    setTimeout(() => this.socket.destroy(), lingerMs).unref();
    this.#ended();
  }

  readonly #received = (chunk: Buffer): void => {
    this.#inbox.add(chunk);
    if (this.#wakeReader === null && this.#inbox.length >= bufferBytes) this.socket.pause();
    this.wake();
  };

  readonly #wakeWriters = (): void => {
    this.weigh();
    this.#drained?.resolve();
    this.#drained = null;
  };

  readonly #ended = (): void => {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#hold(0);
    clearTimeout(this.#deadline);
    this.wake();
    this.#wakeWriters();
    this.closed();
  };
}
