/** Reads the arguments of `patina template`. */
import { realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { systemReason, usageError } from "../common/exit-codes.ts";

/** `SRC:DST[:COMMAND]`. */
interface Spec {
  readonly source: string;
  readonly target: string;
  readonly command: string | null;
}

export interface Job extends Spec {
  /** Commands that must accept the new file before it replaces the old. */
  readonly checks: readonly string[];
}

/**
 * Matches a path up to the next colon, except that of a Windows drive letter. On other platforms,
 * `a:/etc/b` is two paths.
 */
function pathPattern(platform: NodeJS.Platform): string {
  const separator = platform === "win32" ? String.raw`[\\/]` : String.raw`\\`;
  const drive = String.raw`(?:\\\\[?.]\\)?[A-Za-z]:${separator}`;
  return `(${drive}[^:]*|(?!${drive})[^:]+)`;
}

/** @throws CliError */
export function parseSpec(spec: string, platform = process.platform): Spec {
  const path = pathPattern(platform);
  const [, source, target, command = null] =
    new RegExp(`^${path}:${path}(?::(.+))?$`, "s").exec(spec) ?? [];
  if (source === undefined || target === undefined)
    throw usageError(`${JSON.stringify(spec)} is not SRC:DST or SRC:DST:COMMAND`);
  return { source, target, command };
}

/** @param checks each `DST:COMMAND`, or `COMMAND` for all files. @throws CliError */
export function jobsOf(texts: readonly string[], checks: readonly string[]): Job[] {
  const specs = texts.map((text) => parseSpec(text));
  for (const spec of specs) checkPaths(spec);
  const targets = specs.map(({ target }) => realPath(target));
  const twice = specs.find(({ target }, i) => targets.indexOf(realPath(target)) !== i);
  if (twice !== undefined) throw usageError(`two templates write ${twice.target}`);
  const overwritten = specs.find(({ source }) => targets.includes(realPath(source)));
  if (overwritten !== undefined) {
    throw usageError(
      `the template ${overwritten.source} would be overwritten; name another output file`,
    );
  }
  const parsed = checks.map((check) => parseCheck(check, targets));
  return specs.map((spec, i) => {
    const own = parsed.filter(({ target }) => target === null || target === targets[i]);
    return { ...spec, checks: own.map(({ command }) => command) };
  });
}

function parseCheck(
  text: string,
  targets: readonly string[],
): { readonly target: string | null; readonly command: string } {
  const [, file, rest = ""] =
    new RegExp(`^${pathPattern(process.platform)}:(.*)$`, "s").exec(text) ?? [];
  const target = file !== undefined && targets.includes(realPath(file)) ? realPath(file) : null;
  // A colon within the first word separates a file from the command, and is not part of the
  // command.
  if (target === null && file !== undefined && !/[\s"'=]/.test(file))
    throw usageError(`--check: no template writes ${file}`);
  const command = target === null ? text : rest;
  if (command.trim() === "") throw usageError("--check: the command is empty");
  return { target, command };
}

function checkPaths({ source, target }: Spec): void {
  try {
    statSync(source);
    statSync(dirname(target));
  } catch (error) {
    throw usageError(`${(error as NodeJS.ErrnoException).path}: ${systemReason(error)}`);
  }
  if (statSync(target, { throwIfNoEntry: false })?.isDirectory() === true) {
    throw usageError(`${target} is a folder; name a file in it`);
  }
}

/** The path with symlinks resolved, if the file exists. */
export function realPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return resolve(path);
  }
}
