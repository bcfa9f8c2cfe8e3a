/**
 * Maintains the answer to one of Consul's blocking queries as an incremental materialized view. A change marks the catalog rows
 * that it touched as dirty. A round then renders those rows into items (pieces of JSON), from which the reply is assembled. The
 * answer's index (`X-Consul-Index`) rises only if the result, or a row that it summarizes, has changed. A marked row carries its
 * values, because the database may already hold later ones.
 */
import { compareText } from "../../../../core/crdt/value-order.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import type { Key } from "../../../engine/catalog/state/catalog-file.ts";
import type { CatalogState, InstanceUpdate } from "../../../engine/catalog/state/catalog-state.ts";
import { bytesOf as bytesOfPlaced } from "../../../engine/catalog/state/held-services.ts";
import type { Placed } from "../../../engine/catalog/state/listing.ts";
import { type Reply, withIndex } from "../reply.ts";

/** A row with its values, which are null if it is gone. A node's values are in the catalog's state instead. */
export interface Row {
  readonly kind: "node" | "instance" | "check" | "key";
  /** The node's name, or the key. */
  readonly name: string;
  /** The id of the instance or the check; otherwise "". */
  readonly id: string;
  /** The service instance with its node and checks. For a check, this is the instance that it belongs to. */
  readonly placed?: Placed | null;
  readonly key?: Key | null;
}

export const nodeRow = (name: string): Row => ({ kind: "node", name, id: "" });
export const keyRow = (name: string, key: Key | null): Row => ({ kind: "key", name, id: "", key });

export function instanceRow({ node, id, placed }: InstanceUpdate): Row {
  return { kind: "instance", name: node, id, placed };
}

export function checkRows({ node, placed, checks }: InstanceUpdate): Row[] {
  return checks.map(({ id }) => ({ kind: "check", name: node, id, placed }));
}

/** Names a set of catalog rows. A query is told only of changes to the rows in its topics. */
export type Topic =
  | "nodes"
  | "instances"
  | "checks"
  | `checks:${string}`
  | `service:${string}`
  | `node:${string}`
  | `key:${string}`
  | `prefix:${string}`;

/** A piece of an answer. Several rows may give the same one, such as a service's name; it is listed once. */
export interface Item {
  /** The item's unique key, by which the items of the reply are sorted. */
  readonly order: string;
  readonly json: string;
  /** The node or the service that it belongs to. */
  readonly owner: string;
}

export interface Query {
  readonly topics: readonly Topic[];
  /** Lazily yields all rows that may contribute items now. A null is not a row: it only gives the caller a chance to pause. */
  rows(): Iterable<Row | null>;
  /** The items that a row contributes to the answer; none if it is gone or does not match. */
  items(row: Row): readonly Item[];
  /**
   * For an answer that shows only a part of its rows: when the row last changed. That raises the index too, because
   * clients watch such an answer to learn when to read the rest. Undefined for a row that does not count.
   */
  changedAt?(row: Row, hasItems: boolean): number | undefined;
  /** @param items sorted */
  reply(items: readonly Item[]): Reply;
  /** The index to report, if the answer is a single row with its own index, such as a key's `ModifyIndex`. */
  index?(): number | undefined;
  /** Returns the data that the sort order depends on. When that changes, the reply is rebuilt without raising its index. */
  readonly sortedBy?: (() => unknown) | undefined;
}

interface Counted {
  item: Item;
  /** The reference count: how many rows contribute this item. */
  rows: number;
}

/** One pass over the rows that were marked up to the catalog's `index`. It may take several time slices. */
interface Round {
  readonly index: number;
  readonly rows: Iterator<Row | null>;
  /** In a full scan, the answer's rows that it has not seen yet; those left at the end are gone. Null in other rounds. */
  readonly unmet: Set<string> | null;
  /** The former items of the rendered rows. They are released last, so that an item which moves to another row is not a change. */
  readonly released: Counted[];
  hasChanged: boolean;
}

/** Rough sizes of the bookkeeping. */
const rowBytes = 120;
const itemBytes = 150;

const keyOf = ({ kind, name, id }: Row): string => [kind[0], name.length, ":", name, id].join("");

function bytesOfRow({ placed, key }: Row): number {
  return rowBytes + (placed ? bytesOfPlaced(placed) : 0) + (key?.value.length ?? 0);
}

export class Answer {
  readonly query: Query;
  readonly #state: Pick<CatalogState, "index" | "indexOfRead">;
  readonly #byRow = new Map<string, { given: readonly Counted[]; changedAt: number | undefined }>();
  readonly #byOrder = new Map<string, Counted>();
  /** The items as last sorted, followed by newer ones. `reply` sorts them again, and drops those that no row contributes. */
  #listed: Counted[] = [];
  #marked = new Map<string, Row>();
  #markedBytes = 0;
  /** Whether the next round must read all rows. */
  #isAllMarked = true;
  #round: Round | null = null;
  #reply: Reply | null = null;
  #sortedBy: unknown;
  #itemBytes = 0;
  /** The catalog's index at which the answer last changed, or was first asked for. */
  index: number;
  /** The answer reflects all changes up to this index of the catalog. 0 until the first round is complete. */
  completeTo = 0;

