/** Prepared statements and portals, the named objects of the extended protocol, and how a portal's rows are sent. */
import { assert } from "../../../../core/base/assert.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import { withinAllowance } from "../../common/allowance.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import { type OpenAnswer, usualMs } from "../../../engine/service/client-service.ts";
import { PgError } from "../errors.ts";
import { bytesIn } from "../offload/jobs.ts";
import type { Translated } from "../sql/statement.ts";
import { encodeRow, transcoded } from "../types/rows.ts";
import { type Column, plainColumn } from "../types/types.ts";
import type { Connection } from "../wire/connection.ts";
import { type Cell, type Field, plain } from "../wire/outbox.ts";
import type { SessionState } from "./state.ts";

/** One statement of a client's text. It is translated anew when the schema has changed. @throws PgError */
export type Source = (parameterOids: readonly number[]) => Translated | Promise<Translated>;

export interface Prepared {
  /** Null for an empty query. */
  readonly source: Source | null;
  readonly declaredOids: readonly number[];
  /** What Describe answers. */
  readonly parameterOids: readonly number[];
  readonly fields: readonly Field[] | null;
}

/** The parameters as the client sent them, and the formats that it wants for the columns. */
export interface Binding {
  readonly values: readonly (Buffer | null)[];
  readonly valueFormats: readonly number[];
  readonly resultFormats: readonly number[];
}

export const unbound: Binding = { values: [], valueFormats: [], resultFormats: [] };

type Rows = readonly (readonly Value[])[];

export interface Result {
  readonly rows: Rows;
  /** Null if the values are already in the wire's format. */
  readonly columns: readonly Column[] | null;
  /** Builds the command tag, such as "SELECT 3", from the number of rows that the last Execute sent. */
  readonly tag: (rows: number) => string;
  /** The source of the rows that follow `rows`. */
  readonly more?: OpenAnswer;
}

/** Unread rows up to this size are covered by the memory that each portal is charged anyway. */
const fewBytes = 2048;

export class Portal {
  /** How many portals this process has made. Their numbers tell which came after a savepoint. */
  static made = 0;
  readonly number = ++Portal.made;
  readonly prepared: Prepared;
  readonly plan: Translated | null;
  readonly binding: Binding;
  /** The decoded parameters of a query. */
  readonly values: readonly Value[];
  isStarted = false;
  /** A cursor WITH HOLD belongs to the session once its transaction has committed. */
  lifetime: "transaction" | "unless rolled back" | "session" = "transaction";
  /** How many rows were read. */
  position = 0;
  #controller: AbortController | null = null;
  #result: Omit<Result, "rows"> | null = null;
  #rows: Rows = [];
  #next = 0;
  #batches: AsyncIterator<Rows> | null = null;
  #expiry: NodeJS.Timeout | undefined;

  constructor(
    prepared: Prepared,
    plan: Translated | null,
    binding: Binding,
    values: readonly Value[],
  ) {
    this.prepared = prepared;
    this.plan = plan;
    this.binding = binding;
    this.values = values;
  }

