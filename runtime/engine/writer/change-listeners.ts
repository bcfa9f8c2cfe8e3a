/**
 * Tracks the listeners for changed rows and the tables they want. The store reports only those tables, so the others
 * cost it nothing. A listener is called with null once the store covers its tables, and whenever something may have
 * been missed.
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { SqliteStore } from "../store/sqlite-store.ts";
import type { ChangeFilter } from "../service/node-service.ts";
import type { FormerColumns, TableChange } from "../store/tables/change-feed.ts";

export type TableChanges = readonly TableChange[] | null;
/** For each actor, the version up to which all its writes are applied here. A listener always gets all actors. */
export type Versions = Readonly<Record<string, number>>;

/**
 * An "order" to the store: report these tables (null for all), every row of the `exact` ones, and the `former` columns' old
 * values.
 */
export interface ListenOrder {
  readonly tables: ReadonlySet<string> | null;
  readonly exact: ReadonlySet<string>;
  readonly former?: FormerColumns;
}

/** Receives changed rows, with the node's version vector and the commit's number (see `NodeService.onChange`). */
export type ReportChanges = (
  changes: TableChanges,
  versions: Versions,
  commit: number | null,
) => void;

interface Listener {
  readonly changed: ReportChanges;
  readonly wish: ChangeFilter;
  /** The number of the `ListenOrder` that covers this listener. Changes may be missed until the store has confirmed it. */
  readonly order: number;
}

export class ChangeListeners {
  readonly #order: (order: ListenOrder | null) => void;
  readonly #all = new Set<Listener>();
  /** The last order sent to the store. */
  #covered: ListenOrder | null = null;
  #orders = 0;
  #answers = 0;
  #lost = false;
  #versions: Versions = {};
  #commit: number | null = null;

  /**
   * @param order sends an order to the store, which confirms it with a null in the stream of changes. A null order gets
   *   no answer.
   */
  constructor(order: (order: ListenOrder | null) => void) {
    this.#order = order;
  }

  /** @returns a function that removes the listener */
  add(changed: Listener["changed"], wish: ChangeFilter): () => void {
    const isCovered = covers(this.#covered, wish);
    const listener = { changed, wish, order: isCovered ? this.#orders : this.#orders + 1 };
    this.#all.add(listener);
    if (!isCovered) this.#sendOrder();
    else if (this.#answers === this.#orders) {
      queueMicrotask(() => this.#all.has(listener) && changed(null, this.#versions, this.#commit));
    }
    return () => {
      if (this.#all.delete(listener) && this.#all.size === 0) this.#sendOrder();
    };
  }

  /** Sends the order again after the writer process has restarted. */
  renew(): void {
    if (this.#all.size === 0) return;
    this.#lost = true;
    this.#answers = this.#orders;
    this.#sendOrder();
  }

  /** Passes a report from the store to the listeners. */
  take(changes: TableChanges, versions: Versions = {}, commit: number | null = null): void {
    this.#commit = commit ?? this.#commit;
    this.#versions = changes === null ? versions : { ...this.#versions, ...versions };
    if (changes === null) this.#answers++;
    for (const { changed, wish, order } of this.#all) {
      const { tables } = wish;
      if (changes === null) {
        if (this.#lost || order === this.#answers) changed(null, this.#versions, commit);
      } else if (tables === null) changed(changes, this.#versions, commit);
      else {
        const some = changes.filter(({ table }) => tables.has(foldCase(table)));
        if (some.length > 0 || commit !== null) changed(some, this.#versions, commit);
      }
    }
    if (changes === null) this.#lost = false;
  }

  /** Sends the union of all listeners' filters to the store. */
  #sendOrder(): void {
    if (this.#all.size === 0) {
      this.#covered = null;
      this.#order(null);
      return;
    }
    let tables: Set<string> | null = new Set();
    const exact = new Set<string>();
    const former = new Map<string, readonly string[]>();
    for (const { wish } of this.#all) {
      for (const [table, columns] of wish.former ?? [])
        former.set(table, [...new Set([...(former.get(table) ?? []), ...columns])]);
      if (wish.tables === null) tables = null;
      for (const table of wish.tables ?? []) {
        tables?.add(table);
        if (wish.exact === true) exact.add(table);
      }
    }
    this.#covered = { tables, exact, former };
    this.#orders++;
    this.#order(this.#covered);
  }
}

function covers(covered: ListenOrder | null, wish: ChangeFilter): boolean {
  if (covered === null) return false;
  const { tables, exact = false, former = [] } = wish;
  for (const [table, columns] of former)
    if (!columns.every((column) => covered.former?.get(table)?.includes(column))) return false;
  if (tables === null) return covered.tables === null;
  return [...tables].every((table) => {
    return (covered.tables?.has(table) ?? true) && (!exact || covered.exact.has(table));
  });
}

/** Makes a store report the wanted tables: first null, then changes, each with the newly complete versions. */
export function listenTo(
  store: Pick<SqliteStore, "onChanges" | "engine" | "lastCommit">,
  order: ListenOrder | null,
  listeners: { readonly take: ReportChanges },
): void {
  if (order === null) {
    store.onChanges(null);
    return;
  }
  const known = new Map<string, number>();
  const onChanges = (changes: TableChanges, commit: number | null): void =>
    listeners.take(changes, completeSince(store, known), commit);
  store.onChanges(onChanges, order.tables, order.exact, order.former);
  onChanges(null, store.lastCommit);
}

/**
 * Returns the actors whose highest gap-free version has advanced, with that version.
 * @param known the versions reported so far; updated in place
 */
function completeSince(
  { engine }: Pick<SqliteStore, "engine">,
  known: Map<string, number>,
): Record<string, number> {
  const news: Record<string, number> = {};
  for (const { actor, complete } of engine.actors.logs) {
    if (complete === 0 || complete === known.get(actor)) continue;
    known.set(actor, complete);
    news[actor] = complete;
  }
  return news;
}
