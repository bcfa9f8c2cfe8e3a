/** The files that joining keeps beside the database. */
import { basename, dirname, join } from "node:path";

/** Their names begin differently, so that they stay when an operator moves `state.db*` away. */
export function pathOf(file: "issuer" | "contacts" | "schema", dbPath: string): string {
  const ending = { issuer: "", contacts: ".json", schema: ".sql" }[file];
  return join(dirname(dbPath), `${file}-${basename(dbPath)}${ending}`);
}
