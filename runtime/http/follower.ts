/** One client that follows a live query or a table, until it disconnects, loses access, or the node stops. */
import { asServiceError } from "./api-error.ts";
import type { Writable } from "node:stream";
import type { LiveSubscription } from "../service/live.ts";
import type { ServiceError } from "../service/node-service.ts";
import type { ApiContext, Ending } from "./api-context.ts";
import { streamErrorJson } from "./error-answer.ts";
import { bytesOf, chunkOf, type Form, plain } from "./live-lines.ts";
import type { Outlet } from "./outlets.ts";

/** Proxies close idle connections. Browsers do not pass these keep-alives on to the page. */
const browserBeatMs = 15_000;
const comment = ":\n\n";
const ping = Buffer.from([0x89, 0]);

export interface FollowerOptions {
  /** Whether errors include code and hint, and the client gets the reason when a stream is aborted. */
  readonly fullErrors: boolean;
  /** A heartbeat is sent after this much silence; null for no heartbeats. */
  readonly heartbeatMs: number | null;
}

export class Follower implements Ending {
  readonly #ctx: Pick<ApiContext, "streams" | "live" | "turns">;
  readonly #options: FollowerOptions;
  #outlet: Outlet | null = null;
  #followed: LiveSubscription | null = null;
  /** Output that waits for a later turn of the event loop. */
  #waiting: Buffer[] | null = null;
  #heartbeat: NodeJS.Timeout | null = null;
  #isOver = false;
  /** The reason, if `end` was called before `open`. */
  #earlyError: ServiceError | null = null;
  /** The number of the last change sent to the client. */
  last = 0;

  /** @throws ServiceError if there are too many live streams. */
  constructor(ctx: Pick<ApiContext, "streams" | "live" | "turns">, options: FollowerOptions) {
    ctx.streams.enter();
    ctx.live.add(this);
    this.#ctx = ctx;
    this.#options = options;
  }

  /** Null before the stream opens and after it ends. */
  get form(): Form | null {
    return this.#isOver || this.#outlet === null ? null : this.#outlet.form;
  }

  /** The id of the subscription. */
  get id(): string {
    return this.#followed?.id ?? "";
  }

  get queuedBytes(): number {
    return this.#outlet?.out.writableLength ?? 0;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  /** Attaches the outlet. Writes before this call are dropped. */
  open(outlet: Outlet, followed: LiveSubscription): void {
    this.#outlet = outlet;
    this.#followed = followed;
    const { heartbeatMs } = this.#options;
    const { framing, chunked } = outlet.form;
    if (heartbeatMs !== null || framing !== "lines") {
      const silent =
        framing === "messages" ? ping : Buffer.from(chunked ? chunkOf(comment) : comment);
      this.#heartbeat = setTimeout(() => {
        // No heartbeat is needed while output is pending.
        if (outlet.out.writableNeedDrain) this.#heartbeat?.refresh();
        else if (heartbeatMs === null) void this.write(silent);
        else void this.write(bytesOf([plain(`{"alive":${this.last}}`)], outlet.form));
      }, heartbeatMs ?? browserBeatMs);
    }
    if (this.#earlyError !== null) this.end(this.#earlyError);
  }

  /**
   * @param most how many bytes may be buffered before the client counts as behind.
   * @returns a promise if the client is behind; it resolves once the client catches up or disconnects.
   */
  write(bytes: Buffer, most = 0): void | Promise<void> {
    const outlet = this.#outlet;
    if (outlet === null || this.#isOver) return;
    this.#heartbeat?.refresh();
    if (this.#waiting !== null) this.#waiting.push(bytes);
    else if (this.#ctx.turns.take()) outlet.out.write(bytes);
    else {
      this.#waiting = [bytes];
      this.#ctx.turns.wait(() => this.#writeWaiting());
    }
    const { out } = outlet;
    if (out.writableNeedDrain && out.writableLength > most) return drained(out);
  }

  /** Corks the output until the next tick, so that the following writes are sent together. */
  gather(): void {
    const out = this.#outlet?.out;
    out?.cork();
    process.nextTick(() => out?.uncork());
  }

  #writeWaiting(): void {
    const waiting = this.#waiting;
    const outlet = this.#outlet;
    this.#waiting = null;
    if (waiting === null || outlet === null) return;
    // Send the backlog in one write, so that a longer backlog takes no more time.
    outlet.out.cork();
    for (const bytes of waiting) outlet.out.write(bytes);
    outlet.out.uncork();
  }

  /** Ends the stream with an error. */
  end(why: ServiceError): void {
    if (this.#isOver) return;
    const outlet = this.#outlet;
    if (outlet === null) {
      this.#earlyError ??= why;
      return;
    }
    const told = asServiceError(why);
    const comesBack = told.code === "shutting_down" || told.code === "slow_consumer";
    const { fullErrors } = this.#options;
    // Drop pending output: the client may have lost the right to see it.
    this.#waiting = null;
    // An EventSource reconnects even after a clean end. With its id cleared, it starts over or is refused.
    const id = comesBack ? null : "";
    const json = streamErrorJson(told, fullErrors);
    const last = comesBack && !fullErrors ? null : bytesOf([{ json, id }], outlet.form);
    this.close();
    if (comesBack) outlet.break(last);
    else if (last !== null) outlet.end(last);
  }

  /** Cleans up after the client has disconnected or the stream has ended. */
  close(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#waiting = null;
    if (this.#heartbeat !== null) clearTimeout(this.#heartbeat);
    this.#followed?.stop();
    this.#ctx.live.delete(this);
    this.#ctx.streams.leave();
  }
}

async function drained(out: Writable): Promise<void> {
  await new Promise<void>((resolve) => {
    const done = (): void => {
      out.off("drain", done);
      out.off("close", done);
      resolve();
    };
    out.on("drain", done);
    out.on("close", done);
  });
}
