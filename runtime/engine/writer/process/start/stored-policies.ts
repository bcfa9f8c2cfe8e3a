/**
 * Finds applied writes that the node's merge modules would no longer accept (CR35). The node has their rows, so without this check
 * nothing would show until a host is added or rebuilt.
 *
 * The search reads the whole log. `patina_policy_versions` lists the merge policy labels that were accepted when it last found
 * nothing, and it is repeated only if one of them is no longer accepted.
 */
import {
  acceptedLabels,
  isPolicyFault,
  PolicyError,
  whyOtherPolicy,
} from "../../../../../core/crdt/custom-policy.ts";
import type { ColumnSchema } from "../../../../../core/crdt/schema.ts";
import type { Chunk, Want } from "../../../../../core/node/store.ts";
import { decodeChanges } from "../../../../../core/wire/changes.ts";
import { thresholds } from "../../../../base/process/thresholds.ts";
import { isTable } from "../../../store/tables/rowid-clocks.ts";
import { versionKey } from "../../../store/database/isolation.ts";
import { quarantinedVersions } from "../../../store/merge/quarantine.ts";
import { serveVersions } from "../../../store/merge/serve.ts";
import type { SqliteStore } from "../../../store/sqlite-store.ts";

const table = "patina_policy_versions";

/** Call when the store has been opened. @returns why a node with the same modules would quarantine stored writes */
export function checkStoredPolicies(store: SqliteStore): string[] {
  try {
    return searchIfChanged(store);
  } catch (error) {
    // A node starts with a damaged log or a full disk, and reports those elsewhere.
    process.emitWarning(
      `could not compare the merge modules with the stored writes: ${String(error)}`,
    );
    return [];
  }
}

function searchIfChanged(store: SqliteStore): string[] {
  const { db } = store.engine;
  const accepted = new Set(acceptedLabels());
  const known = new Set(
    isTable(db, table) ? db.prepare(`SELECT label FROM ${table}`).pluck().all() : [],
  );
  const faults = known.size > 0 && known.isSubsetOf(accepted) ? [] : searchLog(store);
  const labels = faults.length === 0 ? accepted : new Set<string>();
  if (labels.symmetricDifference(known).size > 0) {
    db.transaction(() => {
      db.exec(`CREATE TABLE IF NOT EXISTS ${table} (label TEXT NOT NULL); DELETE FROM ${table}`);
      for (const label of labels) db.prepare(`INSERT INTO ${table} VALUES (?)`).run(label);
    })();
  }
  return faults;
}

function searchLog(store: SqliteStore): string[] {
  const plans = store.engine.plans.values().filter(({ rules }) => rules.joined.length > 0);
  const tables = new Map(plans.map(({ id, rules }) => [id, rules]));
  if (tables.size === 0) return [];
  const faults = new Set<string>();
  for (const chunk of appliedChunks(store)) {
    for (const change of decodeChanges(chunk.payload, chunk)) {
      const rules = tables.get(change.table);
      for (const cell of change.cells) {
        const column = rules?.dataColumns[rules.position(cell.column) ?? -1];
        const why =
          column !== undefined && "policy" in cell ? whyRefused(column, cell.policy) : null;
        if (why !== null && isPolicyFault(why)) faults.add(why);
      }
    }
  }
  return [...faults];
}

function whyRefused(column: ColumnSchema, label: string | undefined): string | null {
  try {
    return whyOtherPolicy(column, label);
  } catch (error) {
    if (error instanceof PolicyError) return error.message;
    throw error;
  }
}

/** What the store would send to a new node, without the versions that it has in quarantine itself. */
function* appliedChunks(store: SqliteStore): Generator<Chunk> {
  const quarantined = new Set(quarantinedVersions(store.engine).map(versionKey));
  let wants: readonly Want[] = store
    .holdings()
    .map(({ actor, head }) => ({ actor, from: 1, to: head }));
  while (wants.length > 0) {
    const { chunks, rest } = serveVersions(store.engine, wants, thresholds.snapshotVerifyBytes);
    yield* chunks.filter((chunk) => !quarantined.has(versionKey(chunk)));
    wants = rest;
  }
}
