/** Opens a snapshot from a peer that is not trusted, and provides what is needed to verify it. */
import type { ActorId } from "../../../../core/base/ids.ts";
import { ownEra } from "../../../../core/node/purge-state.ts";
import { markOf } from "../../../../core/node/region.ts";
import type { Chunk } from "../../../../core/node/store.ts";
import { VoidVersions } from "../../../../core/revoke/void-versions.ts";
import type { Scope, Sender } from "../../../../core/snapshot/confirmation.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import type { Statement } from "../../../../core/wire/revocation-messages.ts";
import { ownerOf } from "../../security/credential-owner.ts";
import { SealCheck } from "../../security/seal-check.ts";
import { credentialRows } from "../../store/database/credentials.ts";
import { readStripped } from "../../store/database/stripped-versions.ts";
import { openStoreFile } from "../../store/open-file.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import type { Check } from "./build-store.ts";
import type { SnapshotKeys } from "./snapshot-keys.ts";

export interface ReceivedSnapshot extends Sender {
  readonly path: string;
  /** The scopes (shared or regional tables) in which no other member could confirm the sender's data. */
  readonly alone: readonly Scope[];
}

export class PeerFile implements Disposable {
  readonly snapshot: ReceivedSnapshot;
  readonly store: SqliteStore;
  /** Whether its regional rows are those of this node's region. */
  readonly isOfRegion: boolean;
  /** The scopes in which it has writes of other members without their signatures. */
  readonly unsigned: readonly Scope[];
  readonly #clusterId: number;
  /** Each actor's node name, from which the actor's id is derived by hashing. */
  readonly #names = new Map<ActorId, string>();

  /** @throws StoreOpenError */
  constructor(snapshot: ReceivedSnapshot, clusterId: number, region: string) {
    this.snapshot = snapshot;
    this.#clusterId = clusterId;
    this.store = openStoreFile(snapshot.path, {
      schema: null,
      synchronous: "normal",
      // The snapshot's triggers and views are untrusted.
      prepare: (db) => void db.pragma("trusted_schema = OFF"),
    });
    const { engine } = this.store;
    this.isOfRegion = engine.region.isKept && this.store.region === region;
    try {
      this.store.fold();
      for (const [, bytes] of credentialRows(engine)) {
        const owner = ownerOf(clusterId, bytes);
        if (owner === null) continue;
        this.#names.set(owner.actor, owner.name);
        this.#names.set(engine.region.actorOf(owner.actor), owner.name);
      }
      this.unsigned = this.#findUnsigned();
    } catch (error) {
      this.store.abandon();
      throw error;
    }
  }

  get era(): number {
    return this.store.collection.era;
  }

  get regionalEra(): number {
    return ownEra(this.store.collection, markOf(this.store.region));
  }

  /** Whether the sender could sign for this actor. */
  isOwn(actor: ActorId): boolean {
    return this.#names.get(actor) === this.snapshot.name;
  }

  #findUnsigned(): Scope[] {
    const scopes = new Set<Scope>();
    for (const { actor } of readStripped(this.store.engine)) {
      if (this.isOwn(actor)) continue;
      if (!this.store.engine.region.has(actor)) scopes.add("shared");
      else if (this.isOfRegion) scopes.add("regional");
    }
    return (["shared", "regional"] as const).filter((scope) => scopes.has(scope));
  }

  /** Whether it has the content of a version that these revocations make void. */
  isTainted(revocations: readonly Statement[]): boolean {
    const { store } = this;
    const nameOf = (actor: ActorId) => this.#names.get(actor);
    const voided = new VoidVersions(revocations, nameOf, () => store.region);
    const wants = voided.among(VersionSet.heldIn(store.holdings()).ranges()).ranges();
    return wants.some(({ actor, from, to }) => {
      const { actors, log } = store.engine;
      return log.highest(actors.findOrAdd(actor).n, from, to) !== null;
    });
  }

  /** A check of the signatures of its versions. */
  checkWith(keys: SnapshotKeys): Check {
    const { engine } = this.store;
    const check = new SealCheck({
      clusterId: this.#clusterId,
      find: (keyId) => keys.find(engine, keyId),
      regionalOf: (actor) => engine.region.actorOf(actor),
      giveWay: () => Promise.resolve(),
    });
    return async (chunks) => {
      const whys = await check.check(chunks, () => true);
      const bad = whys.findIndex((why) => why !== null);
      if (bad < 0) return null;
      const { actor, version } = chunks[bad] as Chunk;
      return `version ${version} of ${actor}: ${whys[bad]}`;
    };
  }

  [Symbol.dispose](): void {
    this.store.close();
  }
}
