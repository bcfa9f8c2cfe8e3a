/**
 * Logs warnings about a database that was just opened: upgrades, mismatches with the schema files, and a change of id.
 */
import type { Opened } from "../../../writer/client/store-client.ts";

export function logOpened(
  {
    renewal,
    lacking,
    postponed,
    changed,
    onlyAdded,
    unfit,
    dead,
    quotedJson,
    aside,
    schemaTrouble,
    unacceptedWrites = [],
    upgraded,
  }: Opened,
  warn: (message: string, fields: object) => void,
): void {
  if (upgraded?.why === null) {
    warn("the database of an older release was upgraded; a copy of the old file was kept", {
      copy: upgraded.path,
      hint: "to go back, restore the copy with that release; otherwise remove the copy",
    });
  } else if (upgraded !== null) {
    warn("the database of an older release was upgraded without a copy", { why: upgraded.why });
  }
  for (const why of unacceptedWrites)
    warn("a new or rebuilt node with this node's merge modules could not apply its stored writes", {
      why,
    });
  if (schemaTrouble.length > 0) {
    warn("this node's schema files or tables differ from the cluster's schema, which is in force", {
      differences: schemaTrouble,
      hint: "patina schema apply FILE… gives all nodes one schema; patina schema show prints the current schema, to save in db.schema_paths",
    });
  }
  if (lacking.length > 0) {
    const why =
      "the database has tables or columns that the schema files lack; they are kept, but a reload fails until the files declare them again";
    warn(why, { lacking });
  }
  if (postponed !== null) {
    warn("the restored database keeps the backup's schema, since the schema files do not fit it", {
      why: postponed,
      hint: "the cluster's schema comes from the peers; if it does not, run patina schema apply FILE…",
    });
  }
  if (!onlyAdded) {
    warn("the schema files have changed the database's schema", { changes: changed });
  }
  if (aside.length > 0) {
    const why =
      "the schema files have changed since the last start: rows were set aside, or restored to their tables";
    warn(why, { changes: aside });
  }
  if (unfit.length > 0) {
    const why =
      "indexes of the schema files are left out, because SQLite cannot evaluate them for every row";
    warn(why, { indexes: unfit });
  }
  if (quotedJson.length > 0)
    warn("the schema turns nested JSON into strings", { objects: quotedJson });
  if (dead.length > 0) {
    const why = "foreign keys of the schema refer to tables or columns that do not exist";
    warn(why, { tables: dead });
  }
  if (renewal !== null) {
    const why = freshActorReason(renewal.why);
    warn("the node continues under a new id", { ...renewal, why });
  }
}

/** Readable reasons why a node has switched to a fresh actor id. */
const reasons: Readonly<Record<string, string>> = {
  copy: "the database is a copy of a file that may be in use elsewhere",
  backup: "the database was restored from a backup",
  "lost commits": "the machine stopped abruptly, and this node may have lost its last commits",
};

/** @param why the reason given by the store or the protocol */
export function freshActorReason(why: string): string {
  return reasons[why] ?? why;
}
