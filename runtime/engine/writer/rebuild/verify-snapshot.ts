/**
 * Verifies a peer's snapshot if versions are signed (CT10), by building a new database from its signed versions. Rows whose
 * versions a purge has *stripped* of content and signature are copied only if they are the sender's own, or a second member's
 * snapshot (the *witness*) has the same. So the sender cannot add a row in another actor's name.
 */
import { renameSync } from "node:fs";
import { lastRoundOf, reseededEra } from "../../../../core/node/purge-state.ts";
import { markOf } from "../../../../core/node/region.ts";
import type { SchemaSource } from "../../../../core/schema/schema-source.ts";
import type { Scope, Sender } from "../../../../core/snapshot/confirmation.ts";
import { closing } from "../../../base/closing.ts";
import { storeError } from "../../../base/sqlite/store-error.ts";
import { readCertificate } from "../../security/certificate-info.ts";
import { createLike } from "../../store/copies/backup-access.ts";
import { readBeganMs, writeBeganMs } from "../../store/database/began.ts";
import { readIsComplete, writeIsComplete } from "../../store/database/complete.ts";
import { saveCredentials } from "../../store/database/credentials.ts";
import { StoreOpenError } from "../../store/database/open-database.ts";
import { reseedIdOf, writeReseedId } from "../../store/database/reseed-id.ts";
import { readRevocations } from "../../store/database/revocation-table.ts";
import { syncFile } from "../../store/file/sync.ts";
import { openReader } from "../../store/local/reader.ts";
import { openStoreFile } from "../../store/open-file.ts";
import type { SigningKey } from "../signing-key.ts";
import { type Proof, rebuild } from "./build-store.ts";
import { findDifference } from "./compare-stores.ts";
import { removeDatabase } from "./database-files.ts";
import { PeerFile, type ReceivedSnapshot } from "./peer-file.ts";
import { SnapshotKeys } from "./snapshot-keys.ts";

/** What this node knows of the cluster, independently of any snapshot. */
export interface Expected {
  /** The era (last purge round) that enough members report. A snapshot of a later era rests on one member's claim. */
  readonly era: number;
  /** A member whose era is earlier than this one has missed a purge. */
  readonly leastEra: number;
  readonly ownEra: number;
  readonly region: string;
}

export interface Trust extends Expected {
  readonly signing: SigningKey;
  /** PEM of the authorities that certify actors' keys. */
  readonly ca: string;
}

/** Why a snapshot is not used, or not yet. */
export type Unused =
  | Extract<Proof, { type: "refused" }>
  /** The sender needs a rebuild itself, and so cannot confirm the rows of this scope (regional tables, or the shared others). */
  | { readonly type: "behind"; readonly scope: Scope }
  | {
      readonly type: "unconfirmed";
      readonly unsigned: readonly Scope[];
      /** The paths of the earlier snapshots that are of no further use. */
      readonly outdated: readonly string[];
      /** How it differs from the others; null if it was compared with none. */
      readonly difference: string | null;
    };

export type Verdict =
  | Unused
  | Extract<Proof, { type: "unfit" }>
  /** `refuted`: the members whose snapshots differ from those of two others. */
  | { readonly type: "proven"; readonly refuted?: readonly Sender[] };

/**
 * Replaces the file of `snapshot` with a database built from it, or from an earlier one that it confirms.
 * @param path this node's own database
 * @param earlier the unconfirmed snapshots of other members
 * @throws StoreOpenError
 */
export async function verifySnapshot(
  path: string,
  snapshot: ReceivedSnapshot,
  schema: readonly SchemaSource[],
  trust: Trust,
  earlier: readonly ReceivedSnapshot[] = [],
): Promise<Verdict> {
  const proven = `${path}.snapshot-proven`;
  let verdict: Verdict | null = null;
  try {
    verdict = await new Verification(path, proven, schema, trust).judge(snapshot, earlier);
  } finally {
    if (verdict?.type !== "proven") removeDatabase(proven);
  }
  if (verdict.type !== "proven") return verdict;
  const reseeded = reseedIdOf(path);
  if (reseeded !== null) writeReseedId(proven, reseeded);
  syncFile(proven);
  for (const one of [snapshot, ...earlier]) removeDatabase(one.path);
  renameSync(proven, snapshot.path);
  return verdict;
}

/** Whether an error says that this node's disk is full or has failed, and nothing about a snapshot. */
export function isOfOwnDisk(path: string, error: unknown): boolean {
  const isFull = error instanceof StoreOpenError && error.sqlite === "SQLITE_FULL";
  return isFull || storeError(path, error)?.damaged === false;
}

class Verification {
  readonly #path: string;
  readonly #proven: string;
  readonly #schema: readonly SchemaSource[];
  readonly #trust: Trust;

  constructor(path: string, proven: string, schema: readonly SchemaSource[], trust: Trust) {
    this.#path = path;
    this.#proven = proven;
    this.#schema = schema;
    this.#trust = trust;
  }

