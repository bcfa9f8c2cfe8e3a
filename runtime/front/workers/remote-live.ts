/** Live queries in an API worker. The main process owns them, and sends each event once for all subscribers here. */
import type {
  LiveEvent,
  LiveInfo,
  LiveQueries,
  LiveRequest,
  LiveSink,
  LiveStart,
  LiveSubscription,
  RowUpdate,
  ShownTables,
  UpdateSink,
} from "../../engine/service/live.ts";
import { onAbortDuring } from "../../engine/service/on-abort.ts";
import { errorOf, type PlainError } from "../../engine/service/result.ts";
import type { Calls } from "../../base/process/rpc.ts";
import type { Found, MainCalls, SinkNumber, SinkEvent, ToMain, ToWorker } from "./messages.ts";

/** Delivers events to one subscriber in order, and asks the main process to wait while it is behind. */
class Listener {
  readonly #take: (sinkEvent: SinkEvent) => void | Promise<void>;
  readonly #end: LiveSink["end"];
  readonly #isBehind: (isBehind: boolean) => void;
  /** Events that arrived since the subscriber fell behind. */
  #waiting: SinkEvent[] | null = null;

  constructor(
    take: (sinkEvent: SinkEvent) => void | Promise<void>,
    end: LiveSink["end"],
    isBehind: (isBehind: boolean) => void,
  ) {
    this.#take = take;
    this.#end = end;
    this.#isBehind = isBehind;
  }

  deliver(sinkEvent: SinkEvent): void {
    if (this.#waiting !== null) {
      this.#waiting.push(sinkEvent);
      return;
    }
    const taken = this.#take(sinkEvent);
    if (taken !== undefined) void this.#catchUp(taken);
  }

  async #catchUp(taken: Promise<void>): Promise<void> {
    const waiting: SinkEvent[] = [];
    this.#waiting = waiting;
    this.#isBehind(true);
    await taken;
    for (let sinkEvent = waiting.shift(); sinkEvent !== undefined; sinkEvent = waiting.shift()) {
      await this.#take(sinkEvent);
    }
    this.#waiting = null;
    this.#isBehind(false);
  }

  end(why: Parameters<LiveSink["end"]>[0]): void {
    this.#end(why);
  }
}

function deliver(sink: LiveSink, sinkEvent: LiveEvent | ShownTables): void | Promise<void> {
  return sinkEvent.type === "shown" ? sink.announce?.(sinkEvent) : sink.take(sinkEvent);
}

export class RemoteLive implements LiveQueries {
  readonly #calls: Calls<MainCalls, PlainError>;
  readonly #send: (message: ToMain) => void;
  readonly #listeners = new Map<SinkNumber, Listener>();
  /** Subscribers that have fallen behind or caught up since the last report. */
  #behind = new Map<SinkNumber, boolean>();
  readonly #nextSink: () => SinkNumber;

  constructor(
    calls: Calls<MainCalls, PlainError>,
    send: (message: ToMain) => void,
    nextSink: () => SinkNumber,
  ) {
    this.#calls = calls;
    this.#send = send;
    this.#nextSink = nextSink;
  }

  subscribe(
    request: LiveRequest,
    start: LiveStart,
    sink: LiveSink,
    signal?: AbortSignal,
  ): Promise<LiveSubscription> {
    return this.#follow(
      (sinkEvent) => deliver(sink, sinkEvent as LiveEvent | ShownTables),
      sink,
      (number) => this.#calls.call("subscribe", request, start, number),
      signal,
    );
  }

  resume(id: string, start: LiveStart, sink: LiveSink): Promise<LiveSubscription> {
    return this.#follow(
      (sinkEvent) => deliver(sink, sinkEvent as LiveEvent | ShownTables),
      sink,
      (number) => this.#calls.call("resume", id, start, number),
    );
  }

  watch(table: string, from: number | null, sink: UpdateSink): Promise<LiveSubscription> {
    return this.#follow(
      (sinkEvent) => sink.take(sinkEvent as readonly RowUpdate[]),
      sink,
      (number) => this.#calls.call("watch", table, from, number),
    );
  }

  find(id: string): Promise<LiveRequest | null> {
    return this.#calls.call("find", id);
  }

  list(): Promise<readonly LiveInfo[]> {
    return this.#calls.call("list");
  }

  async #follow(
    take: (sinkEvent: SinkEvent) => void | Promise<void>,
    sink: Pick<LiveSink, "end">,
    ask: (number: SinkNumber) => Promise<Found>,
    signal?: AbortSignal,
  ): Promise<LiveSubscription> {
    const number = this.#nextSink();
    const listener = new Listener(
      take,
      (why) => sink.end(why),
      (isBehind) => this.#notePace(number, isBehind),
    );
    this.#listeners.set(number, listener);
    const stop = (): void => {
      if (this.#listeners.delete(number)) this.#send({ type: "stop", sink: number });
    };
    try {
      return { ...(await onAbortDuring(ask(number), signal, stop)), stop };
    } catch (error) {
      this.#listeners.delete(number);
      throw error;
    }
  }

  /** Thousands may fall behind with one event, so they are reported in one message. */
  #notePace(number: SinkNumber, isBehind: boolean): void {
    if (this.#behind.size === 0) setImmediate(() => this.#reportPace());
    this.#behind.set(number, isBehind);
  }

  #reportPace(): void {
    if (this.#behind.size === 0) return;
    this.#send({ type: "pace", behind: this.#behind });
    this.#behind = new Map();
  }

  /** Deferred to a later turn of the event loop, so that a new subscriber opens its stream first. */
  take(message: Extract<ToWorker, { readonly type: "deliver" | "end" }>): void {
    setImmediate(() => {
      if (message.type === "end") {
        const listener = this.#listeners.get(message.sink);
        this.#listeners.delete(message.sink);
        listener?.end(errorOf(message.error));
        return;
      }
      for (const [sinkEvent, sinks] of message.events) {
        for (const sink of sinks) this.#listeners.get(sink)?.deliver(sinkEvent);
      }
      this.#reportPace();
      this.#send({ type: "delivered", frame: message.frame });
    });
  }
}
