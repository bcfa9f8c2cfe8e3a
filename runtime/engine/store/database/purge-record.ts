/** Stores what the cluster has agreed about purging tombstones. Each completed round of agreement begins a numbered "era". */
import { Purged } from "../../../../core/crdt/purged.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import type { Origin } from "../../../../core/crdt/origin.ts";
import type { TableSchema } from "../../../../core/crdt/schema.ts";
import { allStable, type PurgeState, nothingPurged } from "../../../../core/node/purge-state.ts";
import type { Db, StatementCache } from "../../../base/sqlite/db.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { erasingLayout } from "./layout.ts";

export class PurgeRecord {
  readonly #db: Db;
  readonly #statements: StatementCache;
  #collection: PurgeState = nothingPurged;
  readonly purged = new Purged();

  constructor(db: Db, statements: StatementCache) {
    this.#db = db;
    this.#statements = statements;
  }

  get collection(): PurgeState {
    return this.#collection;
  }

  /** Whether any purge round has completed and begun an era. */
  get any(): boolean {
    return this.#collection.era > 0 || this.#collection.region !== undefined;
  }

  /** Whether tombstones of this table may have been dropped. */
  covers({ regional }: TableSchema): boolean {
    return regional === true ? this.#collection.region !== undefined : this.#collection.era > 0;
  }

  /** Whether every member held this version when the era began. */
  isStable({ actor, version }: Origin): boolean {
    return this.purged.stable.has(actor, version);
  }

  load(): void {
    const has = this.#statements.pluck(
      "SELECT count(*) FROM pragma_table_info('patina_collection', 'main')",
    );
    if (has.get() === 0) {
      this.#adopt(nothingPurged);
      return;
    }
    const text = this.#statements.pluck("SELECT state FROM patina_collection").get() as string;
    this.#adopt(JSON.parse(text) as PurgeState);
  }

  /** Saves the purge state in the current transaction. */
  keep(collection: PurgeState): void {
    this.#db.exec(
      "CREATE TABLE IF NOT EXISTS patina_collection (one INTEGER PRIMARY KEY, state TEXT NOT NULL)",
    );
    this.#statements
      .get("REPLACE INTO patina_collection VALUES (1, ?)")
      .run(JSON.stringify(collection));
    if (collection.erases === true) this.#db.pragma(`user_version = ${erasingLayout}`);
    this.#adopt(collection);
  }

  #adopt(collection: PurgeState): void {
    this.#collection = collection;
    this.purged.stable = VersionSet.of(allStable(collection));
  }
}

/**
 * Call on a restored backup (CT18). Its stored agreement to a purge round would let it accept rows of that round's era, although
 * it still has the tombstones that the others have purged. Without the agreement, the node is rebuilt if the round has succeeded.
 */
export function dropAgreement(db: Db): void {
  if (isTable(db, "patina_collection"))
    db.exec("UPDATE patina_collection SET state = json_set(state, '$.agreed', NULL)");
}
