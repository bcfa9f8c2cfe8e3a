/** Reads the user's schema from `patina_object`, as the CREATE statements that recreate it. */
import { takeApart } from "../../../../core/schema/schema-text.ts";
import type { Db, Statement } from "../../../base/sqlite/db.ts";
import { type SchemaObject, storedObjects } from "../../../../core/schema/schema-source.ts";
import { memoizeWeakly } from "../../../../core/base/memoize.ts";

const order = ["table", "index", "virtual", "view", "trigger"];

interface Connection {
  prepare(sql: string): unknown;
}

interface Watched {
  readonly select: Statement;
  stamp: unknown;
  statements: readonly string[];
}

const watched = new WeakMap<Connection, Watched>();

/**
 * Lets the writing connection cache the statements until they change: one schema change asks for them dozens of times. Each edit
 * sets a stamp (a serial number) that is never used again. The stamp is in a table, so that a rollback restores it.
 */
export function watchStoredSchema(db: Db): void {
  let stamps = 0;
  db.function("patina_new_stamp", () => ++stamps);
  db.exec("CREATE TEMP TABLE patina_stamp AS SELECT 0 AS patina_value");
  for (const [i, event] of ["INSERT", "DELETE", "UPDATE OF kind, name, local, sql"].entries()) {
    db.exec(`CREATE TEMP TRIGGER patina_stamp_${i} AFTER ${event} ON main.patina_object
      BEGIN UPDATE patina_stamp SET patina_value = patina_new_stamp(); END`);
  }
  // The data version changes when another connection commits.
  const sql = "SELECT patina_value || ' ' || data_version FROM patina_stamp, pragma_data_version";
  watched.set(db, { select: db.prepare(sql).pluck() as Statement, stamp: null, statements: [] });
}

function read(db: Connection): readonly string[] {
  const known = watched.get(db);
  if (known === undefined) return readAll(db);
  const stamp = known.select.get();
  if (known.stamp !== stamp) Object.assign(known, { statements: readAll(db), stamp });
  return known.statements;
}

/** Equal schemas get the same list, and so share what is computed from it. */
let last: { readonly text: string; readonly statements: readonly string[] } | null = null;

function readAll(db: Connection): readonly string[] {
  // One long value takes a fraction of the time of a thousand rows.
  const select = db.prepare(
    `SELECT json_group_array(json_array(kind, local, sql)) AS text
      FROM (SELECT * FROM patina_object WHERE sql <> '' AND name NOT GLOB 'patina_*' ORDER BY n)`,
  ) as Statement;
  const { text } = select.get() as { text: string };
  if (last?.text !== text) last = { text, statements: statementsIn(text) };
  return last.statements;
}

function statementsIn(text: string): string[] {
  const objects = JSON.parse(text) as [kind: string, local: number, sql: string][];
  objects.sort(([a], [b]) => order.indexOf(a) - order.indexOf(b));
  return objects.map(([kind, local, sql]) => {
    // The `patina: local` comment may have come before the statement, and so be missing from its stored text.
    const lacksMarker = kind === "table" && local === 1 && !takeApart(sql).local;
    return lacksMarker ? sql.replace(/^CREATE(\s+TABLE\b)?/i, "$& /* patina: local */") : sql;
  });
}

export function storedStatements(db: Connection): string[] {
  return [...read(db)];
}

const objectsOf = memoizeWeakly(storedObjects);

export function storedSchema(db: Connection): readonly SchemaObject[] {
  return objectsOf(read(db));
}
