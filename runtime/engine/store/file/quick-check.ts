/** Runs SQLite's `quick_check` on the pages of a file. */
import type { Db } from "../../../base/sqlite/db.ts";

/**
 * Returns at most `most` problems, or none if the file is intact. Ignores CHECK violations: after a merge they are
 * conflicts, not damage.
 */
export function quickCheck(db: Db, most: number): string[] {
  const ignores = db.pragma("ignore_check_constraints", { simple: true }) as number;
  db.pragma("ignore_check_constraints = ON");
  try {
    const told = db.pragma(`quick_check(${most})`) as { quick_check: string }[];
    return told
      .flatMap(({ quick_check: text }) => text.split("\n"))
      .filter((line) => line !== "ok");
  } finally {
    db.pragma(`ignore_check_constraints = ${ignores}`);
  }
}
