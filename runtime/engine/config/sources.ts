/** Reads settings from files, the environment and the command line. Values are not validated here. */
import { dirname, resolve } from "node:path";
import { parse, TomlError } from "smol-toml";
import { isObject } from "../../../core/base/is-object.ts";
import { ownValue } from "../../../core/base/own-value.ts";
import { nearest } from "../../../core/base/nearest.ts";
import { oddSignIn } from "../../../core/base/confusables.ts";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import { type ConfigErrors, ConfigError } from "./config-error.ts";
import { NotTextError, readText } from "./read-text.ts";
import { sections, type Setting, settings } from "./settings.ts";

export interface Given {
  readonly key: string;
  readonly value: unknown;
  /** Where the setting comes from, for messages: "node.toml:7", "PATINA__GOSSIP__ADDR" or "--set". */
  readonly origin: string;
  /** The folder against which relative paths are resolved. */
  readonly folder: string;
  /** The file that sets it, or null. */
  readonly file: string | null;
}

const envPrefix = "PATINA__";

/** Errors in individual settings go to `complaints`. @throws ConfigError if the file cannot be read or parsed. */
export function fromFile(path: string, shown: string, complaints: ConfigErrors): Given[] {
  let text: string;
  try {
    text = readText(path);
  } catch (error) {
    if (error instanceof NotTextError) throw new ConfigError(`${shown} ${error.message}`);
    throw new ConfigError(`${shown}: cannot be read: ${reason(error)}`);
  }
  let tree: Record<string, unknown>;
  try {
    tree = parse(text);
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    const why = (error.message.split("\n")[0] ?? "").replace(/^Invalid TOML document: /, "");
    const odd = oddSignIn(text.split("\n")[error.line - 1] ?? "");
    const remedy = odd === null ? "" : `; the line contains ${odd}: retype it`;
    throw new ConfigError(`${shown}:${error.line}: invalid TOML: ${why}${remedy}`);
  }
  const folder = dirname(resolve(path));
  const given: Given[] = [];
  const walk = (table: Record<string, unknown>, prefix: string): void => {
    for (const [name, value] of Object.entries(table)) {
      const key = prefix === "" ? name : `${prefix}.${name}`;
      const line = lineOf(text, key);
      const origin = line === null ? shown : `${shown}:${line}`;
      // An empty [catalog] is enough to turn the catalog on.
      if (key === "catalog" && isObject(value) && Object.keys(value).length === 0)
        value["enabled"] = true;
      if (Object.hasOwn(settings, key)) given.push({ key, value, origin, folder, file: path });
      else if (sections.has(key) && isObject(value)) walk(value, key);
      else complaints.add(unknown(key, origin, sections.has(key)), sectionOf(key));
    }
  };
  walk(tree, "");
  return given;
}

export function fromEnvironment(
  env: NodeJS.ProcessEnv,
  folder: string,
  complaints: ConfigErrors,
): Given[] {
  const given: Given[] = [];
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith(envPrefix) || text === undefined) continue;
    const key = name.slice(envPrefix.length).toLowerCase().replaceAll("__", ".");
    const setting = settingOf(key, name, complaints);
    if (setting === null || isQuoted(key, text, name, complaints)) continue;
    given.push({ key, value: fromText(setting, text), origin: name, folder, file: null });
  }
  return given.sort((a, b) => (a.key < b.key ? -1 : 1));
}

/** @param texts assignments such as "gossip.addr=127.0.0.1:1". */
export function fromFlags(
  texts: readonly string[],
  folder: string,
  complaints: ConfigErrors,
): Given[] {
  return texts.flatMap((text) => {
    const at = text.indexOf("=");
    if (at < 1) {
      complaints.add(`--set ${text}: must be KEY=VALUE, such as --set log.level=debug`);
      return [];
    }
    const key = text.slice(0, at).trim();
    const setting = settingOf(key, "--set", complaints);
    if (setting === null || isQuoted(key, text.slice(at + 1), "--set", complaints)) return [];
    const value = fromText(setting, text.slice(at + 1));
    return [{ key, value, origin: "--set", folder, file: null }];
  });
}

