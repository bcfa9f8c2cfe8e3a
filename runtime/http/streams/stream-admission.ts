/**
 * Lets clients that open live streams in one by one. Thousands may come at once, as after a restart. They wait here,
 * where they cost little, so that other requests go first. Those that ask for the same take turns with the others.
 */
import type { IncomingMessage, RequestListener } from "node:http";
import type { Socket } from "node:net";
import { RoundRobin } from "../../process/round-robin.ts";
import type { Arrivals } from "./arrivals.ts";

const streamPath = /^\/v1\/(?:subscriptions|updates)\b/;
/** So much of a request tells whether it is like another. */
const comparedBytes = 1024;

/** The most newcomers that have been let in and have no answer yet. More would only queue in the live process. */
const mostInside = 8;
/** One that has no answer after this long waits for a reader, and leaves its place to the next. */
const insideMs = 25;
/** One with a long statement takes a further place, and as much more time, for each so many bytes. */
const bytesOfPlace = 32 * 1024;
/** While connections keep coming, one is let in only this often. */
const whileArrivingMs = 10;

export class Newcomers {
  readonly #mostWaiting: number;
  readonly #waiting = new RoundRobin<() => void>();
  readonly #inside = new Map<object, { readonly places: number; readonly untilMs: number }>();
  /** The connections whose first request has waited already. */
  readonly #waited = new WeakSet<Socket>();
  #isTurnScheduled = false;
  /** Set while all places are taken. */
  #timer: NodeJS.Timeout | null = null;
  readonly #areArriving: () => boolean;
  #lastInMs = -Infinity;

  /** @param mostWaiting the limit on live streams. Further newcomers go in at once, to be served or refused. */
  constructor(mostWaiting: number, arrivals: Arrivals) {
    this.#areArriving = arrivals.watch();
    this.#mostWaiting = mostWaiting;
  }

  stop(): void {
    this.#waiting.clear();
  }

  /** For a new HTTP/1.1 connection, which costs far less before it is parsed. @param head its first bytes. */
  connection(socket: Socket, head: Buffer, serve: () => void): void {
    const text = head.toString("latin1", 0, comparedBytes);
    if (!streamPath.test(text.slice(text.indexOf(" ") + 1))) {
      serve();
      return;
    }
    this.#waited.add(socket);
    this.#add(withoutConstants(text), () => {
      if (!socket.destroyed) serve();
    });
  }

  /** For requests on connections of any kind. */
  before(handler: RequestListener): RequestListener {
    return (request, response) => {
      if (!streamPath.test(request.url ?? "")) return handler(request, response);
      let isOver = false;
      // A response that has become a stream says "close" too.
      response.once("close", () => {
        isOver = true;
        if (this.#inside.delete(response)) this.#scheduleTurn();
      });
      const serve = (): void => {
        if (isOver) return;
        this.#enter(response, Number(request.headers["content-length"] ?? 0));
        handler(request, response);
      };
      if (this.#waited.delete(request.socket)) serve();
      else this.#add(groupOf(request), serve);
    };
  }

  /** For one of many streams on a connection. @param begin resolves once it has an answer, and never rejects. */
  stream(group: string, bytes: number, begin: () => Promise<void>): void {
    this.#add(group, () => {
      this.#enter(begin, bytes);
      void begin().then(() => {
        if (this.#inside.delete(begin)) this.#scheduleTurn();
      });
    });
  }

  #enter(newcomer: object, bytes: number): void {
    const places = 1 + Math.min(Math.floor(bytes / bytesOfPlace), mostInside);
    this.#inside.set(newcomer, { places, untilMs: performance.now() + places * insideMs });
  }

  #add(group: string, serve: () => void): void {
    if (this.#waiting.size >= this.#mostWaiting) {
      serve();
      return;
    }
    this.#waiting.push(serve, group);
    if (!this.#isTurnScheduled && this.#timer === null) this.#turn();
  }

  #scheduleTurn(): void {
    if (this.#isTurnScheduled) return;
    this.#isTurnScheduled = true;
    setImmediate(() => this.#turn());
  }

  #turn(): void {
    this.#isTurnScheduled = false;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const nowMs = performance.now();
    let taken = 0;
    for (const [response, { places, untilMs }] of this.#inside) {
      if (nowMs < untilMs) taken += places;
      else this.#inside.delete(response);
    }
    if (this.#waiting.size === 0) return;
    if (taken >= mostInside) {
      this.#timer = setTimeout(() => this.#scheduleTurn(), insideMs / mostInside);
      return;
    }
    this.#scheduleTurn();
    if (this.#areArriving() && nowMs - this.#lastInMs < whileArrivingMs) return;
    this.#lastInMs = nowMs;
    this.#waiting.shift()?.();
  }
}

/** Its body has not been read, so all requests of one HTTP/2 connection are alike. */
function groupOf({ url = "", headers, httpVersionMajor, socket }: IncomingMessage): string {
  const what = httpVersionMajor >= 2 ? socket.remotePort : withoutConstants(url);
  return `${socket.remoteAddress} ${headers.authorization} ${what}`;
}

/** Leaves out numbers, ids and texts in quotes. */
function withoutConstants(text: string): string {
  return text.slice(0, comparedBytes).replace(/'[^']*'|[\da-f-]{36}|\d+/g, "");
}
