/** Warns if a database holds versions that are unsigned, or signed under a certificate authority that this node does not trust. */
import { closing } from "../../base/closing.ts";
import { ConfigError } from "../../engine/config/config-error.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { readTls } from "../../engine/config/tls-files.ts";
import { ActorKeys } from "../../engine/security/actor-keys.ts";
import { CertificateError, readCertificate } from "../../engine/security/certificate-info.ts";
import { openReader } from "../../engine/store/local/reader.ts";

/**
 * Returns a one-line warning, or null if there is nothing to report or no certificate yet. Does not write.
 * @throws StoreOpenError
 */
export function formerSignatures(path: string, { gossip }: NodeConfig): string | null {
  const { tls, sign, clusterId } = gossip;
  if (tls === null || !sign) return null;
  const { credentials, written } = signaturesIn(path);
  if (credentials.length === 0) {
    const remedy = "set gossip.sign to false in the whole cluster, or insert the rows again";
    return written
      ? `its versions are not signed, so other nodes will reject them: ${remedy}`
      : null;
  }
  let former: number;
  try {
    const { ca, cert } = readTls(tls);
    const { cluster } = readCertificate(cert);
    const actorKeys = new ActorKeys({ clusterId, cluster, ca });
    actorKeys.load(credentials);
    former = actorKeys.withPast.size;
  } catch (error) {
    if (error instanceof ConfigError || error instanceof CertificateError) return null;
    throw error;
  }
  if (former === 0) return null;
  const who = former === 1 ? "one actor" : `${former} actors`;
  return (
    `${who} signed under an authority that ${tls.caFile} does not contain: their rows are ` +
    "kept, and joining nodes copy them from members"
  );
}

export function signaturesIn(path: string): {
  readonly credentials: readonly Uint8Array[];
  readonly written: boolean;
} {
  using db = closing(openReader(path));
  // The first storage layout has no such table.
  const signs = db.pragma("table_info(patina_credential)") as unknown[];
  if (signs.length === 0) return { credentials: [], written: true };
  const credentials = db.prepare("SELECT credential FROM patina_credential").pluck();
  const written = db.prepare(
    "SELECT EXISTS (SELECT 1 FROM patina_log) OR EXISTS (SELECT 1 FROM patina_actor WHERE held <> x'')",
  );
  return {
    credentials: credentials.all() as Uint8Array[],
    written: written.pluck().get() === 1,
  };
}
