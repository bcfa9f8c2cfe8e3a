/** Loads a user's TypeScript or JavaScript file, in the same way for the simulator and for real nodes. */
import { readFileSync, realpathSync } from "node:fs";
import { createRequire, type ModuleHooks, registerHooks } from "node:module";
import { extname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { programFolder } from "../../base/program-folder.ts";
import { ConfigError } from "./config-error.ts";

/** Hears of each import: the URL of the file, the name that it was imported by, and the URL of the importer. */
type Note = (url: string, specifier: string, parent?: string) => void;

/**
 * The default export of a file that a node's `setting` names. The file must not have a top-level `await`.
 * @throws ConfigError
 */
export function loadDefault(setting: string, path: string, note: Note = () => {}): unknown {
  const hooks = hookUserImports(note);
  try {
    return (createRequire(path)(realpathSync(path)) as { default?: unknown }).default;
  } catch (error) {
    throw new ConfigError(
      `${setting}: ${path} cannot be loaded: ${loadError(error, String(error))}`,
    );
  } finally {
    hooks.deregister();
  }
}

/** Resolves Patina's own entry points to the running program, so that a module in any folder can import them. */
export function hookUserImports(note: Note): ModuleHooks {
  return registerHooks({
    resolve(specifier, context, next) {
      const own = ownEntry(specifier);
      // `require` takes no URL.
      const isRequired = own !== null && [...context.conditions].includes("require");
      const found = next(isRequired ? fileURLToPath(own) : (own ?? specifier), context);
      note(found.url, specifier, context.parentURL);
      const format = formatOf(found.url);
      return format === null ? found : { ...found, format };
    },
    // `require` ignores the format that `resolve` gives.
    load(url, context, next) {
      const [loaded, format] = [next(url, context), formatOf(url)];
      return format === null ? loaded : { ...loaded, format };
    },
  });
}

/** The URL of `patina/sim`, `patina/core` or `patina/trace`; null for any other name. */
export function ownEntry(specifier: string): string | null {
  const name = /^patina\/(sim|core|trace)$/.exec(specifier)?.[1];
  if (name === undefined) return null;
  const file = `${name}${extname(import.meta.filename)}`;
  return pathToFileURL(join(programFolder, "packaging/exports", file)).href;
}

/** A user's file with `export` is an ES module, also where the nearest package.json says otherwise, as `npm init` writes it. */
function formatOf(url: string): string | null {
  if (!/^file:.*\.[jt]s$/.test(url) || url.includes("/node_modules/")) return null;
  if (!/(^|;)\s*export\s/m.test(readFileSync(new URL(url), "utf8"))) return null;
  return url.endsWith(".ts") ? "module-typescript" : "module";
}

/** The first line of `description`. A syntax error has its location in the first line of its stack, which is added. */
export function loadError(error: unknown, description: string): string {
  const place = /^\S*?([^/\\\s]+:\d+)\n/.exec((error as Error | null)?.stack ?? "")?.[1];
  const [said = ""] = description.split("\n");
  return place === undefined ? said : `${said} (${place})`;
}
