/**
 * Puts a snapshot of another node's database in the place of this node's own, which was left behind. What only
 * this one had written comes along (`core/node/write-unseen.ts`), and so do its local tables. The former file
 * stays beside the new one.
 */
import { existsSync, renameSync, rmSync } from "node:fs";
import type { ActorId, NodeId } from "../../../core/base/ids.ts";
import { carryRegion } from "../../../core/node/carry-region.ts";
import { carryOver } from "../../../core/node/write-unseen.ts";
import { randomHexId } from "../../process/random.ts";
import { SchemaRefusedError } from "../../store/schema/apply-schema.ts";
import type { SchemaSource } from "../../store/sql/schema-source.ts";
import { SqliteStore } from "../../store/sqlite-store.ts";
import { takeFreshActor } from "../author-key.ts";
import { carryLocal } from "./carry-local.ts";
import type { SigningKey } from "../signing-key.ts";
import { besides, finishInstall, nextOf, removeDatabase } from "./database-files.ts";
import type { Proof } from "./verify-snapshot.ts";

export interface Installed {
  /** Versions that only this node had. */
  readonly written: number;
  /** Changes of rows in them that could not be written again, or not whole. */
  readonly leftOut: number;
  /** Where its former database is; null: it held nothing. */
  readonly aside: string | null;
}

/**
 * Gives a snapshot the schema of this node's files; it cannot have it where the others have columns that the files
 * lack. @throws StoreOpenError
 */
export function fitSnapshot(snapshot: string, schema: readonly SchemaSource[]): Proof {
  try {
    openWith(snapshot, schema).close();
    return { type: "proven" };
  } catch (error) {
    if (error instanceof SchemaRefusedError) return { type: "unfit", why: error.message };
    throw error;
  }
}

/**
 * @param snapshot a whole backup, which is used up. @param signing null where versions are not signed.
 * @throws StoreOpenError, CertificateError
 */
export function installSnapshot(
  path: string,
  snapshot: string,
  signing: SigningKey | null,
): Installed {
  const next = nextOf(path);
  removeDatabase(next);
  renameSync(snapshot, next);
  const [into, from] = [openWith(next, null), openWith(path, null)];
  const held = from.holdings().length > 0;
  if (signing !== null) takeFreshActor(into, signing);
  carryRegion(from, into, Date.now());
  const { versions, leftOut } = carryOver(from, into, Date.now(), (chunk) => into.sealed(chunk));
  into.saveEpoch(from.epoch);
  from.close();
  carryLocal(path, into.engine.db);
  into.close();
  const aside = held
    ? `${path}.left-behind-${new Date().toISOString().replace(/[^0-9T]/g, "")}`
    : null;
  for (const suffix of besides) {
    if (aside === null) rmSync(path + suffix, { force: true });
    else if (existsSync(path + suffix)) renameSync(path + suffix, aside + suffix);
  }
  finishInstall(path);
  return { written: versions.length, leftOut, aside };
}

/** @param schema null: that which the file has */
function openWith(path: string, schema: readonly SchemaSource[] | null): SqliteStore {
  const [actor, node] = [randomHexId() as ActorId, randomHexId() as NodeId];
  return new SqliteStore({ path, actor, node, schema, lock: false });
}
