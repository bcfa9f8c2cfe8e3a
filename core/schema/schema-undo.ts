/**
 * Supports undoing a schema change that dropped tables or columns. Each node saves the dropped data when the change arrives, but a
 * node that was behind saves too little. This file decides whether a node's copy is complete, and where an undo has put the data.
 */
import type { Dropped, SchemaStep } from "./schema-history.ts";
import { birthOf } from "../crdt/generation.ts";
import { idOf, type TableSchema } from "../crdt/schema.ts";
import type { Generation } from "../wire/changes.ts";

/** A version vector: a version number for each actor. */
export type Versions = Readonly<Record<string, number>>;

/** Whether a node with these versions has the insert that began this generation of a row. False if that insert is not recorded. */
export function includesInsert(held: Versions, generation: Generation): boolean {
  const birth = birthOf(generation);
  return birth !== null && birth.version <= (held[birth.actor] ?? 0);
}

/** Whether this generation of a row was inserted by an undo, as the copy of a dropped row. */
export function isRestored(steps: readonly SchemaStep[], generation: Generation): boolean {
  const birth = birthOf(generation);
  if (birth === null) return false;
  return steps.some(({ inserts = [] }) =>
    inserts.some(
      ({ actor, from, to }) =>
        actor === birth.actor && from <= birth.version && birth.version <= to,
    ),
  );
}

/** What a node had when it saved the dropped rows. */
export interface Had {
  /** The state hashes of the tables concerned, by id. */
  readonly digests: Readonly<Record<string, string>>;
  /**
   * By actor, the version up to which it had applied everything. Actors for which it had recently received markers (versions
   * without their content) are omitted: a peer that has dropped the table sends markers in place of the rows.
   */
  readonly held: Versions;
  /** False if the node had only just started, and so cannot know whether it recently received markers (see `held`). */
  readonly isSteady: boolean;
  /** Whether the node was down when the change was made, or received markers for its region. */
  readonly wasAway: boolean;
}

/**
 * Whether a node had at least the rows that the actor of `step` dropped: the same hash, or all of the actor's versions.
 * @param counts whether this actor of versions can write to the table
 */
export function hadAll(
  { digests, held, isSteady }: Had,
  step: SchemaStep,
  { table, digest }: Dropped,
  counts: (actor: string) => boolean,
): boolean {
  if (digests[table] === digest) return true;
  const wanted = Object.entries({ ...step.held, ...step.ahead });
  return isSteady && wanted.every(([actor, to]) => !counts(actor) || (held[actor] ?? 0) >= to);
}

/**
 * For regional rows that the change's actor never had: an actor of the region whose versions the node may have missed.
 * @param heads what the node holds now of the other actors of its region
 */
export function missedActor({ held, wasAway }: Had, heads: Versions): string | null {
  const missed = Object.keys(heads).find((actor) => (heads[actor] ?? 0) > (held[actor] ?? 0));
  return wasAway ? (missed ?? null) : null;
}

/** The tables and columns of `before` that `next` lacks. */
export function droppedBy(
  before: readonly TableSchema[],
  next: readonly TableSchema[],
): Omit<Dropped, "digest">[] {
  const left = new Map(next.map((table) => [idOf(table), table]));
  return before.flatMap((one): Omit<Dropped, "digest">[] => {
    const table = idOf(one);
    const after = left.get(table);
    if (after === one) return [];
    if (after === undefined) return [{ table, columns: null }];
    const kept = new Set(after.columns.map(idOf));
    const columns = one.columns.map(idOf).filter((id) => !kept.has(id));
    return columns.length === 0 ? [] : [{ table, columns }];
  });
}

/** Whether both drop the same table, or one of the same columns. */
export function overlap(a: Omit<Dropped, "digest">, b: Omit<Dropped, "digest">): boolean {
  if (a.table !== b.table) return false;
  if (a.columns === null || b.columns === null) return a.columns === b.columns;
  return a.columns.some((id) => b.columns?.includes(id));
}

/** The first change that dropped the column, by itself or with its table. */
export function dropOf(
  steps: readonly SchemaStep[],
  table: string,
  column: string,
): SchemaStep | undefined {
  return steps.find(({ drops }) =>
    drops.some((one) => one.table === table && (one.columns?.includes(column) ?? true)),
  );
}

/** Where dropped data belongs after an undo. */
export interface Restored {
  /** The first undo that restored the dropped data. */
  readonly step: SchemaStep;
  readonly table: string;
  /** The current id of a column. */
  readonly columnOf: (id: string) => string;
}

/**
 * Finds where dropped data belongs now, following its ids through all undos, since each assigns new ones. Null if no
 * undo has restored it.
 */
export function restoredBy(
  steps: readonly SchemaStep[],
  dropped: Omit<Dropped, "digest">,
): Restored | null {
  let { table } = dropped;
  let step: SchemaStep | null = null;
  let columnOf = (id: string): string => id;
  for (const one of steps) {
    const back = one.back.find(({ from }) => from === table);
    if (back === undefined) continue;
    const [ids, earlier] = [new Map(back.columns), columnOf];
    if (dropped.columns?.some((id) => ids.has(earlier(id))) ?? back.to !== table) step ??= one;
    columnOf = (id) => ids.get(earlier(id)) ?? earlier(id);
    table = back.to;
  }
  return step === null ? null : { step, table, columnOf };
}
