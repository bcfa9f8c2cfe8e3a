/** Removes what deleted rows have left inside the data of full-text and spatial indexes, in steps. */
import { moduleOf } from "../../../../core/schema/shadow-tables.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { thresholds } from "../../../base/process/thresholds.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { columnNames } from "../../../base/sqlite/table-info.ts";
import type { Engine } from "../database/engine.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { isTable } from "../tables/rowid-clocks.ts";
import { SearchTables } from "../tables/search-tables.ts";
import type { Erasing } from "./free-space.ts";

/** The index pages handled in one step. They are few, since writing one takes far longer than zeroing a page of the file. */
const pagesOfStep = (): number => Math.ceil(thresholds.erasedPages / 16);

export function* eraseVirtualTables(engine: Engine): Erasing {
  const { db } = engine;
  for (const { kind, name, tokens } of storedSchema(db)) {
    const module = kind === "virtual" ? moduleOf(tokens) : null;
    if (module === "fts5") yield* mergeSegments(engine, name);
    else if (module === "fts3" || module === "fts4") {
      // These have no way to merge all segments in steps.
      engine.inTransaction(() => command(db, name, "optimize"));
      yield null;
    } else if (module === "rtree" || module === "rtree_i32" || module === "geopoly")
      yield* clearNodes(engine, name, module === "geopoly" ? 2 : dimensionsOf(db, name));
  }
}

/**
 * A delete only adds a marker for each word, and both stay until their segments are merged (sqlite.org/fts5.html, "The
 * 'merge' Command"). The option `secure-delete` would make each delete several times dearer.
 */
function* mergeSegments(engine: Engine, name: string): Erasing {
  const { db } = engine;
  const index = quoteName(`${name}_idx`);
  const changes = (): number => db.prepare("SELECT total_changes()").pluck().get() as number;
  const merges = (pages: number): boolean => {
    const before = changes();
    engine.inTransaction(() => command(db, name, "merge", pages));
    return changes() - before >= 2;
  };
  let old = db.prepare(`SELECT DISTINCT segid FROM ${index}`).pluck().all();
  // A negative number begins a merge of all segments, and a positive one continues it.
  for (let pages = -pagesOfStep(); old.length > 0; pages = pagesOfStep()) {
    if (!merges(pages) && !merges(-pagesOfStep())) break;
    const has = db.prepare(`SELECT 1 FROM ${index} WHERE segid = ?`);
    old = old.filter((segment) => has.get(segment) !== undefined);
    yield null;
  }
  if (!mayHaveMarkers(db, name)) return;
  engine.inTransaction(() => {
    if (isTable(db, `${name}_content`)) command(db, name, "rebuild");
    else new SearchTables(db, storedSchema(db)).refill(name);
  });
  yield null;
}

/**
 * FTS5 drops markers only in a merge into its highest level. In a small index it moves segments down, and leaves that
 * level empty. Its structure record then ends with two zeros: no segments, and none being merged.
 */
function mayHaveMarkers(db: Db, name: string): boolean {
  const sql = `SELECT 1 FROM ${quoteName(`${name}_data`)}
    WHERE id = 10 AND substr(block, -2) = x'0000' AND EXISTS (SELECT 1 FROM ${quoteName(`${name}_idx`)})`;
  return db.prepare(sql).get() !== undefined;
}

function command(db: Db, name: string, what: string, rank?: number): void {
  const table = quoteName(name);
  if (rank === undefined) db.exec(`INSERT INTO ${table} (${table}) VALUES ('${what}')`);
  else db.exec(`INSERT INTO ${table} (${table}, rank) VALUES ('${what}', ${rank})`);
}

/** The auxiliary columns are in the table of rowids, after two of its own. */
function dimensionsOf(db: Db, name: string): number {
  const auxiliary = columnNames(db, `${name}_rowid`).length - 2;
  return (columnNames(db, name).length - auxiliary - 1) / 2;
}

/** An R-tree's node has a fixed size, and keeps former cells beyond the number that its header gives. */
function* clearNodes(engine: Engine, name: string, dimensions: number): Erasing {
  const { db } = engine;
  const nodes = quoteName(`${name}_node`);
  const select = `SELECT nodeno, data FROM ${nodes} WHERE nodeno > ? ORDER BY nodeno LIMIT ?`;
  for (let after = 0; ; ) {
    const found = db.prepare(select).raw().all(after, pagesOfStep()) as [number, Buffer][];
    if (found.length === 0) return;
    // Shadow tables are read-only otherwise.
    db.unsafeMode(true);
    try {
      engine.inTransaction(() => {
        const update = db.prepare(`UPDATE ${nodes} SET data = ?1 WHERE nodeno = ?2 AND data <> ?1`);
        for (const [node, data] of found) {
          const used = 4 + data.readUInt16BE(2) * 8 * (1 + dimensions);
          update.run({ 1: data.fill(0, used), 2: (after = node) });
        }
      });
    } finally {
      db.unsafeMode(false);
    }
    yield null;
  }
}
