/** A backup's metadata: one row in a table that only backups have. Releases that do not know the table ignore it. */
import { unlessThrown } from "../../../../core/base/unless-thrown.ts";
import { takeApart } from "../../../../core/schema/schema-text.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";

export interface BackupOrigin {
  /** When the backup was made, as ISO 8601 in UTC. */
  readonly made: string;
  /** The release of Patina that made the backup. */
  readonly version: string;
  readonly node: { readonly name: string; readonly id: string; readonly region: string };
  /** `name`: as in the cluster's certificates. `reseedId`: absent unless the cluster was reseeded. */
  readonly cluster: {
    readonly id: number;
    readonly name: string | null;
    readonly reseedId?: number | undefined;
  };
}

/** The regional tables of a database, and the region whose rows they hold. */
export interface Regional {
  readonly region: string;
  readonly tables: readonly string[];
}

/** Reads the database's regional tables and their region. Null if it has none. */
export function regionalOf(db: Db): Regional | null {
  const there = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_region'").get();
  if (there === undefined) return null;
  const region = db.prepare("SELECT name FROM patina_region").pluck().get() as string;
  const all = db
    .prepare("SELECT name, sql FROM patina_object WHERE kind = 'table' AND sql <> '' ORDER BY 1")
    .all() as { readonly name: string; readonly sql: string }[];
  const tables = all.filter(({ sql }) => takeApart(sql).regional).map(({ name }) => name);
  return tables.length === 0 ? null : { region, tables };
}

export function regionText(region: string): string {
  return region === "" ? "the nodes without a region" : `region ${region}`;
}

export interface BackupContents {
  /** Null if the backup has no metadata. */
  readonly origin: BackupOrigin | null;
  readonly tables: readonly { readonly name: string; readonly rows: number }[];
  readonly regional: Regional | null;
}

export function writeOrigin(db: Db, origin: BackupOrigin): void {
  dropOrigin(db);
  db.exec("CREATE TABLE patina_backup (about TEXT NOT NULL)");
  db.prepare("INSERT INTO patina_backup VALUES (?)").run(JSON.stringify(origin));
}

export function dropOrigin(db: Db): void {
  db.exec("DROP TABLE IF EXISTS patina_backup");
}

/** Describes the contents of a backup. Scans every table to count its rows. */
export function contentsOf(db: Db): BackupContents {
  const names = db
    .prepare("SELECT name FROM patina_object WHERE kind = 'table' ORDER BY name")
    .pluck()
    .all() as string[];
  const tables = names.map((name) => {
    const rows = db
      .prepare(`SELECT count(*) FROM ${quoteName(name)}`)
      .pluck()
      .get() as number;
    return { name, rows };
  });
  return { origin: originOf(db), tables, regional: regionalOf(db) };
}

function originOf(db: Db): BackupOrigin | null {
  const there = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_backup'").get();
  if (there === undefined) return null;
  const about = db.prepare("SELECT about FROM patina_backup").pluck().get();
  return unlessThrown(() => JSON.parse(about as string) as BackupOrigin, null);
}
