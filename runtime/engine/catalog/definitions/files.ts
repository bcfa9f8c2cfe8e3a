/** Reads Consul's definition files. They may hold the settings of a Consul agent too, which are ignored. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { ConfigError } from "../../config/config-error.ts";
import type { CatalogConfig } from "../../config/node-config.ts";
import { NotTextError, readText } from "../../config/read-text.ts";
import { nearest } from "../../../../core/base/nearest.ts";
import type { Definitions } from "../own/definitions.ts";
import { DefinitionError, Fields } from "./fields.ts";
import { parseHcl } from "./hcl.ts";
import { loneCheckOf, notFromRequests, type ScriptRule, serviceOf } from "./parse.ts";

const maxFileBytes = 16 * 2 ** 20;
const sections = ["service", "services", "check", "checks"];

/** The files of `catalog.definition_paths`, and in its folders those that end in .json or .hcl. @throws ConfigError */
export function readDefinitions({
  definitionPaths,
  scriptChecks,
}: Pick<CatalogConfig, "definitionPaths" | "scriptChecks">): Definitions {
  const scripts = scriptChecks
    ? null
    : "script checks are off; set script_checks = true under [catalog]";
  const files = definitionPaths.flatMap((path) =>
    inFile(path, () => {
      if (!statSync(path).isDirectory()) return [path];
      const names = readdirSync(path).filter((name) => /^[^.].*\.(?:json|hcl)$/i.test(name));
      return names.sort().map((name) => join(path, name));
    }),
  );
  const origins = new Map<string, string>();
  const read = (file: string): Definitions => {
    if (statSync(file).size > maxFileBytes)
      throw new DefinitionError(`the file is larger than ${maxFileBytes >> 20} MB; split it`, null);
    return definitionsIn(file, readText(file), scripts, origins);
  };
  return joined(files.map((file) => inFile(file, () => read(file))));
}

/** Files that a client has sent. Each must define something, and none a script. @throws ConfigError */
export function parseFiles(files: readonly { name: string; text: string }[]): Definitions {
  const origins = new Map<string, string>();
  const parse = (name: string, text: string): Definitions => {
    const found = definitionsIn(name, text, notFromRequests, origins);
    if (found.instances.length + found.checks.length > 0) return found;
    throw new DefinitionError('the file has no "service" or "check" section', null);
  };
  return joined(files.map(({ name, text }) => inFile(name, () => parse(name, text))));
}

function joined(all: readonly Definitions[]): Definitions {
  return {
    instances: all.flatMap(({ instances }) => instances),
    checks: all.flatMap(({ checks }) => checks),
  };
}

/** @param origins the file that has defined each id so far */
function definitionsIn(
  file: string,
  text: string,
  scripts: ScriptRule,
  origins: Map<string, string>,
): Definitions {
  const tree = parseHcl(text);
  const top = new Fields(tree, "file");
  for (const key of Object.keys(tree)) {
    const near =
      sections.includes(key.toLowerCase()) || key.length > 9 ? null : nearest(key, sections);
    // "server" is a setting of Consul's agent.
    if (near !== null && key !== "server")
      top.fail(`unknown section "${key}"; did you mean ${near}?`, key);
    if (/^name$/i.test(key))
      top.fail(
        'a definition must be inside "service" or "check", as in {"service": {"name": …}}',
        key,
      );
  }
  const claim = (fields: Fields, found: Definitions): Definitions => {
    const ids = [
      ...found.instances.map(({ id }) => `service id "${id}"`),
      ...found.checks.map(({ id }) => `check id "${id}"`),
    ];
    for (const id of ids) {
      if (origins.has(id))
        fields.fail(`${id} is already defined in ${origins.get(id)}; give each its own id`);
      origins.set(id, file);
    }
    return found;
  };
  const all = [
    ...[...top.objects("service"), ...top.objects("services", "service")].map((one) =>
      claim(one, serviceOf(one, scripts)),
    ),
    ...[...top.objects("check"), ...top.objects("checks", "check")].map((one) =>
      claim(one, { instances: [], checks: [loneCheckOf(one, scripts)] }),
    ),
  ];
  return joined(all);
}

function inFile<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof DefinitionError)
      throw new ConfigError(
        `${path}${error.line === null ? "" : `:${error.line}`}: ${error.message}`,
      );
    if (error instanceof NotTextError) throw new ConfigError(`${path} ${error.message}`);
    const { code } = error as NodeJS.ErrnoException;
    if (code === undefined) throw error;
    throw new ConfigError(
      `could not read "${path}": ${code === "ENOENT" ? "no such file or folder" : code}`,
    );
  }
}
