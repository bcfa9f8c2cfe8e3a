/** Formats and parses join tokens: `patina_join_ISSUER_PIN_SECRET`. The pin is a hash by which the host recognizes the CA. */
import { createHash, type X509Certificate } from "node:crypto";
import { JoinError } from "./messages.ts";

export interface JoinToken {
  /** The member that made it, and that alone can count its uses. */
  readonly issuer: string;
  readonly pin: string;
  readonly secret: string;
}

export const secretBytes = 16;

/** Covers the cluster's name too, since a company's root may serve several clusters. */
export function pinOf(root: X509Certificate, cluster: string): string {
  return createHash("sha256").update(root.raw).update(cluster).digest("hex").slice(0, 40);
}

export function formatToken({ issuer, pin, secret }: JoinToken): string {
  return `patina_join_${issuer}_${pin}_${secret}`;
}

/** @throws JoinError */
export function parseToken(text: string): JoinToken {
  const [, issuer, pin = "", secret = ""] =
    /^patina_join_(.{1,64})_([0-9a-f]{40})_([0-9a-f]{32})$/.exec(text.trim()) ?? [];
  if (issuer !== undefined) return { issuer, pin, secret };
  throw new JoinError(
    "refused",
    "malformed join token: copy all that patina join-token create prints, from patina_join_ on",
  );
}
