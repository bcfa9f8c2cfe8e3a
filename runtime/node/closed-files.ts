/** Restricts the permissions of the database's files. API tokens would protect nothing if every user could read the files. */
import type { Logger } from "../engine/observe/logger.ts";
import { closeFilesOf } from "../engine/store/copies/backup-access.ts";

const message =
  "every user could read the database, although the API needs tokens; now only its owner and its group can, so add its readers to that group";

/** For a node whose clients need tokens. A new database is private anyway; an older one may not be. */
export function closeDatabaseFiles(dbPath: string, log: Logger): void {
  if (closeFilesOf(dbPath)) log.warn({ file: dbPath }, message);
}
