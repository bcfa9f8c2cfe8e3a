/** The place for backups that a setting or a command line names. */
import { FolderTarget } from "./folder-target.ts";
import { isS3 } from "../config/backup-place.ts";
import { s3Place } from "./s3-place.ts";
import type { Target } from "./target.ts";

/**
 * @param credentialsFile for S3, as `~/.aws/credentials`; null: use the environment.
 * @param database whose permissions new files in a folder get. @throws BackupError
 */
export async function openTarget(
  name: string,
  env: NodeJS.ProcessEnv,
  credentialsFile: string | null = null,
  database: string | null = null,
): Promise<Target> {
  if (!isS3(name)) return new FolderTarget(name, database);
  // Only who uses it loads what signs requests.
  const { S3Target } = await import("./s3-target.ts");
  return new S3Target(s3Place(name, env, credentialsFile));
}
