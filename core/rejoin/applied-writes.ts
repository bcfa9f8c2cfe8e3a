/**
 * Which left-out writes have been applied anywhere in the cluster (CT29). Nodes that were away together, and all members
 * after a lost write, list the same writes. The node that applies one records its name in the replicated table of the
 * cluster's schema, and every other node then leaves it alone.
 */
import { hashText } from "../base/hash.ts";
import { isObject } from "../base/is-object.ts";
import { unlessThrown } from "../base/unless-thrown.ts";
import type { Increments, LeftOut, LeftOutSource } from "../node/left-out.ts";
import type { Op } from "../node/store.ts";
import { schemaTable } from "../schema/schema-rows.ts";

/** The `kind` of these rows. Their `name` is NULL, so that no release takes them for a part of the schema. */
export const appliedKind = "applied";

/** A write, or an actor's increments up to a timestamp and a running total. */
type Mark = readonly [name: string, upTo: string, total: string];

/** The record of one entry. It holds no key and no value, since it is kept for ever. */
export interface Applied {
  readonly marks: readonly Mark[];
  /** The timestamp of the entry's latest write. */
  readonly written: string;
  /** The timestamp of the version that applied it, if there was one and it is known. */
  readonly as?: string | undefined;
}

/** The parts of a left-out entry that this file needs. */
export interface Listed {
  readonly action: LeftOut["action"];
  /** The row's key, in any form that is the same on all nodes. */
  readonly key: string;
  /** The ids of the columns that it writes. */
  readonly columns: readonly string[];
  readonly source: LeftOutSource;
}

/** What is left to do for an entry. */
export interface Remaining {
  /** The ids of the columns to write. */
  readonly columns: readonly string[];
  /** What to add to each counter, by column id. */
  readonly amounts: ReadonlyMap<string, bigint>;
  /** To be recorded together with that. */
  readonly record: Applied;
}

/** The last increment of an actor that the row has. */
export type Counted = (
  column: string,
  actor: string,
) => { upTo: string; total: bigint } | undefined;

export class AppliedWrites {
  readonly #marks = new Map<string, { readonly upTo: string; readonly total: bigint }>();
  readonly #writtenOf = new Map<string, string>();

  add({ marks, written, as }: Applied): void {
    for (const [name, upTo, total] of marks) {
      if (upTo >= (this.#marks.get(name)?.upTo ?? ""))
        this.#marks.set(name, { upTo, total: BigInt(total) });
    }
    if (as !== undefined) this.#writtenOf.set(as, written);
  }

  /** When a value with this timestamp was first written. An applied write must not count as later than those that followed it. */
  firstWritten(timestamp: string): string {
    return this.#writtenOf.get(timestamp) ?? timestamp;
  }

  /** @returns null if the cluster has all of the entry */
  remaining(entry: Listed, counted: Counted = () => undefined): Remaining | null {
    const { action, source } = entry;
    const marks: Mark[] = [];
    const columns: string[] = [];
    const amounts = new Map<string, bigint>();
    const isNew = (column: string): boolean => {
      const timestamp = timestampOf(source, column);
      const name = nameOf(entry, column, timestamp);
      if (this.#marks.has(name)) return false;
      marks.push([name, timestamp, "0"]);
      return true;
    };
    if (action === "add") {
      for (const increments of source.increments) {
        const { column, actor, life: generation, after, upTo, total } = increments;
        const name = nameOf(entry, column, `${actor} ${generation} ${after === null ? upTo : ""}`);
        const amount = uncounted(increments, [this.#marks.get(name), counted(column, actor)]);
        if (amount === null) continue;
        marks.push([name, upTo, total]);
        amounts.set(column, (amounts.get(column) ?? 0n) + amount);
      }
    } else if (entry.columns.length === 0) isNew("");
    else columns.push(...entry.columns.filter(isNew));
    return marks.length === 0
      ? null
      : { columns, amounts, record: { marks, written: source.stamp } };
  }
}

export function timestampOf({ cells, stamp: timestamp }: LeftOutSource, column: string): string {
  return cells.find(([id]) => id === column)?.[1] ?? timestamp;
}

/** The part of the increments that follows all these points in the actor's running total. Null if none does. */
function uncounted(
  { after, upTo, amount, total }: Increments,
  points: readonly ReturnType<Counted>[],
): bigint | null {
  const [last] = points.flatMap((one) => one ?? []).sort((a, b) => (a.upTo < b.upTo ? 1 : -1));
  if (last !== undefined && last.upTo >= upTo) return null;
  if (last === undefined || after === null || last.upTo <= after) return BigInt(amount);
  return BigInt(total) - last.total;
}

function nameOf({ action, key, source }: Listed, column: string, write: string): string {
  const { hi, lo } = hashText(JSON.stringify([source.table, key, action, column, write]));
  return `${(hi >>> 0).toString(36)}-${(lo >>> 0).toString(36)}`;
}

/** @param id names the version that has the operation */
export function opOfApplied(id: string, records: readonly Applied[]): Op {
  return [
    "insert",
    schemaTable,
    { kind: appliedKind, owner: "", id, sql: JSON.stringify(records) },
  ];
}

/** The records in such a row. A peer may have written any text. */
export function appliedIn(text: string): Applied[] {
  const records = unlessThrown((): unknown => JSON.parse(text), null);
  return Array.isArray(records) ? records.filter(isApplied) : [];
}

function isApplied(record: unknown): record is Applied {
  if (!isObject(record)) return false;
  const { marks, written, as = "" } = record;
  const isText = (value: unknown): boolean => typeof value === "string";
  const isMark = (mark: unknown): boolean =>
    Array.isArray(mark) && mark.length === 3 && mark.every(isText) && /^-?\d{1,20}$/.test(mark[2]);
  return isText(written) && isText(as) && Array.isArray(marks) && marks.every(isMark);
}
