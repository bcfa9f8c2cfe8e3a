/**
 * The same history in a cluster that never purges. Each statement runs again there, on the merge of the full contents of
 * the versions that its writer had applied. What a rejoin writes has no counterpart.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type Change,
  isNamed,
  generationsOf,
  mergeSlot,
  rowOf,
  type Slot,
  type Slots,
  type VersionId,
} from "./slots.ts";
import { type Statement, transact, type Writer } from "./statements.ts";
import type { Store } from "./store.ts";

/** The changes of each version that a client wrote. */
export type Log = ReadonlyMap<VersionId, readonly Change[]>;

/** Merges all that the store has applied, and forgets nothing. */
export function replay(log: Log, store: Store): Slots {
  const slots: Slots = new Map();
  for (const [id, changes] of log) {
    if (!store.held.has(id) || store.quarantine.has(id)) continue;
    for (const change of changes) mergeSlot(slots, change);
  }
  return slots;
}

export function namedLives(slots: Slots, key: string): Slot[] {
  return generationsOf(slots, key).filter(isNamed);
}

/**
 * Whether the store's rows may be those of no set of versions: it has a part of what a rejoin brought, or a marker whose
 * successor it holds back.
 */
function isMidway({ held, quarantine, restsOn }: Store): boolean {
  return quarantine.size > 0 || [...restsOn].some((id) => !held.has(id));
}

/**
 * What the twin writes in place of `written`. A writer that is midway, or writes a listed row, has seen something that the twin cannot show it, so
 * there its changes are taken as they are.
 */
export function twinChanges(
  { twin: log, listed }: { readonly twin: Log; readonly listed: ReadonlySet<string> },
  store: Store,
  writer: Writer,
  statements: readonly Statement[],
  written: readonly Change[],
): readonly Change[] {
  const slots = replay(log, store);
  const viewOf = (some: Slots) =>
    statements.map(({ key }) => [rowOf(some, key, store.mutant), namedLives(some, key)]);
  const mayDiffer = isMidway(store) || statements.some(({ key }) => listed.has(key));
  if (mayDiffer && !isDeepStrictEqual(viewOf(slots), viewOf(store.slots))) return written;
  return transact(slots, writer, statements);
}
