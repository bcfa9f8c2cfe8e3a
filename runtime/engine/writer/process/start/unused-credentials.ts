/**
 * Saves space: replaces the credentials (proofs of actors' keys) that no stored version needs by short records of the actor's
 * name. Only a starting node may do this: a running one remembers its keys, and would not save one again when a new version needs
 * it.
 */
import { nodePrefixOf } from "../../../../../core/node/region.ts";
import { isNameRecord, nameRecordOf, ownerOf } from "../../../security/credential-owner.ts";
import {
  credentialRows,
  replaceCredentials,
  type StoredCredential,
} from "../../../store/database/credentials.ts";
import { storeError } from "../../../../base/sqlite/store-error.ts";
import type { SqliteStore } from "../../../store/sqlite-store.ts";
import type { Engine } from "../../../store/database/engine.ts";

/** Fewer are not worth a pass over the credentials. */
const minUnused = 16;

/** Does nothing if the disk is full. */
export function dropUnusedCredentials(store: SqliteStore, path: string, clusterId: number): void {
  const { engine } = store;
  const count = "SELECT count(*) FROM patina_credential WHERE length(key) <> 16";
  if ((engine.db.prepare(count).pluck().get() as number) <= minUnused) return;
  try {
    store.fold();
    const idle = idleActors(engine);
    if (idle.size < minUnused) return;
    const keys: Uint8Array[] = [];
    const records: StoredCredential[] = [];
    for (const [key, bytes] of credentialRows(engine)) {
      const owner = isNameRecord(bytes) ? null : ownerOf(clusterId, bytes);
      if (owner === null || !idle.has(nodePrefixOf(owner.actor))) continue;
      const record = nameRecordOf(bytes, owner.name);
      if (record === null) continue;
      keys.push(key);
      records.push([Buffer.from(owner.actor, "hex"), record]);
    }
    if (keys.length > 0) replaceCredentials(engine, keys, records);
  } catch (error) {
    if (storeError(path, error)?.damaged !== false) throw error;
  }
}

/** The other nodes, by `nodePrefixOf`, of whose versions only markers are left. Call after a flush. */
function idleActors({ db, identity }: Engine): Set<string> {
  const select = (sql: string): Set<string> =>
    new Set(db.prepare<[], string>(sql).pluck().all().map(nodePrefixOf));
  const needed = select(`SELECT actor FROM patina_actor
    WHERE n IN (SELECT actor FROM patina_run UNION SELECT actor FROM patina_part)
    UNION SELECT actor FROM patina_stage`);
  needed.add(nodePrefixOf(identity.actor));
  const unrecorded = select(`SELECT actor FROM patina_actor
    WHERE NOT EXISTS (SELECT 1 FROM patina_credential WHERE key = unhex(actor))`);
  return unrecorded.difference(needed);
}