  async judge(snapshot: ReceivedSnapshot, earlier: readonly ReceivedSnapshot[]): Promise<Verdict> {
    const { era, ownEra } = this.#trust;
    using latest = this.#open(snapshot);
    // A member that has purged together with this node, apart from the cluster, may be in a later era.
    const isApart = latest.era > era && latest.era === ownEra;
    if (earlier.length > 0 && (isApart || this.#isTainted(latest)))
      return { type: "behind", scope: "shared" };
    if (latest.era > era) {
      const why = "the snapshot claims a later purge of deleted rows than the other members report";
      return { type: "refused", why };
    }
    const outdated: string[] = [];
    let difference: string | null = null;
    for (const one of earlier.filter(({ name }) => name !== snapshot.name)) {
      using first = this.#open(one);
      const isOlderInRegion =
        first.isOfRegion && latest.isOfRegion && first.regionalEra < latest.regionalEra;
      if (first.era > era || first.era < latest.era || isOlderInRegion) {
        outdated.push(one.path);
        continue;
      }
      const behind = this.#whyBehind(latest, first);
      if (behind !== null) return behind;
      const proof = await this.#build(first, latest).catch((error: unknown): Proof => {
        if (isOfOwnDisk(one.path, error)) throw error;
        return { type: "refused", why: `so that they cannot be merged: ${String(error)}` };
      });
      const others = earlier.filter((other) => other !== one && !outdated.includes(other.path));
      if (proof.type === "proven") return { ...proof, refuted: others.map(senderOf) };
      if (proof.type === "unfit") return proof;
      difference = `the snapshots of ${one.name} and ${snapshot.name} differ ${proof.why}`;
    }
    if (needed(latest).length === 0) return await this.#build(latest, null);
    return { type: "unconfirmed", unsigned: latest.unsigned, outdated, difference };
  }

  #open(snapshot: ReceivedSnapshot): PeerFile {
    return new PeerFile(snapshot, this.#trust.signing.clusterId, this.#trust.region);
  }

  #isTainted(file: PeerFile): boolean {
    using db = closing(openReader(this.#path));
    return file.isTainted(readRevocations(db));
  }

  /** Null unless `witness` has missed a purge that `first` has had. */
  #whyBehind(witness: PeerFile, first: PeerFile): Unused | null {
    const { agreed } = witness.store.collection;
    const early = { type: "refused", why: "its sender has not begun the last purge yet" } as const;
    if (witness.era < first.era) {
      const hasMissed = witness.era < this.#trust.leastEra && agreed?.round !== first.era;
      return hasMissed ? { type: "behind", scope: "shared" } : early;
    }
    if (!needed(first).includes("regional") || !witness.isOfRegion) return null;
    if (witness.regionalEra === first.regionalEra) return null;
    // The claim of `first` is not enough: the witness must know of that round, or have none of the rows of that backup.
    const known = lastRoundOf(witness.store.collection, markOf(this.#trust.region))?.era;
    const actors = new Set(first.store.collection.region?.stable.map(({ actor }) => actor));
    const isUnrelated = !witness.store.holdings().some(({ actor }) => actors.has(actor));
    const hasMissed =
      first.regionalEra === known || (first.regionalEra === reseededEra && isUnrelated);
    return hasMissed ? { type: "behind", scope: "regional" } : null;
  }

  /** Builds the new database from `first`. If `witness` does not confirm it, `why` says where the two differ. */
  async #build(first: PeerFile, witness: PeerFile | null): Promise<Proof> {
    const sharesRegion =
      first.isOfRegion && witness?.isOfRegion === true && first.regionalEra === witness.regionalEra;
    if (witness !== null && !sharesRegion && needed(first).includes("regional"))
      return { type: "refused", why: "in their region, or in its last purge" };
    removeDatabase(this.#proven);
    createLike(first.snapshot.path, this.#proven);
    const into = openStoreFile(this.#proven, { schema: this.#schema, synchronous: "normal" });
    try {
      const from = first.store.engine;
      writeBeganMs(into.engine.db, readBeganMs(from.db));
      writeIsComplete(into.engine.db, readIsComplete(from.db));
      const { signing, ca } = this.#trust;
      const { cluster } = readCertificate(signing.cert);
      const keys = new SnapshotKeys({ clusterId: signing.clusterId, cluster, ca });
      const proof = await rebuild(first.store, into, first.checkWith(keys), {
        // A forged file may have rows of stripped versions that it does not list. Nobody was asked to confirm those.
        takes: ({ actor }, isRegional) =>
          first.isOwn(actor) || first.unsigned.includes(isRegional ? "regional" : "shared"),
        ...(witness !== null && {
          witness: { store: witness.store, check: witness.checkWith(keys), sharesRegion },
        }),
      });
      if (witness !== null && proof.type === "refused") return { ...proof, why: `in ${proof.why}` };
      if (proof.type !== "proven") return proof;
      if (witness !== null) {
        const differsIn = (scope: Scope) =>
          findDifference(into.engine, witness.store.engine, scope);
        const why = differsIn("shared") ?? (sharesRegion ? differsIn("regional") : null);
        if (why !== null) return { type: "refused", why };
      }
      saveCredentials(into.engine, keys.toKeep(from));
      return proof;
    } finally {
      into.close();
    }
  }
}

/** The scopes (shared or regional tables) in which another member has to confirm the file. */
function needed({ unsigned, snapshot }: PeerFile): Scope[] {
  return unsigned.filter((scope) => !snapshot.alone.includes(scope));
}

function senderOf({ from, name }: Sender): Sender {
  return { from, name };
}
