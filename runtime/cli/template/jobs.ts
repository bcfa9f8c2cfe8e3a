/** Reads the arguments of `patina template`. */
import { realpathSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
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
  /** The file's permissions; null to keep those that it has. */
  readonly mode: number | null;
}

/** The values of `--check` and `--mode`: each `DST:VALUE`, or `VALUE` for all files. */
export interface FileOptions {
  readonly check?: readonly string[];
  readonly mode?: readonly string[];
}

/** The value of an option, and the file that it is for; null for all files. */
interface ForFile<T> {
  readonly target: string | null;
  readonly value: T;
}

/** Matches a path up to the next colon, except that of a Windows drive letter. On other platforms, `a:/etc/b` is two paths. */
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

/** @throws CliError */
export function jobsOf(texts: readonly string[], { check = [], mode = [] }: FileOptions): Job[] {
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
  const checks = check.map((text) => parseCheck(text, targets));
  const modes = mode.map((text) => parseMode(text, targets));
  return specs.map((spec, i) => {
    const own = checks.filter(({ target }) => target === null || target === targets[i]);
    const ownMode =
      modes.findLast(({ target }) => target === targets[i]) ??
      modes.findLast(({ target }) => target === null);
    return { ...spec, checks: own.map(({ value }) => value), mode: ownMode?.value ?? null };
  });
}

function parseCheck(text: string, targets: readonly string[]): ForFile<string> {
  const check = parseForFile("--check", text, targets);
  if (check.value.trim() === "") throw usageError("--check: the command is empty");
  return check;
}

function parseMode(text: string, targets: readonly string[]): ForFile<number> {
  const { target, value } = parseForFile("--mode", text, targets);
  if (!/^0?[0-7]{3}$/.test(value))
    throw usageError(`--mode: ${JSON.stringify(value)} is not an octal mode, such as 0640`);
  return { target, value: Number.parseInt(value, 8) };
}

function parseForFile(option: string, text: string, targets: readonly string[]): ForFile<string> {
  const [, file, rest = ""] =
    new RegExp(`^${pathPattern(process.platform)}:(.*)$`, "s").exec(text) ?? [];
  const target = file !== undefined && targets.includes(realPath(file)) ? realPath(file) : null;
  // A colon within the first word separates a file from the value, and is not part of the value.
  if (target === null && file !== undefined && !/[\s"'=]/.test(file))
    throw usageError(`${option}: no template writes ${file}`);
  return { target, value: target === null ? text : rest };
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
  return unlessThrown(() => realpathSync(path), resolve(path));
}
