/**
 * Records which region the rows of regional tables belong to, so that a node moved to another region knows whose rows
 * it has. The table for this is created with the schema's first regional table.
 */
import type { ActorId } from "../../../../core/base/ids.ts";
import {
  isOfRegion,
  markOf,
  type RegionMark,
  regionalActor,
} from "../../../../core/node/region.ts";
import type { Db, StatementCache } from "../../../base/sqlite/db.ts";

export class StoredRegion {
  readonly #db: Db;
  readonly #statements: StatementCache;
  #name = "";
  #mark: RegionMark = markOf("");
  /** Whether the file has, or ever had, regional tables. */
  isKept = false;
  /** Regional tables refuse writes until this wall-clock time. */
  closedUntilMs = -Infinity;

  constructor(db: Db, statements: StatementCache) {
    this.#db = db;
    this.#statements = statements;
  }

  get name(): string {
    return this.#name;
  }

  /** Sets the region in memory only, for a file that has none stored yet. */
  set name(name: string) {
    this.#name = name;
    this.#mark = markOf(name);
  }

  /** Whether `actor` is an id under which some node writes to this region's tables. */
  has(actor: ActorId): boolean {
    return this.isKept && isOfRegion(actor, this.#mark);
  }

  /** The actor id under which `actor` writes to regional tables. */
  actorOf(actor: ActorId): ActorId {
    return regionalActor(actor, this.#mark);
  }

  load(): void {
    const has = "SELECT count(*) FROM pragma_table_info('patina_region', 'main')";
    this.isKept = this.#statements.pluck(has).get() !== 0;
    if (!this.isKept) return;
    this.name = this.#db.prepare("SELECT name FROM patina_region").pluck().get() as string;
  }

  /** Saves the region in the current transaction. */
  keep(name = this.#name): void {
    this.#db.exec(
      "CREATE TABLE IF NOT EXISTS patina_region (one INTEGER PRIMARY KEY, name TEXT NOT NULL)",
    );
    this.#db.prepare("REPLACE INTO patina_region VALUES (1, ?)").run(name);
    this.name = name;
    this.isKept = true;
  }
}
