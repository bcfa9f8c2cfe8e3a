/** The check of `patina doctor` for versions whose merge failed. */
import { openReader } from "../../engine/store/local/reader.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { countFailed } from "../../engine/store/merge/quarantine.ts";
import { finding } from "./checks.ts";
import type { Finding } from "./doctor.ts";

export function checkMerges(config: NodeConfig): Finding[] {
  let db: ReturnType<typeof openReader> | undefined;
  try {
    db = openReader(config.db.path);
    const failed = countFailed(db);
    const what = `versions that could not be merged: ${failed}; their rows are missing here: see patina quarantine`;
    return failed === 0 ? [] : [finding("merges", "problem", what)];
  } catch {
    // Another check reports a file that cannot be read.
    return [];
  } finally {
    db?.close();
  }
}
