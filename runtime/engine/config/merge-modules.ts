/** Loads the custom merge policies of `db.merge_modules`. Code comes only from these files, never from a peer. */
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import { isObject } from "../../../core/base/is-object.ts";
import {
  type CustomPolicies,
  type CustomPolicy,
  installPolicies,
  plainPolicy,
  whyNotPolicies,
} from "../../../core/crdt/custom-policy.ts";
import { ConfigError } from "./config-error.ts";
import { loadDefault } from "./user-module.ts";

const setting = "db.merge_modules";

/**
 * @returns the policies, each with a version. A default version is right only in a thread that has loaded none of the
 *   files before, as a new writer has not: Node.js does not report the imports of a cached module.
 * @throws ConfigError
 */
export function loadMergeModules(paths: readonly string[] = []): CustomPolicies {
  const all = new Map<string, CustomPolicy>();
  // Sorted, because a file that two modules import is loaded only for the first.
  for (const path of paths.toSorted()) {
    const files = new Set<string>();
    const module = loadDefault(setting, path, (url, specifier, parent = "") => {
      if (files.size === 0 || (files.has(parent) && specifier.startsWith("."))) files.add(url);
    });
    const policies = isObject(module) ? module["policies"] : undefined;
    const why =
      policies === undefined
        ? "write export default { policies: { … } }"
        : whyNotPolicies(policies);
    if (why !== null) throw new ConfigError(`${setting}: ${path}: ${why}`);
    const texts = [...files].map((url) => readFileSync(new URL(url), "utf8").replaceAll("\r", ""));
    const version = hash("sha256", texts.sort().join("\0")).slice(0, 8);
    for (const [name, policy] of Object.entries(policies as CustomPolicies)) {
      if (all.has(name)) throw new ConfigError(`${setting}: two files define the policy ${name}`);
      all.set(name, { version, ...plainPolicy(policy) });
    }
  }
  return Object.fromEntries(all);
}

/**
 * Loads and installs the policies in a process or thread that a running node starts. A file may have broken since the node checked
 * it. The node then goes on like one that lacks the module.
 */
export function installMergeModules(paths?: readonly string[]): void {
  try {
    installPolicies(loadMergeModules(paths));
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    process.emitWarning(error.message);
  }
}

/** A warning for each policy that the schema uses and no module defines. */
export function missingPolicies(
  schema: readonly { readonly text: string }[],
  policies: CustomPolicies,
): string[] {
  const used = schema.flatMap(({ text }) =>
    [...text.matchAll(/patina:\s*merge\s+(\w+)/g)].map(([, name = ""]) => name),
  );
  return [...new Set(used)]
    .filter((name) => !Object.hasOwn(policies, name))
    .map((name) => `merge policy ${name} is not loaded here; add its file to ${setting}`);
}
