/** Refuses backups of other clusters: their rows would replicate to every node of this one. */
import { readFileSync } from "node:fs";
import { clusterText } from "../../engine/backup/find-backup.ts";
import type { LoadedConfig } from "../../engine/config/load-config.ts";
import type { TlsFiles } from "../../engine/config/node-config.ts";
import { readCertificate } from "../../engine/security/certificate-info.ts";
import { tryParse } from "../../engine/security/credentials.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { signaturesIn } from "../tls/former-signatures.ts";
import type { Accept } from "./backup-source.ts";

export interface ClusterFlags {
  readonly otherCluster?: true;
}

/** A cluster is identified by its id and the name in its certificates. Its authority may change. */
export function acceptOwnCluster(
  { config: { gossip }, settings }: LoadedConfig,
  flags: ClusterFlags,
  terminal: Terminal,
): Accept {
  if (flags.otherCluster === true) return () => {};
  const { tls, clusterId: id, bootstrap } = gossip;
  const name = tls === null ? null : clusterNameOf(tls);
  if (tls !== null && name === null) {
    terminal.complain(`cannot read ${tls.certFile}, so the backup's cluster name is not checked`);
  }
  // A machine without any cluster settings may restore any backup.
  const hasId =
    tls !== null ||
    bootstrap.length > 0 ||
    settings.some(({ key, origin }) => key === "gossip.cluster_id" && origin !== "default");
  const refusal = (other: string): CliError =>
    new CliError(
      exitCodes.failure,
      `this is a backup of ${other}, but this node belongs to ${clusterText({ id, name })}: its rows would replicate to all nodes. If you intend that, add --other-cluster. To recover the backup's own cluster, restore into an empty folder with --dir`,
    );
  return (backup) => {
    if (typeof backup !== "string") {
      const { cluster } = backup;
      const isOther = (hasId && cluster.id !== id) || (name !== null && cluster.name !== name);
      if (isOther) throw refusal(clusterText(cluster));
    } else if (name !== null) {
      const names = signaturesIn(backup).credentials.flatMap(
        (bytes) => tryParse(id, bytes)?.cluster ?? [],
      );
      if (names.length > 0 && !names.includes(name)) throw refusal(`cluster ${names[0]}`);
    }
  };
}

function clusterNameOf({ certFile, caFile }: TlsFiles): string | null {
  for (const file of [certFile, caFile]) {
    try {
      return readCertificate(readFileSync(file)).cluster;
    } catch {
      // On a new machine the certificates may be installed after the restore.
    }
  }
  return null;
}
