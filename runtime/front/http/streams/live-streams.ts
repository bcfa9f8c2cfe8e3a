/** Serves two HTTP streams that run until the client disconnects: membership changes, and the node's live trace. */
import { type ApiError, asApiError } from "../api-error.ts";
import type { HeldRight } from "../../../engine/service/held-rights.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { Access } from "../../../engine/service/permissions.ts";
import type { ApiContext, OpenStream } from "../api-context.ts";
import { callerOf, type Exchange } from "../exchange.ts";
import { LineStream, withMarks } from "./line-stream.ts";
import * as queryStrings from "../routes/query-strings.ts";
import { memberBody } from "../routes/status.ts";

/** The buffer limit for a slow client. Beyond it the stream ends with `slow_consumer`. */
const maxQueuedBytes = 8 * 1024 * 1024;

/** How long a client whose stream was cut off has to read the final error line. */
const lingerMs = 30_000;

/** `GET /v1/members?watch=true` */
export function watchMembers(ctx: ApiContext, exchange: Exchange, heartbeatSeconds?: number): void {
  const stream = new LiveStream(ctx, exchange, "token");
  const { node } = ctx.service;
  const follow = (): void => {
    stream.follow(() => {
      for (const member of node.members()) stream.line(memberLine(member));
      stream.line('{"ready":true}\n');
      const unwatch = node.onMember((member) => stream.line(memberLine(member)));
      const beat = (): void => stream.line('{"alive":0}\n');
      const timer = heartbeatSeconds && setInterval(beat, heartbeatSeconds * 1000);
      return () => {
        unwatch();
        clearInterval(timer);
      };
    });
  };
  const renewed = node.renew?.();
  if (renewed === undefined) follow();
  else void renewed.then(follow, (error: unknown) => stream.end(asApiError(error)));
}

function memberLine(member: Parameters<typeof memberBody>[0]): string {
  return `${JSON.stringify({ member: memberBody(member) })}\n`;
}

/** `GET /v1/trace?planes=gossip,sync` */
export function followTrace(ctx: ApiContext, exchange: Exchange): void {
  const { planes } = queryStrings.trace.read(exchange);
  const shown = planes === undefined ? null : new Set(planes);
  let last = "";
  const stream = new LiveStream(ctx, exchange, "reader", () => ({
    t: timeOf(last),
    k: "error",
  }));
  stream.follow(() =>
    ctx.service.node.onTrace((line) => {
      last = line;
      stream.line(line);
    }, shown),
  );
}

/** The time of a trace line; 0 for the header, which has none. */
function timeOf(line: string): number {
  return Number(/^\{"t":(\d+),/.exec(line)?.[1] ?? "0");
}

/** Gathers the lines of one turn of the event loop into one write. */
class LiveStream implements OpenStream {
  readonly #ctx: ApiContext;
  readonly #lines: LineStream;
  #text = "";
  #timer: NodeJS.Immediate | null = null;
  #stop: (() => void) | null = null;
  readonly #head: () => object;
  readonly #held: HeldRight;

  /**
   * @param access the right that the client must hold for as long as the stream runs.
   * @param head the first fields of the final error line.
   * @throws ServiceError if there are too many live streams.
   */
  constructor(
    ctx: ApiContext,
    exchange: Exchange,
    access: Access,
    head: () => object = () => ({}),
  ) {
    this.#head = head;
    ctx.service.streams.enter();
    this.#ctx = ctx;
    exchange.takeOver();
    this.#lines = new LineStream(exchange.response, withMarks, () => this.#leave());
    ctx.live.add(this);
    this.#held = ctx.service.hold(callerOf(exchange), access);
    this.#held.signal.addEventListener("abort", () => {
      // Drop unsent output: the client has lost the right to see it.
      this.#text = "";
      this.end(this.#held.signal.reason as ServiceError);
      this.#lines.destroyAfter(lingerMs);
    });
  }

  get queuedBytes(): number {
    return this.#lines.queuedBytes;
  }

  /** @param begin sends the current state and subscribes to changes; returns a function that unsubscribes. */
  follow(begin: () => () => void): void {
    const stop = begin();
    this.#flush();
    if (this.#lines.closed) stop();
    else this.#stop = stop;
  }

  line(line: string): void {
    if (this.#lines.closed) return;
    this.#text += line;
    if (this.#lines.queuedBytes + this.#text.length > maxQueuedBytes) {
      this.#text = "";
      const why = "the client is reading too slowly; reconnect to continue";
      this.end(new ServiceError("slow_consumer", why));
      this.#lines.destroyAfter(lingerMs);
      return;
    }
    this.#timer ??= setImmediate(() => {
      this.#timer = null;
      this.#flush();
    });
  }

  #flush(): void {
    const text = this.#text;
    this.#text = "";
    if (text !== "") this.#lines.write(text);
  }

  end({ code, message: error }: ApiError): void {
    if (this.#lines.closed) return;
    this.#lines.end(`${this.#text}${JSON.stringify({ ...this.#head(), error, code })}\n`);
    this.#text = "";
    this.#leave();
  }

  #leave(): void {
    if (!this.#ctx.live.delete(this)) return;
    this.#held.release();
    this.#ctx.service.streams.leave();
    if (this.#timer !== null) clearImmediate(this.#timer);
    this.#stop?.();
    this.#stop = null;
  }
}
