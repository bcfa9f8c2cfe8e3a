/**
 * The answer to one query, kept current piece by piece. A change marks the rows that it touched; only those are rendered
 * again, and the index rises only if the result differs, or a row that it sums up.
 */
import { compareText } from "../../../../core/crdt/value-order.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import { type Reply, withIndex } from "../reply.ts";

/** A node and an instance's id; a node and ""; or a key and "". */
export type Row = readonly [name: string, id: string];

/** The rows that a query depends on. */
export type Topic =
  | "nodes"
  | "instances"
  | `service:${string}`
  | `node:${string}`
  | `key:${string}`
  | `prefix:${string}`;

/** A piece of an answer. Several rows may give the same one, such as a service's name; it is listed once. */
export interface Item {
  /** Identifies the item, and gives its place. */
  readonly order: string;
  readonly json: string;
  /** The node or the service that it belongs to. */
  readonly owner: string;
}

export interface Query {
  readonly topics: readonly Topic[];
  /** All rows that may give items now. */
  rows(): Iterable<Row>;
  /** None if the row is gone or does not match. */
  items(row: Row): readonly Item[];
  /**
   * For an answer that shows only a part of its rows: when the row last changed. That raises the index too, because
   * clients watch such an answer to learn when to read the rest. Undefined for a row that does not count.
   */
  changedAt?(row: Row, hasItems: boolean): number | undefined;
  /** @param items sorted */
  reply(items: readonly Item[]): Reply;
  /** The answer's index, where a row has one that clients may block on. */
  index?(): number | undefined;
  /** The reply is assembled again, under the same index, when this returns another object. */
  readonly sortedBy?: (() => unknown) | undefined;
}

interface Counted {
  item: Item;
  /** How many rows give it. */
  rows: number;
}

/** The rows that were marked up to one index. Rendering them may take several slices. */
interface Round {
  readonly index: number;
  readonly rows: Iterator<Row>;
  /** What those rows gave before. Released last, so that an item which only moves to another row is no change. */
  readonly released: Counted[];
  hasChanged: boolean;
}

/** Rough sizes of the bookkeeping. */
const rowBytes = 120;
const itemBytes = 150;

const keyOf = ([name, id]: Row): string => `${name.length}:${name}${id}`;

export class Answer {
  readonly query: Query;
  readonly #byRow = new Map<string, { given: readonly Counted[]; changedAt: number | undefined }>();
  readonly #byOrder = new Map<string, Counted>();
  /** In order but for the newest, and may still have items that are gone. */
  #listed: Counted[] = [];
  #marked = new Map<string, Row>();
  #round: Round | null;
  #reply: Reply | null = null;
  #sortedBy: unknown;
  #itemBytes = 0;
  /** When the answer last changed, or when it was first asked for. */
  index: number;
  /** It has all changes up to this index. */
  completeTo = 0;

  /** @param index the catalog's */
  constructor(query: Query, index: number) {
    this.query = query;
    this.index = query.index?.() ?? index;
    this.#round = { index, rows: query.rows()[Symbol.iterator](), released: [], hasChanged: true };
  }

  get isCurrent(): boolean {
    return this.#round === null && this.#marked.size === 0;
  }

  /** An estimate of its memory. */
  get bytes(): number {
    const indentation = Math.max(0, (this.#reply?.body.length ?? 0) - this.#itemBytes / 2);
    return (
      this.#itemBytes + Math.ceil(indentation) + (this.#byRow.size + this.#marked.size) * rowBytes
    );
  }

  mark(row: Row): void {
    this.#marked.set(keyOf(row), row);
  }

  /** Renders marked rows for one slice of time. @returns whether a round is complete, so that `reply` may be called */
  advance(index: number): boolean {
    if (this.#round === null) {
      this.#round = { index, rows: this.#marked.values(), released: [], hasChanged: false };
      this.#marked = new Map();
    }
    const round = this.#round;
    const slice = new TimeSlice();
    for (let row = round.rows.next(); row.done !== true; row = round.rows.next()) {
      this.#render(row.value, round);
      if (slice.isOver && this.query.index === undefined) return false;
    }
    for (const counted of round.released) {
      if (--counted.rows > 0) continue;
      this.#byOrder.delete(counted.item.order);
      this.#itemBytes -= bytesOf(counted.item);
      round.hasChanged = true;
    }
    if (round.hasChanged) {
      this.index = this.query.index?.() ?? round.index;
      this.#reply = null;
    }
    this.completeTo = round.index;
    this.#round = null;
    return true;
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

  #render(row: Row, round: Round): void {
    const key = keyOf(row);
    const before = this.#byRow.get(key);
    for (const counted of before?.given ?? []) round.released.push(counted);
    const given = this.query.items(row).map((item) => this.#count(item, round));
    const changedAt = this.query.changedAt?.(row, given.length > 0);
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
