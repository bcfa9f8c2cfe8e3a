/**
 * Regional tables: each region has its own rows in them, which only its members hold. A node writes them under a second
 * actor. That actor's id begins like the id of the node's actor and ends with the mark of the region, so that every
 * node knows which region its versions belong to.
 */
import { isInFuture } from "../clock/stored-time.ts";
import { hashText } from "../base/hash.ts";
import type { ActorId } from "../base/ids.ts";
import type { TableSchema } from "../crdt/schema.ts";
import { hexOfLanes } from "../crdt/state-hash.ts";

/** Marks a region in ids of actors and in messages: 12 hex digits. */
export type RegionMark = string;

const markDigits = 12;

export function markOf(region: string): RegionMark {
  const { hi, lo } = hashText(`region ${region}`);
  return hexOfLanes(hi, lo).slice(0, markDigits);
}

/** The actor under which a node writes regional tables. @param actor its actor for all other tables */
export function regionalActor(actor: ActorId, mark: RegionMark): ActorId {
  return (actor.slice(0, -markDigits) + mark) as ActorId;
}

/** The digits that both actors of a node share. */
export function nodePrefixOf(actor: string): string {
  return actor.slice(0, -markDigits);
}

export function isOfRegion(actor: ActorId, mark: RegionMark): boolean {
  return actor.endsWith(mark);
}

/**
 * Why a version cannot be applied to this table; null if it can.
 * @param isRegional whether the version's actor writes regional tables
 */
export function whyNotWritten(table: TableSchema, isRegional: boolean): string | null {
  if ((table.regional === true) === isRegional) return null;
  const [here, there] = isRegional ? ["not regional", "is"] : ["regional", "is not"];
  return `table ${table.name} is ${here} here, and ${there} where it was written`;
}

/** The error of a transaction that writes both kinds of tables. */
export const mixedWrites = {
  message: "a transaction cannot write both regional and non-regional tables",
  hint: "split it into two transactions; a trigger must also write only tables of the same kind as its own",
};

/** The error of a write to regional tables while the node leaves its region. */
export const leavingRegion = {
  message: "regional tables cannot be written while the node is moving to another region",
  hint: "try again in 2 s, or on another node",
};

/**
 * A node can leave its region once another member holds all that it has written. If new writes prevent that, regional
 * tables refuse writes for this long.
 */
export const leavingMs = 2000;

/** Whether regional writes are refused. A clock that has been set back must not prolong that. */
export function isClosed(untilMs: number, wallMs: number): boolean {
  return wallMs < untilMs && !isInFuture(untilMs - leavingMs, wallMs);
}

/**
 * The actor under which a node writes to the region that `regional` belongs to.
 * @param actor its actor for all other tables
 */
export function inRegionOf(regional: ActorId, actor: ActorId): ActorId {
  return regionalActor(actor, regional.slice(-markDigits));
}
