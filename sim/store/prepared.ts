/**
 * Caches a chunk's decoded changes, resolved against a schema. The nodes of a simulation share their chunk objects and
 * their schema, so only the first node decodes each chunk. The key is the object's identity: an equal chunk in another
 * object is decoded again.
 */
import type { PreparedChange } from "../../core/crdt/merge.ts";
import { prepareChange } from "../../core/crdt/prepare.ts";
import type { TableRules } from "../../core/crdt/table-rules.ts";
import type { Chunk } from "../../core/node/store.ts";
import { decodeChanges, type RowChange } from "../../core/wire/changes.ts";

/** Direct-mapped: a newer chunk evicts the one in its slot. */
const slots = 2048;

/** A schema's table rules, also indexed by table id. Stores with the same schema share the `tables` array. */
export interface Rules {
  readonly tables: readonly TableRules[];
  readonly byId: ReadonlyMap<string, TableRules>;
  /** The ids of dropped tables. */
  readonly gone: ReadonlySet<string>;
}

interface Known {
  readonly chunk: Chunk;
  readonly tables: readonly TableRules[];
  readonly changes: readonly PreparedChange[] | string;
}

const known: (Known | null)[] = Array.from({ length: slots }, () => null);

/** @returns the changes, or why they cannot be applied here yet. @throws WireError */
export function preparedChanges(rules: Rules, chunk: Chunk): readonly PreparedChange[] | string {
  const { actor, version, index } = chunk;
  const actorBits = (actor.charCodeAt(0) << 8) ^ (actor.charCodeAt(1) << 4) ^ actor.charCodeAt(2);
  const slot = (Math.imul(version, 0x9e3779b1) ^ Math.imul(actorBits + index, 0x85ebca6b)) >>> 21;
  const met = known[slot] as Known | null;
  if (met !== null && met.chunk === chunk && met.tables === rules.tables) return met.changes;
  const changes = prepareAll(rules, chunk);
  known[slot] = { chunk, tables: rules.tables, changes };
  return changes;
}

/** Clears the cache: a finished run's chunks never come again. */
export function discardPrepared(): void {
  known.fill(null);
}

function prepareAll(rules: Rules, chunk: Chunk): readonly PreparedChange[] | string {
  const rows = decodeChanges(chunk.payload, chunk);
  let changes: PreparedChange[] = [];
  for (let i = 0; i < rows.length; i++) {
    const change = prepareChange(rules.byId, rows[i] as RowChange, rules.gone);
    if (typeof change === "string") return change;
    if (change === null) continue;
    // Usually there is only one, and an array literal takes a third of the memory that `push` would.
    if (changes.length === 0) changes = [change];
    else changes.push(change);
  }
  return changes;
}