  /** Cancels the portal's query. Made on demand, since most queries are answered at once. */
  get controller(): AbortController {
    return (this.#controller ??= new AbortController());
  }

  /** Whether a reader still has rows for it. */
  get isReading(): boolean {
    return this.#batches !== null;
  }

  /** Whether it counts towards the limit on portals with unread rows. */
  get isOpen(): boolean {
    return this.isReading || this.#rows.length > fewBytes || bytesIn(this.#rows) > fewBytes;
  }

  open({ rows, ...result }: Result): void {
    assert(this.#result === null, "a portal runs once");
    this.#result = result;
    this.#rows = rows;
    this.#batches = result.more?.batches[Symbol.asyncIterator]() ?? null;
  }

  /** Sends the next rows, and then the command tag or PortalSuspended. @param maxRows 0 for all @throws PgError */
  async send(session: SessionState, maxRows: number): Promise<void> {
    const { out } = session.connection;
    const sent = await this.sendRows(session, maxRows, this.binding.resultFormats);
    if (maxRows <= 0 || sent < maxRows) return out.commandComplete(this.#opened.tag(sent));
    await this.suspend(session);
    out.plain(plain.portalSuspended);
  }

  get #opened(): Omit<Result, "rows"> {
    if (this.#result === null) throw new PgError("55000", "portal cannot be run again");
    return this.#result;
  }

  /** @returns how many it sent @throws PgError */
  sendRows(
    session: SessionState,
    maxRows: number,
    resultFormats: readonly number[],
  ): Promise<number> {
    const { connection } = session;
    const { out } = connection;
    const { columns } = this.#opened;
    const { encoding } = session.settings;
    const oids = encoding && this.prepared.fields?.map(({ type }) => type.oid);
    const send = (cells: readonly Cell[]): void =>
      out.dataRow(
        oids ? transcoded(cells, oids, resultFormats, (text) => encoding.encode(text)) : cells,
      );
    return this.each(connection, maxRows, (row) => {
      if (columns === null) return send(row as readonly Cell[]);
      return withinAllowance(
        (allowance) => send(encodeRow(columns, row, resultFormats, allowance)),
        async () =>
          send(await session.offload("encode", columns.map(plainColumn), row, resultFormats)),
      );
    });
  }

  /** Keeps the remaining rows for later, within the session's limits. @throws PgError */
  async suspend(session: SessionState): Promise<void> {
    // Reading ahead frees the reader at once if this was the last row, as it is for clients that fetch one row.
    if (this.#next === this.#rows.length && this.isReading) await this.#fetch();
    if (this.isOpen) session.keepOpen(this);
    if (!this.isReading) return;
    // A suspended query keeps a reader's snapshot, and with it the write-ahead log.
    this.#expiry = setTimeout(() => {
      this.controller.abort(new PgError("57014", "portal was not read for five minutes"));
      this.close();
    }, usualMs.transaction).unref();
  }

  /** Calls `write` for the next rows, no faster than the client reads. @returns how many @throws PgError */
  async each(
    connection: Connection,
    maxRows: number,
    write: (row: readonly Value[]) => void | Promise<void>,
  ): Promise<number> {
    clearTimeout(this.#expiry);
    this.#controller?.signal.throwIfAborted();
    let slice: TimeSlice | null = null;
    let sent = 0;
    const wanted = maxRows > 0 ? maxRows : Infinity;
    while (sent < wanted) {
      const row = this.#rows[this.#next];
      if (row === undefined) {
        if (!this.isReading) break;
        await this.#fetch();
        continue;
      }
      const writing = write(row);
      if (writing !== undefined) await writing;
      this.#next++;
      this.position++;
      sent++;
      if (!connection.isFull) continue;
      await connection.drain();
      if ((slice ??= new TimeSlice()).isOver) await slice.next();
      this.#controller?.signal.throwIfAborted();
    }
    if (this.#next === this.#rows.length) [this.#rows, this.#next] = [[], 0];
    return sent;
  }

  async #fetch(): Promise<void> {
    const next = await this.#batches?.next();
    // An aborted query may end like a complete one.
    this.#controller?.signal.throwIfAborted();
    this.#result?.more?.right.signal.throwIfAborted();
    if (next === undefined || next.done === true) this.close();
    else [this.#rows, this.#next] = [next.value, 0];
  }

  /** Frees the rows and the reader. */
  close(): void {
    clearTimeout(this.#expiry);
    this.#rows = [];
    this.#next = 0;
    if (this.#batches === null) return;
    this.#batches.return?.().catch(() => {});
    this.#batches = null;
    this.#result?.more?.close();
  }
}

/** What an entry costs beyond the message that made it, roughly. */
const entryBytes = 1024;

/** A session's prepared statements or portals, within a limit on their size. */
export class Named<T> {
  readonly #entries = new Map<string, { readonly value: T; readonly bytes: number }>();
  readonly #hold: (bytes: number) => void;
  #bytes = 0;

  /** @param hold throws if the entries may not take this many bytes. */
  constructor(hold: (bytes: number) => void) {
    this.#hold = hold;
  }

  get(name: string): T | undefined {
    return this.#entries.get(name)?.value;
  }

  remove(test: (value: T) => boolean): void {
    for (const [name, { value }] of this.#entries) if (test(value)) this.set(name, null);
  }

  /** @param value null removes the entry. @returns a function that undoes the change. @throws PgError */
  set(name: string, value: T | null, messageBytes = 0): () => void {
    const before = this.#entries.get(name);
    const bytes = value === null ? 0 : messageBytes + entryBytes;
    this.#hold(this.#bytes + bytes - (before?.bytes ?? 0));
    this.#put(name, value === null ? undefined : { value, bytes });
    return () => this.#put(name, before);
  }

  #put(name: string, entry: { readonly value: T; readonly bytes: number } | undefined): void {
    this.#bytes += (entry?.bytes ?? 0) - (this.#entries.get(name)?.bytes ?? 0);
    if (entry === undefined) this.#entries.delete(name);
    else this.#entries.set(name, entry);
  }

  clear(): void {
    if (this.#entries.size > 0) this.#entries.clear();
    this.#hold((this.#bytes = 0));
  }
}
