/**
 * Notices when the database or its log is deleted, moved or replaced under a running node. SQLite would go on
 * committing to the file that it has open, which the next start does not find (sqlite.org/howtocorrupt.html).
 */
import { unlessThrown } from "../../core/base/unless-thrown.ts";
import { fileIdentity, isCopy } from "../engine/store/file/file-identity.ts";
import { logSuffixes } from "../engine/store/file/kept-log.ts";

const lookMs = 1000;

/**
 * Call once the database is open.
 * @param lost is called at most once, with the path of the file
 * @returns a function that ends the watch
 */
export function watchDatabaseFiles(path: string, lost: (file: string) => void): () => void {
  const files = [path, ...logSuffixes.map((suffix) => path + suffix)];
  const opened = files.map((file) => ({ file, identity: identityIfKnown(file) }));
  const timer = setInterval(() => {
    const gone = opened.find(({ file, identity }) => identity && isGone(file, identity));
    if (gone === undefined) return;
    clearInterval(timer);
    lost(gone.file);
  }, lookMs).unref();
  return () => clearInterval(timer);
}

function isGone(file: string, identity: string): boolean {
  const now = identityIfKnown(file);
  return now !== null && (now === "" || isCopy(identity, now));
}

/** Null if the file cannot be examined. A failing disk or an unreadable folder does not prove that the file is gone. */
function identityIfKnown(file: string): string | null {
  return unlessThrown(() => fileIdentity(file), null);
}
