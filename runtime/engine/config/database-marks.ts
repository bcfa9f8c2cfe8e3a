/**
 * Lets a command say which database on this machine it means, since the nodes of several projects may take turns at one
 * address. No id in the file would do: a copied folder has the same, and a node that has never run has none.
 */
import { statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";

/** A request's header with the marks, separated by spaces. A node refuses it unless one of them is its own. */
export const databaseHeader = "x-patina-database";

export const otherDatabaseHint =
  "start your node on a free port, or use --api-addr if you mean the one that answers";

/**
 * Two ids: the path, which survives recreating the folder; and the folder's inode, which is the same behind a link or in a
 * container.
 */
export function databaseMarks(path: string): string[] {
  const marks = [resolve(path)];
  try {
    const { dev, ino } = statSync(dirname(path), { bigint: true });
    marks.push(`${dev}:${ino}:${basename(path)}`);
  } catch {
    // The folder does not exist yet.
  }
  return marks.map((mark) => Buffer.from(mark).toString("base64url"));
}
