/**
 * Multiplexes all streams between a browser page and a node, such as live queries, on one WebSocket (`/v1/streams`). Where a proxy
 * passes no WebSocket, the streams that are opened together share one HTTP response instead.
 */
import { linesOf, type Request, type Stream } from "./exchange.ts";
import { Mailbox } from "./mailbox.ts";
import { brokenOff, errorOf, type PatinaError, parseResponse, Reopen } from "./patina-error.ts";

/** The maximum length of a message, in characters. The node accepts messages of up to 256 kB. */
const longestMessage = 80_000;
/** Statuses of Corrosion, or of a proxy that does not pass the request on. */
const unsupported: ReadonlySet<number> = new Set([403, 404, 405, 413]);
/** After a node turns out to lack `/v1/streams`, the route is not tried again for this long. */
const unsupportedMs = 60_000;

/** The part of the connection to a node that is used here. */
interface Connection {
  readonly heartbeat: string;
  readonly silenceMs: number;
  open(request: Request): Promise<Stream>;
  socket(request: Request): Promise<Stream | null>;
}

interface Channel {
  readonly number: number;
  readonly message: string;
  readonly mailbox: Mailbox;
  /** Resolves with the stream, or with null if it needs a connection of its own. */
  readonly opened: PromiseWithResolvers<Stream | null>;
  carrier: Carrier | null;
}

/** The WebSocket or HTTP response that carries several streams. */
interface Carrier {
  readonly channels: Map<number, Channel>;
  readonly stop: AbortController;
  send: ((message: string) => void) | null;
  /** How many of a response's streams were closed. The node cannot be notified, and keeps sending them. */
  closed: number;
}

interface Head {
  readonly stream: number;
  readonly subscription?: string;
  readonly status?: number;
  readonly end?: true;
}

export class SharedStreams {
  readonly #connection: Connection;
  readonly #node: URL;
  readonly #carriers = new Set<Carrier>();
  /** The channels that have no carrier yet. */
  readonly #waiting = new Set<Channel>();
  #isConnecting = false;
  #lastNumber = 0;
  #unsupportedUntilMs = 0;

  constructor(connection: Connection, node: URL) {
    this.#connection = connection;
    this.#node = node;
  }

  /** @returns null if the stream needs a connection of its own. @throws PatinaError, Reopen, or the signal's reason. */
  async open({ path, body, signal }: Request): Promise<Stream | null> {
    signal?.throwIfAborted();
    const number = ++this.#lastNumber;
    const message = JSON.stringify({ open: number, path, body });
    if (message.length > longestMessage || performance.now() < this.#unsupportedUntilMs)
      return null;
    const opened = Promise.withResolvers<Stream | null>();
    const channel: Channel = { number, message, mailbox: new Mailbox(), opened, carrier: null };
    signal?.addEventListener("abort", () => this.#close(channel, signal.reason), { once: true });
    const socket = [...this.#carriers].find(({ send }) => send !== null);
    if (socket !== undefined) attach(channel, socket);
    else {
      this.#waiting.add(channel);
      if (!this.#isConnecting) void this.#connect();
    }
    return await opened.promise;
  }

  async #connect(): Promise<void> {
    const connection = this.#connection;
    this.#isConnecting = true;
    // Streams cannot be added to a response. To keep at most two responses, the streams of the
    // smaller one are reopened together with the new ones.
    const [, smaller] = [...this.#carriers].toSorted((a, b) => b.channels.size - a.channels.size);
    if (smaller !== undefined) this.#drop(smaller, new Reopen());
    // Collects the streams opened in one render, and those that are just being moved.
    await new Promise((resolve) => setTimeout(resolve, 0));
    const stop = new AbortController();
    const path = `/v1/streams?${connection.heartbeat}`;
    const request = { method: "GET", path, node: this.#node, signal: stop.signal } as const;
    const isFirst = this.#carriers.size === 0 && this.#waiting.size > 0;
    const socket = isFirst ? await connection.socket(request) : null;
    this.#isConnecting = false;
    if (this.#waiting.size === 0) return stop.abort();
    const carrier: Carrier = { channels: new Map(), stop, send: socket?.send ?? null, closed: 0 };
    this.#carriers.add(carrier);
    for (const channel of this.#waiting) attach(channel, carrier);
    this.#waiting.clear();
    const post = (): Promise<Stream> => {
      const body = `[${Array.from(carrier.channels.values(), ({ message }) => message).join(",")}]`;
      return connection.open({ ...request, method: "POST", body, limitMs: connection.silenceMs });
    };
    try {
      await this.#read(carrier, socket ?? (await post()));
    } catch (error) {
      if (unsupported.has((error as PatinaError).status)) {
        this.#unsupportedUntilMs = performance.now() + unsupportedMs;
        for (const { opened } of carrier.channels.values()) opened.resolve(null);
      }
      this.#drop(carrier, error);
    }
  }

  async #read(carrier: Carrier, stream: Stream): Promise<never> {
    stream.expectHeartbeats(true);
    let current: Channel | undefined;
    for await (const { lines } of linesOf(stream)) {
      for (const line of lines) {
        if (line.startsWith('{"stream":')) current = this.#head(carrier, line);
        else if (line.startsWith("{")) current?.mailbox.add(`${line}\n`);
        else parseResponse(() => JSON.parse(line) as unknown);
      }
    }
    throw brokenOff("the stream has ended");
  }

  /** @returns the channel whose lines follow. @throws PatinaError if the node ends the connection. */
  #head(carrier: Carrier, line: string): Channel | undefined {
    const { stream, subscription, status, end } = parseResponse(() => JSON.parse(line) as Head);
    if (stream === 0 && status !== undefined) {
      // The node closes a connection without streams, possibly just as a new stream is requested.
      throw status === 408 ? new Reopen() : errorOf(status, line);
    }
    const channel = carrier.channels.get(stream);
    if (channel === undefined) return undefined;
    if (subscription !== undefined) {
      channel.opened.resolve({
        status: 200,
        header: (name) => (name === "corro-query-id" ? subscription : null),
        parts: () => channel.mailbox.parts(() => this.#close(channel, null)),
        hasMarks: true,
        // The carrier's heartbeats cover all its streams.
        expectHeartbeats: () => {},
      });
    } else if (status !== undefined || end === true) {
      this.#close(channel, status === undefined ? null : errorOf(status, line), false);
    }
    return channel;
  }

  /** @param isOpen whether the node still sends the stream. */
  #close(channel: Channel, error: unknown, isOpen = true): void {
    const { carrier, number } = channel;
    this.#waiting.delete(channel);
    fail(channel, error);
    if (carrier?.channels.delete(number) !== true) return;
    if (isOpen && carrier.send === null) carrier.closed++;
    if (carrier.channels.size === 0 || carrier.closed > carrier.channels.size)
      this.#drop(carrier, new Reopen());
    else if (isOpen) carrier.send?.(JSON.stringify({ close: number }));
  }

  #drop(carrier: Carrier, error: unknown): void {
    this.#carriers.delete(carrier);
    for (const channel of carrier.channels.values()) fail(channel, error);
    carrier.channels.clear();
    carrier.stop.abort();
  }
}

function attach(channel: Channel, carrier: Carrier): void {
  channel.carrier = carrier;
  carrier.channels.set(channel.number, channel);
  carrier.send?.(channel.message);
}

function fail({ opened, mailbox }: Channel, error: unknown): void {
  opened.reject(error ?? brokenOff("the stream has ended"));
  mailbox.end(error);
}
