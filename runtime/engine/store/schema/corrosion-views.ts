/**
 * Emulates two tables of Corrosion (another replicated SQLite) that its clients read to check a node's progress: each actor's last
 * version, and the gaps before it. They are TEMP views on reading connections, and are in the file only if a user's view or
 * trigger reads them. Held versions come from two places, since those not yet flushed are only in the log (`database/layout.ts`).
 */
import { IntervalSet } from "../../../../core/base/interval-set.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { decodeRanges } from "../log/actor-table.ts";

const columnsOf = {
  crsql_db_versions: "site_id, db_version",
  __corro_bookkeeping_gaps: 'actor_id, start, "end"',
};

export const corrosionViews = Object.entries(columnsOf).map(([name, columns]) => {
  return { name, columns };
});

const holdings = `SELECT unhex(a.actor) AS actor, patina_holdings(a.held, l.versions, p.versions) AS held
  FROM patina_actor AS a
  LEFT JOIN (
    SELECT actor, json_group_array(version) AS versions FROM patina_log
    WHERE id > (SELECT folded FROM patina_state) AND version > 0 GROUP BY actor
  ) AS l ON l.actor = a.n
  LEFT JOIN (
    SELECT actor, json_group_array(version) AS versions
    FROM (SELECT DISTINCT actor, version FROM patina_part) GROUP BY actor
  ) AS p ON p.actor = a.n`;

const selects: Readonly<Record<string, string>> = {
  crsql_db_versions: `SELECT actor, held ->> 'last' FROM (${holdings}) WHERE held ->> 'last' > 0`,
  __corro_bookkeeping_gaps: `SELECT actor, gap.value ->> 0, gap.value ->> 1
    FROM (${holdings}), json_each(held, '$.gaps') AS gap`,
};

/** A table of the same name in the schema takes precedence. */
export function addCorrosionViews(db: Db): void {
  const taken = db.prepare("SELECT 1 FROM patina_object WHERE name = ? COLLATE NOCASE");
  addHoldingsFunction(db);
  for (const { name, columns } of corrosionViews) {
    if (taken.get(name) !== undefined) continue;
    db.exec(`CREATE TEMP VIEW ${name} (${columns}) AS ${selects[name]}`);
  }
}

export function addHoldingsFunction(db: Db): void {
  db.function("patina_holdings", { deterministic: true }, holdingsOf);
}

/** Keeps in the file those views whose names are given, since a view in the file cannot read a TEMP view. */
export function keepCorrosionViews(db: Db, names: ReadonlySet<string>): void {
  const isOwn = db.prepare(
    "SELECT 1 FROM sqlite_schema WHERE name = ? AND instr(sql, 'patina_holdings(')",
  );
  for (const { name, columns } of corrosionViews) {
    const exists = isOwn.get(name) !== undefined;
    if (exists && !names.has(name)) db.exec(`DROP VIEW ${name}`);
    if (!exists && names.has(name)) db.exec(`CREATE VIEW ${name} (${columns}) AS ${selects[name]}`);
  }
}

/** @param log and parts: JSON lists of the versions that are not yet flushed, and of the partly received ones. */
function holdingsOf(held: unknown, log: unknown, parts: unknown): string {
  const whole = decodeRanges(held as Uint8Array);
  for (const version of versionsOf(log)) whole.add(version);
  const known = IntervalSet.of([[0, whole.max ?? 0]]);
  for (const version of versionsOf(parts)) known.add(version);
  return JSON.stringify({ last: whole.max ?? 0, gaps: whole.gapsBelow(known.max ?? 0) });
}

function versionsOf(list: unknown): readonly number[] {
  return list === null ? [] : (JSON.parse(list as string) as number[]);
}
