/** Opens the backup target named by a setting or on the command line. */
import { FolderTarget } from "./folder-target.ts";
import { isAddress } from "../config/backup-place.ts";
import { s3Place } from "./s3-place.ts";
import type { Target } from "./target.ts";

export interface TargetOptions {
  /** The file whose permissions new files in a folder get. */
  readonly database?: string;
  /** Called with the reason for each retry of a request to a bucket. */
  readonly retrying?: (why: string) => void;
}

/**
 * @param credentialsFile S3 credentials in the format of `~/.aws/credentials`; null: use the environment.
 * @throws BackupError
 */
export async function openTarget(
  name: string,
  env: NodeJS.ProcessEnv,
  credentialsFile: string | null = null,
  { database, retrying }: TargetOptions = {},
): Promise<Target> {
  if (!isAddress(name)) return new FolderTarget(name, database);
  // Imported lazily, so that only S3 users load the request signer.
  const { S3Target } = await import("./s3-target.ts");
  return new S3Target(s3Place(name, env, credentialsFile), {}, retrying);
}
