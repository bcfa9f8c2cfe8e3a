/** The `patina doctor` check for key and token files that the database file's group, or all users, can read. */
import { readFileSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { type LoadedConfig, serviceFolder } from "../../engine/config/load-config.ts";
import { tokenFileName } from "../common/project-files.ts";
import { serviceEnvironmentFile } from "../common/service-files.ts";
import { statIfPossible } from "../config/node-user.ts";
import { finding } from "./checks.ts";
import type { Finding } from "./doctor.ts";

const [mayRead, mayEnter] = [0o4, 0o1];

export function* checkSecrets(loaded: LoadedConfig): Generator<Finding> {
  if (process.platform === "win32") return;
  const { db } = loaded.config;
  const database = statIfPossible(db.path) ?? statIfPossible(dirname(db.path));
  for (const path of new Set(secretFiles(loaded))) {
    const isPublic = isReadable(path, null);
    // Another group, such as Debian's ssl-cert, is a usual way to share a key with a service.
    if (!isPublic && (database === null || !isReadable(path, database.gid))) continue;
    const readers = isPublic ? "every user" : "the database's group";
    const owner = path === serviceEnvironmentFile ? "root" : "the node's user";
    const what = `${readers} can read the secret in ${path}; give it to ${owner}, with mode 600`;
    yield finding("permissions", "warning", what);
  }
}

function* secretFiles({ config, files, settings }: LoadedConfig): Generator<string> {
  for (const { key, value } of settings)
    if (key.endsWith(".key_file") && typeof value === "string") yield value;
  for (const { tls } of config.api.pg ?? []) if (tls) yield tls.keyFile;
  for (const file of files)
    for (const name of [tokenFileName, "join.token"]) yield join(dirname(file), name);
  if (dirname(config.db.path) === serviceFolder && hasSecret(serviceEnvironmentFile))
    yield serviceEnvironmentFile;
}

/** Whether the file holds a join token, as a variable or an option, or the secret key of a bucket. */
function hasSecret(environmentFile: string): boolean {
  try {
    return /patina_join_|^\s*\w*(SECRET|TOKEN)\w*=./m.test(readFileSync(environmentFile, "utf8"));
  } catch {
    return false;
  }
}

/** Whether the file can be read by a user who owns nothing on the path, and is a member of this group only. */
function isReadable(path: string, group: number | null): boolean {
  if (!grants(path, mayRead, group)) return false;
  for (let inner = realpathSync(path); dirname(inner) !== inner; inner = dirname(inner))
    if (!grants(dirname(inner), mayEnter, group)) return false;
  return true;
}

function grants(path: string, right: number, group: number | null): boolean {
  const file = statIfPossible(path);
  return file !== null && (file.mode & (file.gid === group ? right << 3 : right)) !== 0;
}
