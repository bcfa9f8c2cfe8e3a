/** Names the files beside the database in which a node keeps its state for joining the cluster and for API tokens. */
import { basename, dirname, join } from "node:path";

const endings = {
  issuer: "",
  contacts: ".json",
  schema: ".sql",
  decrees: ".json",
  restored: ".json",
  "token-uses": ".json",
};

/** Their names begin differently, so that they stay when an operator moves `state.db*` away. */
export function pathOf(file: keyof typeof endings, dbPath: string): string {
  return join(dirname(dbPath), `${file}-${basename(dbPath)}${endings[file]}`);
}