function settingOf(key: string, origin: string, complaints: ConfigErrors): Setting | null {
  const setting = ownValue(settings, key) ?? pgKeySetting(key);
  if (setting !== undefined) return setting;
  complaints.add(unknown(key, origin, false), sectionOf(key));
  return null;
}

/** Quotes that no shell has removed would become part of the value, and so name another file or node. */
function isQuoted(key: string, text: string, origin: string, complaints: ConfigErrors): boolean {
  if (!/^\[?\s*(["']).*\1\s*\]?$/s.test(text)) return false;
  const remedy = "remove the quotes, and separate the items of a list only by commas";
  complaints.add(`${origin}: ${key} is not written as in a file; ${remedy}`, sectionOf(key));
  return true;
}

/** A single key of `api.pg`, which `mergePgKeys` puts into the table. */
function pgKeySetting(key: string): Setting | undefined {
  if (!/^api\.pg\.(tls\.)?[a-z_]+$/.test(key)) return undefined;
  const form = /\.(readonly|hide_catalog|verify_client)$/.test(key) ? "flag" : "text";
  return { ...(settings["api.pg"] as Setting), form };
}

/** The section of an unknown key. The key may be a typo of any setting there, so cross-checks skip the section. */
function sectionOf(key: string): string {
  const at = key.lastIndexOf(".");
  return at < 0 ? key : key.slice(0, at);
}

/** Text that does not parse as the setting's type stays text, and validation rejects it later. */
function fromText({ form }: Setting, text: string): unknown {
  switch (form) {
    case "number":
      return /^-?\d+$/.test(text.trim()) ? Number(text) : text;
    case "flag":
      return text === "true" ? true : text === "false" ? false : text;
    case "list":
      return text
        .split(",")
        .map((part) => part.trim())
        .filter((part) => part !== "");
    case "tables":
      return unlessThrown(() => JSON.parse(text) as unknown, text);
    case "text":
      return text;
  }
}

function unknown(key: string, origin: string, isSection: boolean): string {
  if (isSection) return `${origin}: ${key} is a section; write [${key}] and its settings`;
  const near = nearest(key, [...Object.keys(settings), ...sections]) ?? nearestByLastPart(key);
  const remedy =
    near === null
      ? "see docs/reference/configuration.md for all settings"
      : `did you mean ${near}?`;
  return `${origin}: unknown setting ${key}; ${remedy}`;
}

/** Finds a setting whose name was put in the wrong section. */
function nearestByLastPart(key: string): string | null {
  const last = key.slice(key.lastIndexOf(".") + 1);
  const known = Object.keys(settings);
  const lasts = known.map((name) => name.slice(name.lastIndexOf(".") + 1));
  const near = nearest(last, lasts);
  return near === null ? null : (known[lasts.indexOf(near)] ?? null);
}

/** The 1-based line of a key in TOML text; null if the key is written in a form not recognized here. */
export function lineOf(text: string, key: string): number | null {
  let section = "";
  let found: number | null = null;
  text.split("\n").forEach((line, i) => {
    const header = /^\s*\[\[?\s*([^\]]+?)\s*\]\]?/.exec(line);
    if (header !== null) section = (header[1] as string).replace(/["\s]/g, "");
    const name = /^\s*([\w."-]+)\s*=/.exec(line)?.[1]?.replaceAll('"', "");
    const full = name === undefined ? section : section === "" ? name : `${section}.${name}`;
    if (found === null && full === key) found = i + 1;
  });
  return found;
}

function reason(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  if (code === "ENOENT") return "no such file";
  if (code === "EACCES") return "permission denied";
  return code === "EISDIR" ? "it is a folder; name the file in it, usually patina.toml" : message;
}
