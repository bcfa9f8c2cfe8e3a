/** LISTEN and NOTIFY. Notifications stay on this node. A channel with a table's name also carries the table's updates. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { ClientService } from "../../../engine/service/client-service.ts";
import type { RowUpdate } from "../../../engine/service/live.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { Caller } from "../../../engine/service/permissions.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { PgError, toPgError } from "../errors.ts";
import type { Connection } from "../wire/connection.ts";
import { Outbox } from "../wire/outbox.ts";

const maxChannels = 1000;
/** The notifications that may wait for a client that is in a transaction, or does not read. */
const maxQueuedBytes = 8 * 2 ** 20;

export interface Notification {
  readonly channel: string;
  readonly payload: string;
}

/** @throws PgError */
export function checkNotification({ channel, payload }: Notification): void {
  if (channel === "") throw new PgError("22023", "channel name cannot be empty");
  if (Buffer.byteLength(channel) > 63) throw new PgError("22023", "channel name too long");
  if (Buffer.byteLength(payload) >= 8000) throw new PgError("22023", "payload string too long");
}

export class Channels {
  readonly #listeners = new Map<string, Set<Listening>>();

  add(channel: string, listening: Listening): void {
    this.#listeners.set(channel, (this.#listeners.get(channel) ?? new Set()).add(listening));
  }

  remove(channel: string, listening: Listening): void {
    const listeners = this.#listeners.get(channel);
    if (listeners?.delete(listening) === true && listeners.size === 0)
      this.#listeners.delete(channel);
  }

  notify(processId: number, { channel, payload }: Notification): void {
    const out = new Outbox();
    out.notification(processId, channel, payload);
    const message = out.take();
    for (const listening of this.#listeners.get(channel) ?? []) void listening.deliver(message);
  }
}

/** The channels of one session. */
export class Listening {
  readonly #channels: Channels;
  readonly #connection: Connection;
  readonly #service: ClientService;
  readonly #caller: Caller;
  /** For each channel, what stops the updates of its table. */
  readonly #stops = new Map<string, () => void>();
  #queued: Outbox | null = null;
  #sent: PromiseWithResolvers<void> | null = null;
  #isIdle = false;

  constructor(channels: Channels, connection: Connection, service: ClientService, caller: Caller) {
    this.#channels = channels;
    this.#connection = connection;
    this.#service = service;
    this.#caller = caller;
  }

  /** Notifications are sent only between transactions. */
  set isIdle(isIdle: boolean) {
    this.#isIdle = isIdle;
    if (!isIdle || this.#queued === null) return;
    this.#connection.out.raw(this.#queued.take());
    this.#connection.weigh(0);
    void this.#connection.drain().then(this.#sent?.resolve);
    this.#queued = this.#sent = null;
  }

  /** Checks a LISTEN. @returns what carries it out at the commit. @throws PgError, ServiceError */
  async prepare(channel: string): Promise<() => Promise<void>> {
    const isTable = await this.#isTable(channel);
    return async () => {
      if (this.#stops.has(channel) || this.#connection.isClosed) return;
      if (this.#stops.size >= maxChannels)
        throw new PgError("54000", `too many channels: the limit is ${maxChannels} for a session`);
      this.#stops.set(channel, isTable ? await this.#watch(channel) : () => {});
      this.#channels.add(channel, this);
    };
  }

  /** @param channel null for all. */
  stop(channel: string | null): void {
    for (const name of channel === null ? this.#stops.keys() : [channel]) {
      this.#stops.get(name)?.();
      this.#stops.delete(name);
      this.#channels.remove(name, this);
    }
  }

  /** Resolves once the client has taken the messages. */
  deliver(messages: Buffer): Promise<void> {
    const { promise } = (this.#sent ??= Promise.withResolvers());
    const queued = (this.#queued ??= new Outbox()).raw(messages);
    if (queued.length + this.#connection.socket.writableLength > maxQueuedBytes + messages.length) {
      const hint = "Read notifications as they arrive, and end transactions sooner.";
      this.#connection.close(new PgError("54000", "too many unread notifications", { hint }));
    } else if (this.#isIdle) this.isIdle = true;
    else this.#connection.weigh(queued.length);
    return promise;
  }

  async #isTable(name: string): Promise<boolean> {
    const statement = { sql: `SELECT 1 FROM ${quoteName(name)}`, parameters: [] };
    try {
      const { inspection } = await this.#service.permissions.statement(this.#caller, statement);
      return inspection.type === "statement" && inspection.reads.join() === foldCase(name);
    } catch (error) {
      if (error instanceof ServiceError && error.code === "sql") return false;
      throw error;
    }
  }

  async #watch(table: string): Promise<() => void> {
    const { streams, live } = this.#service;
    const take = (updates: readonly RowUpdate[]): Promise<void> => {
      const out = new Outbox();
      for (const { type, key } of updates)
        out.notification(0, table, `{"type":"${type}","key":${key}}`);
      return this.deliver(out.take());
    };
    // The protocol cannot end one channel, and a client must not believe that it still hears everything.
    const end = (why: ServiceError): void => this.#connection.close(toPgError(why));
    streams.enter();
    try {
      const watch = await live.watch(this.#caller, table, null, { take, end });
      return () => {
        watch.stop();
        streams.leave();
      };
    } catch (error) {
      streams.leave();
      throw error;
    }
  }
}
