/**
 * Finds the signing keys for a peer's snapshot among its credentials (certificates of actors' keys). Only those that a version
 * needs are verified and kept. Most others belong to hosts that are gone, and only their names are kept.
 */
import type { ActorId } from "../../../../core/base/ids.ts";
import { maxActors } from "../../../../core/sync/actor-limit.ts";
import { type ActorKey, ActorKeys, type ActorKeysOptions } from "../../security/actor-keys.ts";
import { nameRecordOf, ownerOf } from "../../security/credential-owner.ts";
import {
  credentialRows,
  findCredential,
  type StoredCredential,
} from "../../store/database/credentials.ts";
import type { Engine } from "../../store/database/engine.ts";

export class SnapshotKeys {
  readonly #clusterId: number;
  readonly #actorKeys: ActorKeys;
  /** The actor of each key that was needed. */
  readonly #needed = new Map<string, ActorId>();

  constructor(trust: Omit<ActorKeysOptions, "stored">) {
    this.#clusterId = trust.clusterId;
    this.#actorKeys = new ActorKeys(trust);
  }

  find(snapshot: Engine, keyId: string): ActorKey | undefined {
    if (this.#needed.has(keyId)) return this.#actorKeys.find(keyId);
    const bytes = findCredential(snapshot, Buffer.from(keyId, "hex"));
    // The sender may vouch for keys of former authorities, as it may for a node that joins empty.
    if (bytes !== undefined) this.#actorKeys.learn(bytes, () => true);
    const actor = this.#actorKeys.find(keyId);
    if (actor !== undefined) this.#needed.set(keyId, actor.actor);
    return actor;
  }

  /** Call when all versions have been checked. */
  *toKeep(snapshot: Engine): Generator<StoredCredential> {
    const named = new Set(this.#needed.values());
    for (const keyId of this.#needed.keys())
      yield [Buffer.from(keyId, "hex"), this.#actorKeys.credential(keyId) as Uint8Array];
    for (const [, bytes] of credentialRows(snapshot)) {
      if (named.size >= maxActors) return;
      const owner = ownerOf(this.#clusterId, bytes);
      if (owner === null || named.has(owner.actor)) continue;
      named.add(owner.actor);
      const record = nameRecordOf(bytes, owner.name);
      if (record !== null) yield [Buffer.from(owner.actor, "hex"), record];
    }
  }
}
