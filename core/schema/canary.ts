/**
 * Canary tables: some nodes apply versions that write them at once, and all others only after an operator has released
 * them. Each canary table has a row in the table of the cluster's schema (`schema-rows.ts`), so a command to one node
 * is enough.
 */
import { formatHlc, type Hlc } from "../clock/hlc.ts";
import type { Op } from "../node/store.ts";
import { schemaTable } from "./schema-rows.ts";
import { realValue } from "../crdt/value.ts";

export interface Canary {
  /** The table's id in versions. */
  readonly table: string;
  /** Names of the nodes that apply this table's versions at once. */
  readonly first: readonly string[];
  /** Versions up to this timestamp (`formatHlc`) are released: all nodes apply them. */
  readonly upTo: string;
  /** Seconds from the commit until the other nodes apply a version. Null: they wait for an operator to release it. */
  readonly after: number | null;
}

/** The `kind` of canary rows in the schema table. */
export const canaryKind = "canary";

/**
 * The operation that makes `table` a canary table, or an ordinary table again if `order` is null.
 * @param running the existing canaries
 * @param upTo the last timestamp that this node knows
 */
export function orderFor(
  table: string,
  order: Pick<Canary, "first" | "after"> | null,
  running: readonly Canary[],
  upTo: Hlc,
): Op {
  const known = running.find((canary) => canary.table === table);
  const canary = { table, first: [], after: null, upTo: known?.upTo ?? formatHlc(upTo) };
  return opOfCanary({ ...canary, ...order }, order === null);
}

/** The columns that a canary row uses. A peer may have written any text into them. */
export interface CanaryRow {
  readonly id: string;
  readonly name: string;
  readonly sql: string;
  readonly place: number | null;
}

export function canaryOf({ id, name, sql, place }: CanaryRow): Canary {
  return { table: id, first: name.split("\n"), upTo: sql, after: (place ?? 0) > 0 ? place : null };
}

/**
 * The operation that writes a canary table's row.
 * @param isOver whether the table becomes an ordinary table again
 */
export function opOfCanary({ table, first, upTo, after }: Canary, isOver = false): Op {
  const key = { kind: canaryKind, owner: "", id: table };
  const place = realValue(after ?? 0);
  const told = { name: first.join("\n"), sql: upTo, place, gone: Number(isOver) };
  return ["upsert", schemaTable, { ...key, ...told }];
}

/** The canary tables whose versions this node holds back, by table id. */
export type HeldTables = ReadonlyMap<string, Canary>;

export function heldBy(node: string, canaries: readonly Canary[]): HeldTables {
  const held = canaries.filter(({ first }) => !first.includes(node));
  return new Map(held.map((canary) => [canary.table, canary]));
}

/** A timestamp further ahead than this comes from a wrong clock. Its version is not held back, or it would wait that long. */
const farAheadMs = 30_000;

/**
 * Whether a version with this timestamp that writes `table` is held back.
 * @param nowMs the wall clock; 0 if it is not known yet
 */
export function isHeld(held: HeldTables, table: string, timestamp: Hlc, nowMs: number): boolean {
  const canary = held.get(table);
  if (canary === undefined) return false;
  const isReleased = formatHlc(timestamp) <= canary.upTo;
  if (nowMs === 0) return !isReleased;
  // A release that is dated in the future would let every write through until then.
  const limit = formatHlc({ ms: Math.floor(nowMs) + farAheadMs, counter: 0 });
  if (isReleased && canary.upTo <= limit) return false;
  const aheadMs = timestamp.ms - nowMs;
  return aheadMs <= farAheadMs && (canary.after === null || aheadMs > -canary.after * 1000);
}

const prefix = "canary of ";

/** The reason that is stored with a version that is held back. */
export function whyHeld(table: string): string {
  return prefix + table;
}

/** The canary table for which a version is held back; null if the version waits for another reason. */
export function heldFor(why: string): string | null {
  return why.startsWith(prefix) ? why.slice(prefix.length) : null;
}

/** A GLOB pattern that matches every reason returned by `whyHeld`. */
export const heldPattern = `${prefix}*`;
