/** Binds a database's actor to the node's certificate, and installs the key that signs its versions. */
import type { X509Certificate } from "node:crypto";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { SealOf } from "../../../../core/rejoin/unseen.ts";
import { randomHexId } from "../../../base/process/random.ts";
import {
  describeCertificate,
  intermediatesIn,
  parseCertificate,
} from "../../security/certificate-info.ts";
import {
  type Owner,
  type Ownership,
  ownerOf,
  ownershipOf,
} from "../../security/credential-owner.ts";
import { type Credential, privateKeyFor } from "../../security/credentials.ts";
import { Signer } from "../../security/signing.ts";
import { credentialsWith } from "../../store/database/credentials.ts";
import { StoreOpenError } from "../../store/database/open-database.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";
import { FreshActor, type SigningKey } from "../signing-key.ts";

/** Whether the database can keep its actor under this certificate. */
export type Binding =
  /** The store signs as this actor from now on. */
  | { readonly type: "bound" }
  /** The store must be reopened under the fresh actor: its old actor belongs to another name, or wrote nothing. */
  | { readonly type: "renew"; readonly why: string };

/**
 * Makes the store sign its versions.
 * @param fresh the actor that was offered when the store was opened
 * @throws StoreOpenError if the database holds unsigned versions
 */
export function bindActor(
  store: SqliteStore,
  path: string,
  signing: SigningKey,
  fresh: FreshActor,
): Binding {
  const certificate = parseCertificate(signing.cert);
  if (store.actor === fresh.actor) {
    store.setSealer(signerOf(store, signing, certificate, fresh.credential, true));
    return { type: "bound" };
  }
  const own = ownership(store, store.actor, signing, certificate);
  switch (own.type) {
    case "owned":
      store.setSealer(signerOf(store, signing, certificate, own.credential, own.fresh));
      return { type: "bound" };
    case "renamed":
      return {
        type: "renew",
        why: `the node's name in its certificate has changed from ${own.name}`,
      };
    case "unproven":
      if (nothingUnsigned(store)) return { type: "renew", why: "nothing was written yet" };
      throw new StoreOpenError(
        `${path} holds unsigned versions, which nodes that check signatures refuse: set gossip.sign to false on all nodes, or start with an empty file and insert the rows again`,
      );
  }
}

/** Whether the certificate owns the actor. Credentials with the node's name usually decide, so the rest are rarely read. */
function ownership(
  store: SqliteStore,
  actor: ActorId,
  signing: SigningKey,
  certificate: X509Certificate,
): Ownership {
  const among = (stored: readonly Uint8Array[]): Ownership =>
    ownershipOf(signing.clusterId, actor, certificate, stored, intermediatesIn(signing.cert));
  const likely = among(credentialsWith(store.engine, describeCertificate(certificate).name));
  return likely.type === "owned" ? likely : among(store.credentials());
}

/** Switches the store to a new, unused actor. @returns the credential of its key; null if versions are not signed */
export function takeFreshActor(store: SqliteStore, signing: SigningKey | null): Uint8Array | null {
  const former = store.actor;
  if (signing === null) {
    store.renew(largerThan(former, () => randomHexId() as ActorId, String));
    return null;
  }
  const { actor, credential } = largerThan(
    former,
    () => new FreshActor(signing),
    (fresh) => fresh.actor,
  );
  store.renew(actor);
  store.setSealer(signerOf(store, signing, parseCertificate(signing.cert), credential, true));
  return credential.bytes;
}

/**
 * With equal timestamps the larger actor wins. A larger actor makes rewritten changes replace the former actor's, so all
 * nodes end with the same rows. If a few draws find none, row repair fixes the difference.
 */
function largerThan<T>(former: ActorId, draw: () => T, actorOfIt: (drawn: T) => string): T {
  let drawn = draw();
  for (let i = 0; i < 64 && actorOfIt(drawn) < former; i++) drawn = draw();
  return drawn;
}

/** A database that has credentials and wrote nothing itself holds only its peers' signed versions. */
function nothingUnsigned(store: SqliteStore): boolean {
  const holdings = store.holdings();
  if (holdings.length === 0) return true;
  return store.credentials().length > 0 && holdings.every(({ actor }) => actor !== store.actor);
}

/**
 * Switches to a new certificate for the same name.
 * @returns its credential, which peers will ask for
 * @throws StoreOpenError if the certificate is another node's
 */
export function rekey(store: SqliteStore, signing: SigningKey): Uint8Array {
  const certificate = parseCertificate(signing.cert);
  const own = ownership(store, store.actor, signing, certificate);
  if (own.type !== "owned") {
    throw new StoreOpenError(
      "the new certificate has a different node name than the one in use; a new name takes effect at the next start",
    );
  }
  store.setSealer(signerOf(store, signing, certificate, own.credential, own.fresh));
  return own.credential.bytes;
}

/** Signers for the node's current and former actors. A rebuild abridges their versions, and must sign them again (CT24). */
export function sealsOf(store: SqliteStore, signing: SigningKey): SealOf {
  const certificate = parseCertificate(signing.cert);
  const { name } = describeCertificate(certificate);
  const owners = credentialsWith(store.engine, name).flatMap(
    (bytes) => ownerOf(signing.clusterId, bytes) ?? [],
  );
  const signers = new Map<ActorId, Signer>();
  return (signer) => {
    if (store.engine.isOwn({ actor: signer })) return (chunk) => store.sealed(chunk);
    const isActor = ({ actor }: Owner): boolean =>
      actor === signer || store.engine.region.actorOf(actor) === signer;
    const actor = owners.find((one) => one.name === name && isActor(one))?.actor;
    if (actor === undefined) return null;
    if (!signers.has(actor)) {
      const own = ownership(store, actor, signing, certificate);
      if (own.type !== "owned") return null;
      signers.set(actor, signerOf(store, signing, certificate, own.credential, own.fresh));
    }
    return (chunk) => ({ ...chunk, seal: (signers.get(actor) as Signer).seal(chunk) });
  };
}

function signerOf(
  store: SqliteStore,
  signing: SigningKey,
  certificate: X509Certificate,
  credential: Credential,
  save: boolean,
): Signer {
  const privateKey = privateKeyFor(certificate, signing.key);
  if (save) store.saveCredential(Buffer.from(credential.keyId, "hex"), credential.bytes);
  const keys = { privateKey, publicKey: credential.publicKey };
  return new Signer(signing.clusterId, keys, credential.actor);
}
