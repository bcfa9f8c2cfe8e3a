/** A backup's metadata: one row in a table that only backups have. Releases that do not know the table ignore it. */
import type { Db } from "../file/db.ts";
import { quoteName } from "../sql/quoting.ts";

export interface BackupOrigin {
  /** When the backup was made, as ISO 8601 in UTC. */
  readonly made: string;
  /** The Patina version. */
  readonly version: string;
  readonly node: { readonly name: string; readonly id: string; readonly region: string };
  /** `name`: as in the cluster's certificates. `reseedId`: absent unless the cluster was reseeded. */
  readonly cluster: {
    readonly id: number;
    readonly name: string | null;
    readonly reseedId?: number | undefined;
  };
}

export interface BackupContents {
  /** Null if the backup has no metadata. */
  readonly origin: BackupOrigin | null;
  readonly tables: readonly { readonly name: string; readonly rows: number }[];
}

export function writeOrigin(db: Db, origin: BackupOrigin): void {
  dropOrigin(db);
  db.exec("CREATE TABLE patina_backup (about TEXT NOT NULL)");
  db.prepare("INSERT INTO patina_backup VALUES (?)").run(JSON.stringify(origin));
}

export function dropOrigin(db: Db): void {
  db.exec("DROP TABLE IF EXISTS patina_backup");
}

/** Counts every row. */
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
  return { origin: originOf(db), tables };
}

function originOf(db: Db): BackupOrigin | null {
  const there = db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'patina_backup'").get();
  if (there === undefined) return null;
  const about = db.prepare("SELECT about FROM patina_backup").pluck().get();
  try {
    return JSON.parse(about as string) as BackupOrigin;
  } catch {
    return null;
  }
}
