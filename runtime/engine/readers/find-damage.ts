/** Decides whether a database is damaged. It reads every page, and compares each index with its table. */
import { closing } from "../../base/closing.ts";
import type { Db } from "../../base/sqlite/db.ts";
import { classOfCode } from "../../base/sqlite/error-class.ts";
import { isAboutRow } from "../../base/sqlite/store-error.ts";
import { openReader } from "../store/local/reader.ts";

export type DamageVerdict =
  | { readonly type: "intact" }
  | { readonly type: "damaged" | "unknown"; readonly why: string };

/** Findings of `integrity_check` that SQL can cause in an intact file: invalid values, and virtual tables out of sync. */
const harmless = /^(?:ok$|CHECK constraint|\S+ value in |In RTree|fts5|.* inverted index for FTS)/;

export function findDamage(path: string): DamageVerdict {
  try {
    using db = closing(openReader(path));
    const why = firstFinding(db);
    return why === null ? { type: "intact" } : { type: "damaged", why };
  } catch (error) {
    const { code, sqlite, message } = error as Error & { code?: string; sqlite?: string };
    return {
      type: classOfCode(sqlite ?? code) === "damaged" ? "damaged" : "unknown",
      why: message,
    };
  }
}

function firstFinding(db: Db): string | null {
  try {
    for (const text of db.prepare("PRAGMA integrity_check").pluck().iterate()) {
      const [line = ""] = (text as string).replace(/^\*\*\*.*\n/, "").split("\n");
      if (!harmless.test(line)) return line;
    }
  } catch (error) {
    // SQLite cannot compute a generated column for some row. By then it has checked all pages.
    if (!isAboutRow(error)) throw error;
  }
  return null;
}
