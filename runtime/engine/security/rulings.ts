/**
 * Builds and signs decrees (`core/decree`): facts that the certificate authority signs for all members, such as API tokens. A
 * ruling is a decree without its signature. For each subject, the ruling with the highest generation is in force.
 */
import type { X509Certificate } from "node:crypto";
import { type Decree, encodeRuling, type Ruling } from "../../../core/wire/decree-messages.ts";
import type { SignedDecree } from "../../client/wire/decrees.ts";
import type { Authority } from "./authority.ts";
import { backdatedMs, describeCertificate, keyHashOf } from "./certificate-info.ts";
import { prove, whyUnproven } from "./revocation-proof.ts";

/** Decrees on tokens and on replacing the authority have only these two generations, so nothing can supersede `ended`. */
const [begun, ended] = [1, 2];

export function textOfRuling(cluster: string, ruling: Ruling): Buffer {
  return Buffer.concat([Buffer.from(`patina decree\0${cluster}\0`), encodeRuling(ruling)]);
}

/** @param cluster see `signedCluster` */
export function signRuling(
  ruling: Ruling,
  cluster: string,
  { key, path }: Pick<Authority, "key" | "path">,
): Decree {
  return { ...ruling, proof: prove(textOfRuling(cluster, ruling), key, path) };
}

export function whyInvalid(
  decree: Decree,
  cluster: string,
  authorities: readonly X509Certificate[],
): string | null {
  return whyUnproven(textOfRuling(cluster, decree), decree.proof, authorities, "authority");
}

export function decreeToJson(decree: Decree): SignedDecree {
  return { ...decree, proof: Buffer.from(decree.proof).toString("base64") };
}

export function decreeFromJson(signed: SignedDecree): Decree {
  return { ...signed, proof: Buffer.from(signed.proof, "base64") };
}

// API tokens

/** As in `api.tokens`. */
interface TokenEntry {
  readonly name: string;
  readonly hash: string;
}

export function tokenGranted({ name, ...rest }: TokenEntry): Ruling {
  const body = JSON.stringify({ name, ...rest });
  return { subject: `token ${rest.hash}`, generation: begun, body };
}

/**
 * Ends a token at a time to come (DE07). The generation stays, so that a revocation still wins, and the greater body
 * decides: `replaced` sorts after the `name` with which a grant begins, and its 16 digits grow as the end comes nearer.
 */
export function tokenReplaced(
  old: TokenEntry & { readonly replaced?: number },
  endMs: number,
): Ruling {
  const { replaced: _, ...entry } = old;
  const replaced = Number.MAX_SAFE_INTEGER - endMs;
  const body = JSON.stringify({ replaced, ...entry, expires: new Date(endMs).toISOString() });
  return { subject: `token ${entry.hash}`, generation: begun, body };
}

export function tokenRevoked(hash: string): Ruling {
  return { subject: `token ${hash}`, generation: ended, body: "" };
}

export function grantsToken({ subject, generation }: Ruling): boolean {
  return subject.startsWith("token ") && generation === begun;
}

// The keys of names

export function subjectOfName(name: string): string {
  return `name ${name.toLowerCase()}`;
}

/**
 * The generation is the time, so that it also supersedes decrees that the issuer has not heard of.
 * @param keys by `keyHashOf`. A host has two while it moves to a new authority.
 */
export function nameGiven(
  name: string,
  keys: readonly string[],
  nowMs: number,
  known?: Ruling,
): Ruling {
  const generation = Math.max(nowMs, (known?.generation ?? 0) + 1);
  return { subject: subjectOfName(name), generation, body: keys.join(" ") };
}

/** Whether the certificate's name has been given to another key. @param ruling the ruling about that name */
export function isReplaced(certificate: X509Certificate, ruling: Ruling | undefined): boolean {
  if (ruling === undefined || ruling.body.split(" ").includes(keyHashOf(certificate))) return false;
  // An operator who makes a certificate by hand afterwards has the authority's key, and means it.
  const { role, notBeforeMs } = describeCertificate(certificate);
  return role !== null || notBeforeMs + backdatedMs < ruling.generation;
}

/** Why the members refuse a node whose certificate is valid. */
export type Exclusion = "revoked" | "replaced" | "left";

export const exclusionMessages: Readonly<Record<Exclusion, string>> = {
  revoked: "this node was revoked",
  replaced: "this node's name was given to another host",
  left: "this node has left its cluster, and its key is void",
};

export function replacedReason(name: string): string {
  return `the name ${name} was given to another host`;
}

// Replacing the authority

export interface Succession {
  /** The roots, by `keyHashOf`. */
  readonly from: string;
  readonly to: string;
  /** The member that has the new key. */
  readonly issuer: string;
  /** Whether the former authority is no longer trusted. */
  readonly isFinished: boolean;
}

export function authorityReplaced({ from, to, issuer, isFinished }: Succession): Ruling {
  return {
    subject: `authority ${from}`,
    generation: isFinished ? ended : begun,
    body: `${to} ${issuer}`,
  };
}

export function successionsIn(rulings: readonly Ruling[]): Succession[] {
  return rulings.flatMap(({ subject, generation, body }) => {
    const [kind, from = ""] = subject.split(" ");
    const [to = "", issuer = ""] = body.split(" ");
    return kind === "authority" ? { from, to, issuer, isFinished: generation >= ended } : [];
  });
}
