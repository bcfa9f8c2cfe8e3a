/**
 * Forwards the events of live queries from the main process to an API worker. An event for several of its clients crosses the pipe
 * once. A client that is behind causes backpressure, and so does a worker that cannot keep up.
 */
import type { LiveSubscription, LiveSink, UpdateSink } from "../../engine/service/live.ts";
import type { ServiceError } from "../../engine/service/node-service.ts";
import { plainError } from "../../engine/service/result.ts";
import type { Found, SinkNumber, SinkEvent, ToWorker } from "./messages.ts";

/** With more unacknowledged frames (batches of events) than this, the followers (subscribers) get backpressure. */
const maxFrames = 32;

interface Follower {
  /** Ends the follower's subscription, or cancels it if it has not started yet. */
  stop: () => void;
  isBehind: boolean;
  /** Promises that resolve once the worker has acknowledged `frame` and the client is not behind. */
  waiting: { readonly frame: number; readonly done: () => void }[];
}

export class LiveEndpoint {
  readonly #send: (message: ToWorker) => void;
  readonly #followers = new Map<SinkNumber, Follower>();
  /** The events of this turn of the event loop, each with its recipients. */
  #batch = new Map<SinkEvent, SinkNumber[]>();
  #frame = 0;
  #taken = 0;

  constructor(send: (message: ToWorker) => void) {
    this.#send = send;
  }

  /** @param follow starts the subscription that feeds the sink. @throws ServiceError */
  async follow(
    sink: SinkNumber,
    follow: (sink: LiveSink & UpdateSink, left: AbortSignal) => Promise<LiveSubscription>,
  ): Promise<Found> {
    const left = new AbortController();
    const follower: Follower = { stop: left.abort.bind(left), isBehind: false, waiting: [] };
    this.#followers.set(sink, follower);
    try {
      const to = {
        take: (sinkEvent: SinkEvent) => this.#enqueue(sink, follower, sinkEvent),
        announce: (sinkEvent: SinkEvent) => void this.#enqueue(sink, follower, sinkEvent),
        end: (why: ServiceError) => this.#end(sink, why),
      };
      const found = await follow(to, left.signal);
      // The client may have left meanwhile, or the worker exited.
      if (this.#followers.get(sink) === follower) follower.stop = () => found.stop();
      else found.stop();
      return { id: found.id, hash: found.hash, change: found.change };
    } catch (error) {
      this.#followers.delete(sink);
      throw error;
    }
  }

  stop(sink: SinkNumber): void {
    const follower = this.#followers.get(sink);
    if (follower === undefined) return;
    this.#followers.delete(sink);
    follower.stop();
    for (const { done } of follower.waiting.splice(0)) done();
  }

  /** Call when the worker has exited. */
  close(): void {
    for (const sink of this.#followers.keys()) this.stop(sink);
  }

  /** Records the worker's report that a client is behind or has caught up. */
  pace(sink: SinkNumber, isBehind: boolean): void {
    const follower = this.#followers.get(sink);
    if (follower === undefined) return;
    follower.isBehind = isBehind;
    this.#wake(follower);
  }

  /** Records that the worker has delivered everything up to this frame. */
  taken(frame: number): void {
    this.#taken = frame;
    for (const follower of this.#followers.values()) {
      if (follower.waiting.length > 0) this.#wake(follower);
    }
  }

  #wake(follower: Follower): void {
    if (follower.isBehind) return;
    const isTaken = ({ frame }: Follower["waiting"][number]): boolean => frame <= this.#taken;
    const over = follower.waiting.filter(isTaken);
    if (over.length === 0) return;
    follower.waiting = follower.waiting.filter((one) => !isTaken(one));
    for (const { done } of over) done();
  }

  #enqueue(sink: SinkNumber, follower: Follower, sinkEvent: SinkEvent): void | Promise<void> {
    if (this.#batch.size === 0) queueMicrotask(() => this.#flush());
    const all = this.#batch.get(sinkEvent);
    if (all === undefined) this.#batch.set(sinkEvent, [sink]);
    else all.push(sink);
    // Always wait for a page of rows, since the next follows at once. Wait for changes only if the receiver is behind.
    const isPage = "type" in sinkEvent && sinkEvent.type === "rows";
    const isLate = this.#frame - this.#taken > maxFrames;
    if (!isPage && !isLate && !follower.isBehind) return;
    const frame = this.#frame + 1;
    return new Promise((done) => follower.waiting.push({ frame, done }));
  }

  #flush(): void {
    if (this.#batch.size === 0) return;
    const events = [...this.#batch];
    this.#batch = new Map();
    this.#send({ type: "deliver", frame: ++this.#frame, events });
  }

  #end(sink: SinkNumber, why: ServiceError): void {
    if (!this.#followers.has(sink)) return;
    this.#flush();
    this.stop(sink);
    this.#send({ type: "end", sink, error: plainError(why) });
  }
}
