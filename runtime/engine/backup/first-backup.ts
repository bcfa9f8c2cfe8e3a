/** Before a node's first backup, detects whether the node has lost its data, by comparing it with the cluster's earlier backups. */
import { closing } from "../../base/closing.ts";
import { openReader } from "../store/local/reader.ts";
import { clusterText, listBackups } from "./find-backup.ts";
import { beginsAnew, type Lineage, sampleActors } from "./lineage.ts";
import { BackupError, type Target } from "./target.ts";

/**
 * @returns the cluster's newest backup that shares no writes with the database; null if there is none
 * @throws BackupError if the database is also empty: its backups would only hide the good ones
 */
export async function unrelatedBackup(
  target: Target,
  path: string,
  about: Lineage,
): Promise<string | null> {
  // This node may be unable to read other nodes' backups. That must not stop it from making its own.
  const found = await listBackups(target).catch((error: unknown) => {
    if (error instanceof BackupError) return [];
    throw error;
  });
  using db = closing(openReader(path));
  const authors = sampleActors(db);
  const cluster = clusterText(about.cluster);
  const earlier = found.find(
    ({ head }) =>
      head !== null &&
      clusterText(head.cluster) === cluster &&
      beginsAnew({ ...about, authors }, head),
  );
  if (earlier === undefined || authors.length > 0) return earlier?.name ?? null;
  throw new BackupError(
    "refused",
    `the database is empty, but ${target.place} holds the backup ${earlier.name}; if this ` +
      "node has lost its data, stop it and run patina restore. Backups resume once it has " +
      "data",
  );
}
