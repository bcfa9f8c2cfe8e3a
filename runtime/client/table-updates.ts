/** Streams the primary keys of a table's rows as they are written. */
import type { Value } from "../../core/crdt/value.ts";
import { nameOf } from "./address.ts";
import type { Connection } from "./connection.ts";
import { linesWithHeartbeat } from "./heartbeat.ts";
import { cellsReader } from "./live-lines.ts";
import {
  errorFrom,
  type ErrorFields,
  ofRead,
  PatinaError,
  parseResponse,
  Reopen,
} from "./patina-error.ts";
import { shouldReconnect, pause, failOverAndBackOff } from "./repeat.ts";
import { type ValueOptions, valueReader } from "./values.ts";

/** What `PatinaClient.updates` yields: `begin`, then the primary key of each row that is written. */
export type TableUpdate =
  /** Every write from now on is reported. Earlier writes, made while disconnected, are not: re-read any cached rows. */
  | { readonly type: "begin" }
  /** Corrosion reports an insert as an update. */
  | { readonly type: "insert" | "update" | "delete"; readonly key: readonly Value[] };

/** The options of `PatinaClient.updates`. */
export interface UpdatesOptions extends ValueOptions {
  readonly signal?: AbortSignal;
}

/** A position in a stream. Resuming from it misses no update. */
interface Place {
  readonly id: string;
  /** The number of the last update. 0 if none has arrived yet, in which case the next number is unknown. */
  readonly change: number;
}

type Line = { readonly update: TableUpdate; readonly place: Place };

const notifyForm = /^\{"notify":\["(insert|update|delete)",(\[.*\])(?:,(\d+))?\]\}$/s;

/** Error codes in a stream's last line after which the client may reconnect. */
const passing: ReadonlySet<string> = new Set([
  "slow_consumer",
  "shutting_down",
  "overloaded",
  "store_failed",
  "schema_changed",
]);

export async function* tableUpdates(
  connection: Connection,
  table: string,
  retries: number,
  options: UpdatesOptions,
): AsyncGenerator<TableUpdate, undefined, undefined> {
  const { signal } = options;
  const most = connection.count * (retries + 1);
  let place: Place | null = null;
  let wasLive = false;
  let hasMetNode = false;
  let failures = 0;
  while (!connection.closed) {
    signal?.throwIfAborted();
    const { node } = connection;
    const stream = new AbortController();
    const unregister = connection.whenClosed(() => stream.abort());
    const both = signal === undefined ? stream.signal : AbortSignal.any([signal, stream.signal]);
    let isOpen = false;
    try {
      if (place?.change === 0) place = null;
      for await (const line of oneStream(connection, node, table, place, {
        ...options,
        signal: both,
        onOpen: () => (isOpen = true),
      })) {
        ({ place } = line);
        wasLive = true;
        hasMetNode ||= place.id !== "" || line.update.type !== "begin";
        if (line.update.type !== "begin") failures = 0;
        yield line.update;
      }
    } catch (error) {
      if (connection.closed) return;
      if (error instanceof Reopen) continue;
      if (!(error instanceof PatinaError)) throw error;
      // The token has ended while the stream ran. If there is no new one, the next attempt is refused.
      if (error.code === "unauthorized" && isOpen && connection.canRenewToken) continue;
      const { status } = error;
      if (
        place !== null &&
        status >= 400 &&
        status < 500 &&
        status !== 401 &&
        status !== 403 &&
        error.code !== "unreachable"
      ) {
        // The node no longer has the updates after that position.
        place = null;
        continue;
      }
      // Any server can answer 200 and so begin a stream; only the body shows whether it is a node.
      const hasWorked = status === 200 ? hasMetNode : wasLive;
      const goesOn =
        status === 200 && error.code !== "unreachable"
          ? passing.has(error.code)
          : shouldReconnect(error, hasWorked ? null : most - failures);
      if (!goesOn) throw ofRead(error);
      await pause(failOverAndBackOff(connection, node, error, failures++), signal);
    } finally {
      unregister();
      stream.abort();
    }
  }
}

async function* oneStream(
  connection: Connection,
  node: URL,
  table: string,
  place: Place | null,
  options: ValueOptions & { readonly signal: AbortSignal; readonly onOpen: () => void },
): AsyncGenerator<Line, void, undefined> {
  const read = cellsReader(options, valueReader(options));
  const { signal } = options;
  const from = place === null ? "" : `&from=${place.change}`;
  const answer = await connection.follow({
    method: "POST",
    path: `/v1/updates/${encodeURIComponent(table)}?inserts=true&ids=true&${connection.heartbeat}${from}`,
    headers: { "x-patina-errors": "full" },
    signal,
    node,
  });
  options.onOpen();
  const id = answer.header("corro-query-id") ?? "";
  if (place === null || id === "" || id !== place.id) {
    yield { update: { type: "begin" }, place: { id, change: 0 } };
  }
  for await (const { lines } of linesWithHeartbeat(answer)) {
    for (const line of lines) {
      const [, type, key = "", change] = notifyForm.exec(line) ?? [];
      if (type !== undefined) {
        const update = { type: type as "insert" | "update" | "delete", key: read(key) };
        yield { update, place: { id, change: Number(change ?? 0) } };
      } else {
        const parsed = parseResponse(() => JSON.parse(line) as ErrorFields, nameOf(node));
        if (parsed.error !== undefined) throw errorFrom(200, parsed);
      }
    }
  }
}
