/**
 * Notifies a table's followers of the rows that are written. Recent updates are kept while the table has followers and
 * for a while after, so a returning client gets what it missed and a slow one blocks nothing.
 */
import { randomUUID } from "node:crypto";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import type { LiveSubscription, RowUpdate, UpdateSink } from "../../service/live.ts";
import { type NodeService, ServiceError, type TableChange } from "../../service/node-service.ts";
import { rowText } from "../../../client/wire/value-text.ts";
import { storedObjects } from "../../../../core/schema/schema-source.ts";
import { hints } from "../../service/hints.ts";

/** The updates kept per table: at least this many, at most twice as many. */
const remembered = 20_000;
const maxAtOnce = 1_000;

type Node = Pick<NodeService, "onChange" | "onSchema" | "schema">;

interface Follower {
  readonly sink: UpdateSink;
  /** The last update sent to this follower. */
  last: number;
  busy: boolean;
}

interface Table {
  readonly id: string;
  readonly name: string;
  readonly followers: Set<Follower>;
  readonly unwatch: () => void;
  updates: RowUpdate[];
  /** The pages that lagging followers still hold, by their first update. */
  readonly pages: WeakMap<RowUpdate, WeakRef<readonly RowUpdate[]>>;
  /** The number of the last update so far. */
  last: number;
  /** Runs while there are no followers; the table is discarded when it fires. */
  timer: NodeJS.Timeout | null;
}

export class TableUpdates {
  readonly #node: Node;
  readonly #keepMs: number;
  readonly #tables = new Map<string, Table>();

  /** @param keepMs how long a table's updates are kept after its last follower leaves. */
  constructor(node: Node, keepMs: number) {
    this.#node = node;
    this.#keepMs = keepMs;
  }

  /**
   * @param name a lower-case name.
   * @throws ServiceError if there is no such table, or the updates after `from` are no longer kept.
   */
  watch(name: string, from: number | null, sink: UpdateSink): LiveSubscription {
    let table = this.#tables.get(name);
    if (table === undefined) this.#tables.set(name, (table = this.#begin(name)));
    const found = table;
    const first = found.updates[0]?.change ?? found.last + 1;
    if (from !== null && (from + 1 < first || from > found.last)) {
      this.#discardLater(found);
      const why = `updates of ${name} after ${from} are no longer available, min change id: ${first}`;
      throw new ServiceError("not_found", why, { hint: hints.readTableAgain });
    }
    if (found.timer !== null) clearTimeout(found.timer);
    found.timer = null;
    const follower: Follower = { sink, last: from ?? found.last, busy: true };
    found.followers.add(follower);
    // Deferred, so that the caller can send its headers first.
    setImmediate(() => {
      follower.busy = false;
      this.#catchUp(found, follower);
    });
    const stop = (): void => {
      if (found.followers.delete(follower)) this.#discardLater(found);
    };
    return { id: found.id, hash: "0".repeat(16), change: found.last, stop };
  }

  close(why: ServiceError): void {
    for (const table of this.#tables.values()) this.#end(table, why);
  }

  #begin(name: string): Table {
    if (!this.#exists(name)) throw noTable(name);
    let isBegun = false;
    const unwatchRows = this.#node.onChange(
      (changes) => {
        // The first call with null marks the start. Earlier changes predate all followers and need not be sent.
        if (!isBegun) isBegun = changes === null;
        else if (changes === null) this.#end(table, missed());
        else for (const change of changes) this.#changed(table, change);
      },
      { tables: new Set([name]), exact: true },
    );
    // The store may have dropped the table before it was asked to watch it, and then reports nothing.
    const unwatchSchema = this.#node.onSchema(() => {
      if (!this.#exists(name)) this.#end(table, noTable(name));
    });
    const table: Table = {
      id: randomUUID(),
      name,
      followers: new Set(),
      unwatch: () => {
        unwatchRows();
        unwatchSchema();
      },
      updates: [],
      pages: new WeakMap(),
      // Starting from the clock keeps numbers above all those of earlier runs.
      last: Date.now() * 1000,
      timer: null,
    };
    return table;
  }

  /** Whether it is an ordinary table. No rows are reported for virtual and internal ones. */
  #exists(name: string): boolean {
    const objects = storedObjects(this.#node.schema().statements);
    return objects.some((one) => one.kind === "table" && foldCase(one.name) === name);
  }

  #changed(table: Table, { keys, fates }: TableChange): void {
    if (keys === null) {
      this.#end(table, reshaped(table.name));
      return;
    }
    const updates = keys.map((key, i): RowUpdate => {
      return { type: fates?.[i] ?? "update", key: rowText(key), change: ++table.last };
    });
    table.updates.push(...updates);
    if (table.updates.length > 2 * remembered) table.updates = table.updates.slice(-remembered);
    for (const follower of table.followers) {
      if (!follower.busy) this.#deliver(table, follower, updates);
    }
  }

  #deliver(table: Table, follower: Follower, updates: readonly RowUpdate[]): void {
    const taken = follower.sink.take(updates);
    follower.last = updates.at(-1)?.change ?? follower.last;
    if (taken === undefined) return;
    follower.busy = true;
    void taken.then(() => {
      follower.busy = false;
      this.#catchUp(table, follower);
    });
  }

  #catchUp(table: Table, follower: Follower): void {
    while (!follower.busy && follower.last < table.last && table.followers.has(follower)) {
      const at = table.updates.length - (table.last - follower.last);
      if (at < 0) {
        table.followers.delete(follower);
        this.#discardLater(table);
        follower.sink.end(tooSlow());
        return;
      }
      this.#deliver(table, follower, this.#pageAt(table, at));
    }
  }

  /** Followers that are equally far behind get the same object, which is then encoded once. */
  #pageAt({ updates, pages }: Table, at: number): readonly RowUpdate[] {
    const first = updates[at] as RowUpdate;
    const page = pages.get(first)?.deref() ?? updates.slice(at, at + maxAtOnce);
    pages.set(first, new WeakRef(page));
    return page;
  }

  #discardLater(table: Table): void {
    if (table.followers.size > 0 || table.timer !== null) return;
    table.timer = setTimeout(() => this.#end(table, null), this.#keepMs);
    table.timer.unref();
  }

  #end(table: Table, why: ServiceError | null): void {
    this.#tables.delete(table.name);
    if (table.timer !== null) clearTimeout(table.timer);
    table.unwatch();
    if (why !== null) for (const { sink } of table.followers) sink.end(why);
    table.followers.clear();
  }
}

function tooSlow(): ServiceError {
  const why = `the client fell more than ${remembered} updates behind`;
  return new ServiceError("overloaded", why, { hint: hints.readTableAgain });
}

/** The error for updates that may have been missed, for example after the writer process was restarted. */
function missed(): ServiceError {
  const why = "some updates may have been missed";
  return new ServiceError("store_failed", why, { hint: hints.readTableAgain });
}

function reshaped(name: string): ServiceError {
  const why = `cannot report the changed rows of table ${name}: it was renamed, dropped or rewritten, or another program wrote to the database`;
  return new ServiceError("schema_changed", why, { hint: hints.readTableAgain });
}

function noTable(name: string): ServiceError {
  return new ServiceError("sql", `table not found in schema: ${name}`, {
    hint: "updates are not available for views, virtual tables or internal tables",
  });
}
