/**
 * Lets processes check whether they know the same tables and views. SQLite's schema version changes with statistics
 * too.
 */
import { hash } from "node:crypto";

const digests = new WeakMap<readonly string[], string>();

export function schemaDigest(statements: readonly string[]): string {
  let digest = digests.get(statements);
  if (digest === undefined)
    digests.set(statements, (digest = hash("sha256", statements.join(";\n"))));
  return digest;
}
