/** Resolves the paths of the programs that a user's test module asks to run on simulated hosts. */
import { realpathSync, statSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import type { SimModule } from "../../../../sim/module/api.ts";
import { optionsOf, type ProgramCode } from "../../../../sim/module/programs.ts";
import { StartError } from "../../../../sim/run/whole-run.ts";

/**
 * The module with the URL of each program's file.
 * @param folder the folder of the file that names them. A relative path begins there, or else in the working folder
 * @throws StartError if a file is missing
 */
export function withProgramFiles<Module extends SimModule>(module: Module, folder = "."): Module {
  if (module.programs === undefined) return module;
  const entries = Object.entries(module.programs).map(([name, program]) => {
    const options = optionsOf(program);
    return [name, { ...options, run: located(options.run, `programs.${name}`, folder) }];
  });
  return { ...module, programs: Object.fromEntries(entries) };
}

function located(code: ProgramCode, path: string, folder: string): ProgramCode {
  if (typeof code === "function") return code;
  const name = typeof code === "string" ? code : code.href;
  if (/^(?!file:)\w{2,}:/.test(name)) throw new StartError(path, `${name} is not a local file`);
  const places = name.startsWith("file:")
    ? [fileURLToPath(name)]
    : [...new Set([resolve(folder, name), resolve(name)])];
  const found = places.find((file) => statSync(file, { throwIfNoEntry: false })?.isFile());
  if (found === undefined) throw new StartError(path, `there is no file ${places.join(" or ")}`);
  return pathToFileURL(realpathSync(found));
}
