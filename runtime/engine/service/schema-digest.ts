/** Hashes the schema, so that processes can check that theirs agree. SQLite's schema version would change with statistics too. */
import { hash } from "node:crypto";
import { getOrAdd } from "../../../core/base/get-or-add.ts";

const digests = new WeakMap<readonly string[], string>();

export function schemaDigest(statements: readonly string[]): string {
  return getOrAdd(digests, statements, () => hash("sha256", statements.join(";\n")));
}
