/** Finds the file that a simulated program's `import` or `require` names. Node.js does the search. */
import { existsSync, realpathSync, statSync } from "node:fs";
import { createRequire, isBuiltin } from "node:module";
import { dirname, extname, join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import { programFolder } from "../../../base/program-folder.ts";
import { resolveImport } from "../../loader/source.ts";
import { refusal } from "../kernel/errors.ts";

/** The one native add-on that is simulated. It is treated as a built-in module. */
export const sqlitePackage = "better-sqlite3";

const found = new Map<string, string>();
const packageFolders = new Map<string, string | null>();

/**
 * @returns the URL of a file, or `node:` and the name of a built-in module
 * @throws as Node.js does if there is no such file or package
 */
export function resolve(parent: string, specifier: string, how: "import" | "require"): string {
  if (isBuiltin(specifier) || specifier === sqlitePackage)
    return specifier.replace(/^(node:)?/, "node:");
  const url = getOrAdd(found, `${how} ${parent} ${specifier}`, () => {
    // These lead to the running Patina, so that a program in any folder can import them.
    const entry = /^patina\/(client|drizzle|kysely)$/.exec(specifier)?.[1];
    const file = `packaging/exports/${entry}${extname(import.meta.filename)}`;
    if (entry !== undefined) return pathToFileURL(join(programFolder, file)).href;
    if (how === "import") return existing(resolveImport(parent, specifier).url, parent);
    return pathToFileURL(createRequire(parent).resolve(specifier)).href;
  });
  if (url.endsWith(".node")) throw refusal(`the native add-on ${fileURLToPath(url)}`);
  if (!/^(file|node):/.test(url)) throw refusal(`importing ${url.split(":")[0]}: URLs`);
  return url;
}

/** Finds the file for a URL. A TypeScript file may import another with the extension `.js`, with none, or by its folder. */
function existing(url: string, parent: string): string {
  if (!url.startsWith("file:")) return url;
  const isFile = (one: string): boolean =>
    statSync(new URL(one), { throwIfNoEntry: false })?.isFile() === true;
  const others = parent.endsWith("ts")
    ? [url.replace(/js$/, "ts"), `${url}.ts`, `${url}/index.ts`]
    : [];
  const file = [url, ...others].find(isFile);
  if (file !== undefined) return file;
  const message = `Cannot find module '${fileURLToPath(url)}' imported from ${fileURLToPath(parent)}`;
  throw Object.assign(new Error(message), { code: "ERR_MODULE_NOT_FOUND" });
}

/** The URL of a program's first file, without symbolic links, as imports would name it. */
export function resolveMain(script: URL): string {
  return pathToFileURL(realpathSync(script)).href;
}

/** The nearest folder, from this one upwards, that has a `package.json`. */
export function packageFolderOf(folder: string): string | null {
  return getOrAdd(packageFolders, folder, () => {
    if (existsSync(join(folder, "package.json"))) return folder;
    return dirname(folder) === folder ? null : packageFolderOf(dirname(folder));
  });
}
