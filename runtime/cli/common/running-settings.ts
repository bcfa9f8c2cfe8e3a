/**
 * Finds the settings of a running node. Its configuration file may be incomplete without the environment, command line
 * and working directory from its service manager, while a user in a shell names only the file.
 */
import { existsSync, readdirSync, readFileSync, readlinkSync, realpathSync } from "node:fs";
import { resolve } from "node:path";
import { hasProc, seesSameFile } from "../../base/process/process-table.ts";
import { type ConfigSources, usualFilesFor } from "../../engine/config/load-config.ts";
import { servedUrlOf } from "./served-url.ts";

/**
 * Returns the configuration sources of the node running with the same file, or else `own`, this command's sources. This works only
 * on Linux, and only for root and the node's own user. Returns `own` if the user gave settings of their own, or if several nodes
 * share the file, which makes it ambiguous.
 */
export function orOfRunningNode(own: ConfigSources): ConfigSources {
  const wanted = firstFile(own.file, own.cwd);
  if (!hasProc || wanted === null || own.set.length > 0) return own;
  if (settingsIn(own.env).length > 0) return own;
  const nodes = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && Number(name) !== process.pid)
    .flatMap((pid) => {
      const node = runningNode(pid);
      return node !== null && isSameFile(wanted, firstFile(node.file, node.cwd), pid) ? [node] : [];
    });
  const [first, ...others] = new Set(nodes.map((node) => JSON.stringify(node)));
  if (first === undefined || others.length > 0) return own;
  return { ...own, ...(JSON.parse(first) as ConfigSources) };
}

/**
 * The API of the node that is a container's first process, or that runs in the working directory. Such a node may
 * have no configuration file at all. Null if there is no such node, or if there are several.
 */
export function urlOfNodeHere(): string | null {
  if (!hasProc) return null;
  const [first = null, ...others] = readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name))
    .filter((pid) => {
      const node = runningNode(pid);
      return node !== null && (pid === "1" || isSameFile(process.cwd(), node.cwd, pid));
    })
    .flatMap((pid) => servedUrlOf(pid) ?? []);
  return others.length === 0 ? first : null;
}

/** Matches this program in the process list: installed, run by its file name, in a clone, or built. */
const ourProgram = /(?:^|\/)(?:patina(?:\.mjs)?|runtime\/cli\/main\.[jt]s)$/;

/**
 * The sources that an agent was started with. Null if the process is not an agent, has exited, or
 * belongs to another user.
 */
function runningNode(pid: string): ConfigSources | null {
  try {
    const words = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
    const at = words.indexOf("agent");
    if (!ourProgram.test(words[at - 1] ?? "")) return null;
    const environment = readFileSync(`/proc/${pid}/environ`, "utf8").split("\0");
    const env = Object.fromEntries(environment.map((line) => splitAssignment(line)));
    return {
      file: optionValues(words.slice(at), "-c", "--config").at(-1) ?? null,
      set: optionValues(words.slice(at), "--set"),
      env: Object.fromEntries(settingsIn(env)),
      cwd: readlinkSync(`/proc/${pid}/cwd`),
    };
  } catch {
    return null;
  }
}

function isSameFile(own: string, its: string | null, pid: string): boolean {
  return its === own && seesSameFile(pid, own);
}

function settingsIn(env: NodeJS.ProcessEnv): [string, string | undefined][] {
  const settings = Object.entries(env).filter(([name]) => name.startsWith("PATINA__"));
  return settings.sort(([a], [b]) => (a < b ? -1 : 1));
}

function splitAssignment(line: string): readonly [name: string, value: string] {
  const end = line.indexOf("=");
  return [line.slice(0, end), line.slice(end + 1)];
}

/** Values of an option, as `--option VALUE`, `--option=VALUE` or `-oVALUE`. */
function optionValues(words: readonly string[], ...names: readonly string[]): string[] {
  return words.flatMap((word, i) => {
    if (names.includes(words[i - 1] ?? "")) return [word];
    const name = names.find((one) => word.startsWith(one.startsWith("--") ? `${one}=` : one));
    if (name === undefined || names.includes(word)) return [];
    return [word.slice(name.length).replace(/^=/, "")];
  });
}

/** The real path of the highest-precedence configuration file; null if there is none. */
function firstFile(file: string | null, folder: string): string | null {
  const paths = (file === null ? usualFilesFor(file, folder) : [file]).map((path) =>
    resolve(folder, path),
  );
  const found = paths.find((path) => existsSync(path));
  return found === undefined ? null : realpathSync(found);
}
