/**
 * A file that `patina restore` leaves on a new machine for the node's first start. It says that the database is meant to be there,
 * and holds the settings without which the restored rows could not be verified or kept.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { pathOf } from "../../engine/config/member-files.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { tryParse } from "../../engine/security/credentials.ts";
import type { BackupContents } from "../../engine/store/copies/backup-origin.ts";
import { replaceFile } from "../../engine/store/file/sync.ts";
import { signaturesIn } from "../tls/former-signatures.ts";

export interface RestoreNote {
  /** The name in the cluster's certificates. */
  readonly cluster: string;
  readonly settings: Readonly<Record<string, string | number | boolean>>;
}

/** @returns the note's path; null if the node has certificates already, or its cluster had none */
export function writeRestoreNote(
  { db, gossip }: NodeConfig,
  { origin, tables, regional }: BackupContents,
): string | null {
  if (gossip.tls !== null) return null;
  const signedAs = clusterNameIn(db.path);
  const cluster = origin?.cluster.name ?? signedAs;
  if (cluster === undefined) return null;
  const region = regional?.region ?? origin?.node.region;
  const settings = {
    ...(origin?.cluster.id ? { "gossip.cluster_id": origin.cluster.id } : {}),
    ...(region ? { "gossip.region": region } : {}),
    ...(signedAs === undefined ? { "gossip.sign": false } : {}),
    ...(tables.some(({ name }) => name === "catalog_keys") ? { "catalog.enabled": true } : {}),
  };
  const path = pathOf("restored", db.path);
  replaceFile(path, JSON.stringify({ cluster, settings } satisfies RestoreNote));
  return path;
}

export function readRestoreNote(dbPath: string): RestoreNote | null {
  const path = pathOf("restored", dbPath);
  return existsSync(path) && existsSync(dbPath)
    ? (JSON.parse(readFileSync(path, "utf8")) as RestoreNote)
    : null;
}

export function removeRestoreNote(dbPath: string): void {
  rmSync(pathOf("restored", dbPath), { force: true });
}

/** The cluster's name in the newest certificate that a database holds. */
export function clusterNameIn(dbPath: string): string | undefined {
  if (!existsSync(dbPath)) return undefined;
  return signaturesIn(dbPath)
    .credentials.flatMap((bytes) => tryParse(0, bytes) ?? [])
    .sort((a, b) => Date.parse(b.certificate.validFrom) - Date.parse(a.certificate.validFrom))[0]
    ?.cluster;
}