  constructor(query: Query, state: Pick<CatalogState, "index" | "indexOfRead">) {
    this.query = query;
    this.#state = state;
    this.index = state.index;
  }

  get isCurrent(): boolean {
    return this.#round === null && this.#marked.size === 0 && !this.#isAllMarked;
  }

  get bytes(): number {
    const indentation = Math.max(0, (this.#reply?.body.length ?? 0) - this.#itemBytes / 2);
    return (
      this.#itemBytes + Math.ceil(indentation) + this.#byRow.size * rowBytes + this.#markedBytes
    );
  }

  mark(row: Row): void {
    if (this.#isAllMarked) return;
    const key = keyOf(row);
    const before = this.#marked.get(key);
    this.#markedBytes += bytesOfRow(row) - (before === undefined ? 0 : bytesOfRow(before));
    this.#marked.set(key, row);
  }

  /** Call when changes may have been missed. */
  markAll(): void {
    this.#isAllMarked = true;
    this.#marked = new Map();
    this.#markedBytes = 0;
  }

  /** Renders marked rows for one slice of time. @returns whether a round is complete, so that `reply` may be called */
  advance(): boolean {
    const round = (this.#round ??= this.#nextRound());
    const slice = new TimeSlice();
    for (let row = round.rows.next(); row.done !== true; row = round.rows.next()) {
      if (row.value !== null) this.#render(row.value, round);
      if (slice.isOver && this.query.index === undefined) return false;
    }
    this.#round = null;
    for (const key of round.unmet ?? []) this.#replace(key, [], undefined, round);
    for (const counted of round.released) {
      if (--counted.rows > 0) continue;
      this.#byOrder.delete(counted.item.order);
      this.#itemBytes -= bytesOf(counted.item);
      round.hasChanged = true;
    }
    if (round.hasChanged) {
      this.index = this.#indexAfter(round);
      this.#reply = null;
    }
    this.completeTo = round.index;
    return true;
  }

  #nextRound(): Round {
    const isWhole = this.#isAllMarked;
    const rows = isWhole ? this.query.rows()[Symbol.iterator]() : this.#marked.values();
    this.#isAllMarked = false;
    this.#marked = new Map();
    this.#markedBytes = 0;
    const unmet = isWhole ? new Set(this.#byRow.keys()) : null;
    return {
      index: this.#state.index,
      rows,
      unmet,
      released: [],
      hasChanged: this.completeTo === 0,
    };
  }

  #indexAfter(round: Round): number {
    const own = this.query.index?.();
    const isFirst = this.completeTo === 0;
    if (own !== undefined && (isFirst || own > this.index)) return own;
    if (round.unmet === null && round.index > this.index) return round.index;
    return this.#state.indexOfRead(isFirst ? 0 : this.index);
  }

  /** The same object until the answer changes. */
  reply(): Reply {
    const sortedBy = this.query.sortedBy?.();
    if (this.#reply !== null && sortedBy === this.#sortedBy) return this.#reply;
    this.#sortedBy = sortedBy;
    this.#listed = this.#listed
      .filter(({ rows }) => rows > 0)
      .sort((a, b) => compareText(a.item.order, b.item.order));
    const items = this.#listed.map(({ item }) => item);
    return (this.#reply = withIndex(this.query.reply(items), this.index));
  }

  #render(read: Row, round: Round): void {
    const key = keyOf(read);
    // Prefer a pending mark: the database may hold later values, and rendering the mark afterwards would move the row back in
    // time.
    const row = (round.unmet === null ? undefined : this.#marked.get(key)) ?? read;
    round.unmet?.delete(key);
    const given = this.query.items(row).map((item) => this.#count(item, round));
    this.#replace(key, given, this.query.changedAt?.(row, given.length > 0), round);
  }

  #replace(key: string, given: Counted[], changedAt: number | undefined, round: Round): void {
    const before = this.#byRow.get(key);
    for (const counted of before?.given ?? []) round.released.push(counted);
    if (changedAt !== before?.changedAt) round.hasChanged = true;
    if (given.length === 0 && changedAt === undefined) this.#byRow.delete(key);
    else this.#byRow.set(key, { given, changedAt });
  }

  #count(item: Item, round: Round): Counted {
    let counted = this.#byOrder.get(item.order);
    if (counted?.item.json !== item.json) {
      round.hasChanged = true;
      this.#itemBytes += bytesOf(item) - (counted === undefined ? 0 : bytesOf(counted.item));
    }
    if (counted === undefined) {
      counted = { item, rows: 0 };
      this.#byOrder.set(item.order, counted);
      this.#listed.push(counted);
    }
    counted.item = item;
    counted.rows++;
    return counted;
  }
}

/** Its text is kept twice: by itself, and in the reply. */
function bytesOf({ order, json }: Item): number {
  return itemBytes + order.length + 2 * json.length;
}
