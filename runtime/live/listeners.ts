/**
 * Subscribers as the live query process sees them: what each must still read before it has caught up and can receive
 * broadcasts. A subscriber reads page by page, at its own pace.
 */
import type { LiveEvent, LiveRow, LiveStart } from "../service/live.ts";
import { ServiceError } from "../service/node-service.ts";
import { plainError } from "../service/result.ts";
import type { LiveLog } from "./live-log.ts";
import type { LiveAnswer } from "./messages.ts";
import type { Subscription } from "./subscription.ts";

/** The most rows or changes in a page. */
const pageRows = 1000;
/**
 * A page also ends with the row that takes it past its length in characters. Each listener that has not caught up may
 * have one on its way, so pages shrink as the crowd grows.
 */
const pageLength = { most: 256 * 1024, least: 4096, ofAll: 2 * 1024 * 1024 };

interface Listener {
  readonly live: Subscription;
  readonly versions: boolean;
  /** The initial rows that it must still read; null if none are left. */
  rows: { readonly all: readonly LiveRow[]; at: number; readonly change: number } | null;
  /** The listener has everything up to this change. */
  after: number;
}

export class Listeners {
  readonly #log: LiveLog;
  readonly #send: (answer: LiveAnswer) => void;
  readonly #all = new Map<number, Listener>();
  /** Those that read page by page. */
  readonly #paging = new Set<number>();

  constructor(log: LiveLog, send: (answer: LiveAnswer) => void) {
    this.#log = log;
    this.#send = send;
  }

  add(number: number, live: Subscription, { from, skipRows, versions }: LiveStart): void {
    const { query, lastChange } = live;
    const rows =
      from !== null || skipRows ? null : { all: query.result.rows, at: -1, change: lastChange };
    this.#all.set(number, { live, versions, rows, after: from ?? lastChange });
    this.#paging.add(number);
    if (versions) live.wantVersions = true;
  }

  subscriptionOf(number: number): Subscription | null {
    return this.#all.get(number)?.live ?? null;
  }

  /** Drops the listeners of a subscription that has ended. */
  forget(live: Subscription): void {
    for (const number of live.listeners) {
      this.#all.delete(number);
      this.#paging.delete(number);
    }
  }

  leave(number: number): void {
    const listener = this.#all.get(number);
    if (listener === undefined) return;
    this.#all.delete(number);
    this.#paging.delete(number);
    const { live } = listener;
    live.listeners.delete(number);
    if (live.listeners.size > 0) return;
    live.heardMs = Date.now();
    this.#log.heard(live.n, live.heardMs);
    this.#log.flush();
  }

  /** @param after set if the listener had caught up and has fallen behind again: its last change. */
  read(number: number, after: number | null): void {
    const listener = this.#all.get(number);
    if (listener === undefined) {
      // Its subscription ended before the main thread knew of this listener.
      const gone = new ServiceError("not_found", "the subscription has ended", {
        hint: "subscribe again",
      });
      this.#send({ type: "ended", listener: number, error: plainError(gone) });
      return;
    }
    if (after !== null) listener.after = after;
    const { live, rows } = listener;
    this.#paging.add(number);
    const { most, least, ofAll } = pageLength;
    const length = Math.min(most, Math.max(least, ofAll / this.#paging.size));
    const events =
      rows === null ? this.#changesFor(number, listener, length) : rowsFor(listener, rows, length);
    if (events === null) return;
    const joined = listener.rows === null && listener.after === live.lastChange;
    if (joined) this.#paging.delete(number);
    if (joined && listener.versions) events.push({ type: "applied", versions: live.versions });
    const answer = { type: "page", listener: number, events } as const;
    this.#send({ ...answer, joined: joined ? live.lastChange : null });
  }

  /** Returns null, and ends the listener, if the changes that it needs have been purged. */
  #changesFor(number: number, listener: Listener, mostLength: number): LiveEvent[] | null {
    const { live, after } = listener;
    if (after === live.lastChange) return [];
    const first = this.#log.firstChange(live.n) ?? live.lastChange + 1;
    if (first > after + 1) {
      const why = `subscription ${live.id} already deleted older changes, min change id: ${first}`;
      const gone = new ServiceError("not_found", why, {
        hint: "read the rows again, without from=",
      });
      this.#send({ type: "ended", listener: number, error: plainError(gone) });
      this.leave(number);
      return null;
    }
    const changes = this.#log.changes(live.n, after, pageRows, mostLength);
    listener.after = changes.at(-1)?.change ?? after;
    return [{ type: "changes", changes }];
  }
}

/** The next page of initial rows. The last page ends with `ready` and the change that the rows reflect. */
function rowsFor(
  listener: Listener,
  rows: NonNullable<Listener["rows"]>,
  mostLength: number,
): LiveEvent[] {
  const { columns, tookMs } = listener.live.query;
  const events: LiveEvent[] = rows.at < 0 ? [{ type: "columns", columns }] : [];
  let at = Math.max(0, rows.at);
  const page: LiveRow[] = [];
  for (
    let length = 0;
    at < rows.all.length && page.length < pageRows && length < mostLength;
    at++
  ) {
    const row = rows.all[at] as LiveRow;
    page.push(row);
    length += row.cells.length;
  }
  rows.at = at;
  if (page.length > 0) events.push({ type: "rows", rows: page });
  if (at === rows.all.length) {
    events.push({ type: "ready", seconds: tookMs / 1000, change: rows.change });
    listener.rows = null;
  }
  return events;
}

/** @throws ServiceError if the start options do not fit the subscription. */
export function checkStart(live: Subscription, { from, ordered }: LiveStart): void {
  if (ordered !== live.query.request.ordered) {
    const why = `subscription ${live.id} tells ${ordered ? "no places" : "the place of each change"}`;
    throw new ServiceError("bad_parameter", why, {
      hint: ordered ? "subscribe anew with positions=true" : "ask for it with positions=true",
    });
  }
  if (from !== null && from > live.lastChange) {
    const why = `change ${from} is not of subscription ${live.id}, which is at ${live.lastChange}`;
    throw new ServiceError("bad_parameter", why, {
      hint: "leave from= out, and read the rows again",
    });
  }
}
