/**
 * Stores the censuses that are in force (CT25). A census is a version in which a rebuilt node lists the rows that are still alive,
 * among those that certain versions inserted. Peers delete the rest, whose tombstones may have been purged. Its payloads are
 * copied here, since the log may drop those of a stable version (one that all members hold) while the census still applies. A
 * census also keeps its log row from being dropped.
 *
 * A merge only records a census. The generations that it ends are looked for afterwards (`merge/apply-census.ts`), since that
 * reads all clocks, and is done again after a crash.
 */
import { Census } from "../../../../core/crdt/census.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import type { Engine } from "./engine.ts";
import type { LogOrigin } from "../log/log-origin.ts";
import { isTable } from "../tables/rowid-clocks.ts";

/** `id`: the log row of its version. `applied`: whether the rows have been searched. */
const tableSql = `CREATE TABLE IF NOT EXISTS patina_census (
  id INTEGER NOT NULL, applied INTEGER NOT NULL, payload BLOB NOT NULL)`;

export interface KeptCensus {
  readonly id: number;
  readonly census: Census;
  isApplied: boolean;
}

export class Censuses {
  readonly #engine: Engine;
  #kept: readonly KeptCensus[] = [];

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  get all(): readonly KeptCensus[] {
    return this.#kept;
  }

  load(): void {
    const { db } = this.#engine;
    if (!isTable(db, "patina_census")) return this.#adopt([]);
    const heads = db.prepare<[], [number, number]>(
      "SELECT DISTINCT id, applied FROM patina_census",
    );
    this.#adopt(
      heads
        .raw()
        .all()
        .map(([id, applied]) => {
          const census = new Census(this.partsOf(id).map(({ payload }) => payload));
          return { id, census, isApplied: applied === 1 };
        }),
    );
  }

  /** The payloads of the census with this log id. */
  partsOf(id: number): Pick<Chunk, "payload">[] {
    const select = "SELECT payload FROM patina_census WHERE id = ? ORDER BY rowid";
    return this.#engine.db.prepare<[number], Pick<Chunk, "payload">>(select).all(id);
  }

  /** Call in the transaction that merges the version, like the other methods that write. */
  add(origin: LogOrigin, chunks: Iterable<Pick<Chunk, "payload">>): void {
    const { db } = this.#engine;
    const payloads = Array.from(chunks, ({ payload }) => payload);
    db.exec(tableSql);
    const insert = db.prepare("INSERT INTO patina_census VALUES (?, 0, ?)");
    for (const payload of payloads) insert.run(origin.id, payload);
    origin.retain();
    this.#adopt([...this.#kept, { id: origin.id, census: new Census(payloads), isApplied: false }]);
  }

  markApplied(kept: KeptCensus): void {
    this.#engine.db.prepare("UPDATE patina_census SET applied = 1 WHERE id = ?").run(kept.id);
    kept.isApplied = true;
  }

  drop(isDropped: (origin: LogOrigin, census: Census) => boolean): void {
    const { db, live, origins } = this.#engine;
    const dropped = this.#kept.filter(({ id, census }) => isDropped(origins.get(id), census));
    for (const { id } of dropped) {
      db.prepare("DELETE FROM patina_census WHERE id = ?").run(id);
      live.add(id, -1);
    }
    this.#adopt(this.#kept.filter((one) => !dropped.includes(one)));
  }

  #adopt(kept: readonly KeptCensus[]): void {
    this.#kept = kept;
    this.#engine.purges.purged.censuses = kept.map(({ census }) => census);
  }
}
