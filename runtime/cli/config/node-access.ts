/** Checks that the user that the node runs as can read or write the files that its configuration names, whoever runs the command. */
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { voterFileOf } from "../../engine/agreement/lazy-host.ts";
import { isAddress } from "../../engine/config/backup-place.ts";
import type { LoadedConfig } from "../../engine/config/load-config.ts";
import { pathOf } from "../../engine/config/member-files.ts";
import { settings } from "../../engine/config/settings.ts";
import { savedStateFiles } from "../../node/saved-state.ts";
import { obstacleTo, type Use } from "./denials.ts";
import { type NodeUser, otherNodeUser, statIfPossible } from "./node-user.ts";

interface Need extends Use {
  readonly setting: string;
}

export interface NodeAccess {
  /** What the node may not use, with the remedy. */
  readonly denied: readonly { readonly what: string; readonly preventsStart: boolean }[];
  /** A warning if the caller lacks the privileges to check all of the node's files; otherwise null. */
  readonly doubt: string | null;
  /** Whether a complaint is about a file that is closed to the caller, and so says nothing about the node. */
  readonly isCallersFault: (complaint: string) => boolean;
}

const ofConfiguration = "configuration";

/** The files that a node reads in a folder which a setting names. */
const readInFolder: Readonly<Record<string, RegExp>> = {
  "db.schema_paths": /\.sql$/i,
  "catalog.definition_paths": /^[^.].*\.(?:json|hcl)$/i,
};

/** Finds nothing if the caller is the node's user: the other checks then run into the same errors as the node would. */
export function nodeAccess(loaded: LoadedConfig): NodeAccess {
  const user = otherNodeUser(loaded);
  if (user === null) return { denied: [], doubt: null, isCallersFault: () => false };
  const needs = [...needsOf(loaded)];
  const tried = tryAs(user, needs);
  const obstacles = tried ?? needs.map(({ path }) => (isPrivateFrom(user, path) ? path : null));
  const denied = needs.flatMap((need, i) => {
    const obstacle = obstacles[i] ?? null;
    return obstacle === null ? [] : denialOf(user, need, obstacle);
  });
  const closed = needs.filter((need) => obstacleTo(need) !== null);
  return {
    denied,
    doubt:
      tried === null
        ? `could not check all files of the node, which runs as the user ${user.name}; run this command as that user or as root`
        : null,
    isCallersFault: (complaint) =>
      /EACCES|permission/i.test(complaint) && closed.some(({ path }) => complaint.includes(path)),
  };
}

function denialOf(
  { name }: NodeUser,
  { setting, path, verb }: Need,
  obstacle: string,
): NodeAccess["denied"][number] {
  const remedy =
    obstacle === path
      ? `change its permissions, or run chown ${name} ${path}`
      : `let that user enter ${obstacle}, or choose another folder`;
  // An operator may check a file in a private folder before putting it in place.
  const isDraft = setting === ofConfiguration && obstacle !== path;
  return {
    what: `${setting}: the node's user ${name} cannot ${verb} ${path} (permission denied); ${remedy}`,
    preventsStart: !isDraft && !setting.startsWith("backup."),
  };
}

function* needsOf(loaded: LoadedConfig): Generator<Need> {
  const reading = (setting: string, paths: readonly string[]): Need[] =>
    paths.map((path) => ({ setting, path, verb: "read" }));
  yield* reading(ofConfiguration, loaded.files);
  yield* reading("db.path", savedStateFiles(loaded.config.db.path).filter(existsSync));
  yield* reading("api.tokens", loaded.hashFiles ?? []);
  for (const { tls } of loaded.config.api.pg ?? [])
    yield* reading("api.pg.tls", Object.values(tls ?? {}).filter(Boolean));
  for (const { key, value } of loaded.settings) {
    // The settings of `patina consul sync` are not the node's.
    if (settings[key]?.path === undefined || value === null || key.startsWith("consul.")) continue;
    for (const named of [value].flat() as string[]) {
      const written = writtenFor(key, named);
      if (written === null) yield* reading(key, [named, ...filesIn(named, readInFolder[key])]);
      else for (const path of written) yield { setting: key, path, verb: "write" };
    }
  }
}

/** Null if the node only reads what the setting names. */
function writtenFor(setting: string, path: string): string[] | null {
  switch (setting) {
    case "db.path": {
      const files = ["", "-wal", "-shm", "-lock", "-progress", "-live"].map(
        (suffix) => path + suffix,
      );
      return [dirname(path), ...files, pathOf("issuer", path), voterFileOf(path)];
    }
    case "admin.path":
      return [dirname(path)];
    case "backup.target":
      return isAddress(path) ? [] : [path];
    default:
      return null;
  }
}

function filesIn(folder: string, wanted: RegExp | undefined): string[] {
  if (wanted === undefined) return [];
  try {
    return readdirSync(folder).flatMap((name) => (wanted.test(name) ? join(folder, name) : []));
  } catch {
    // It is a file, or another check reports why it cannot be listed.
    return [];
  }
}

/** @returns the obstacle to each use; null if the caller cannot become that user */
function tryAs(user: NodeUser, uses: readonly Use[]): (string | null)[] | null {
  if (process.geteuid?.() !== 0) return null;
  const script = fileURLToPath(new URL("./denials-main.ts", import.meta.url));
  const input = JSON.stringify({ user, uses });
  const { status, stdout } = spawnSync(process.execPath, [script], { input, encoding: "utf8" });
  return status === 0 ? (JSON.parse(stdout) as (string | null)[]) : null;
}

/** Whether only its owner can read the file. An access control list that granted more would show in the group's bits. */
function isPrivateFrom({ uid }: NodeUser, path: string): boolean {
  const file = statIfPossible(path);
  return file !== null && uid !== 0 && file.uid !== uid && (file.mode & 0o044) === 0;
}
