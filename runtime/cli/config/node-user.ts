/** Finds the system user that a node runs as, who may differ from the user who runs the command. */
import { spawnSync } from "node:child_process";
import { readFileSync, realpathSync, type Stats, statSync } from "node:fs";
import { dirname } from "node:path";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import type { LoadedConfig } from "../../engine/config/load-config.ts";
import { runningPid } from "../../node/pid-file.ts";

export interface NodeUser {
  /** The user's name, or the uid as text if it has none. */
  readonly name: string;
  readonly uid: number;
  /** The primary group comes first. */
  readonly groups: readonly number[];
  /** With systemd's `DynamicUser`, the database's folder, which the node can enter although its parent is closed. Otherwise null. */
  readonly mounted: string | null;
}

/** Where systemd keeps the folders of services with `DynamicUser`. Their processes see other owners than we do. */
const dynamicFolders = "/var/lib/private/";

/**
 * The user of the running process, or else of the last one, or else the owner of the database's folder.
 * @returns null if that is the caller, or if the user cannot be determined
 */
export function otherNodeUser({ config, files, settings }: LoadedConfig): NodeUser | null {
  if (process.setgroups === undefined) return null;
  const { path } = config.db;
  const folder = dirname(path);
  // The default path is in the caller's working directory, which may have nothing to do with the node.
  const isNodesFolder =
    settings.some(({ key, origin }) => key === "db.path" && origin !== "default") ||
    files.some((file) => dirname(file) === folder);
  const ofFolder = isNodesFolder ? statIfPossible(folder) : null;
  // Root also owns the folders that everyone uses.
  const owner = statIfPossible(`${path}-lock`) ?? (ofFolder?.uid === 0 ? null : ofFolder);
  if (owner === null) return null;
  const mounted = realpathSync(folder).startsWith(dynamicFolders) ? folder : null;
  const running = mounted === null ? idsOf(runningPid(path)) : null;
  const { uid } = running ?? owner;
  if (uid === process.geteuid?.()) return null;
  const groups = running?.groups ?? lookUp("-G", uid)?.split(" ").map(Number) ?? [owner.gid];
  return { name: lookUp("-un", uid) ?? String(uid), uid, groups, mounted };
}

export function statIfPossible(path: string): Stats | null {
  return unlessThrown(() => statSync(path), null);
}

/** From proc_pid_status(5), since a service manager can give a process groups that its user lacks. */
function idsOf(pid: number | null): Pick<NodeUser, "uid" | "groups"> | null {
  if (pid === null) return null;
  try {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    const numbers = (field: string): number[] =>
      new RegExp(`^${field}:.*`, "m").exec(status)?.[0].match(/\d+/g)?.map(Number) ?? [];
    const [, uid] = numbers("Uid");
    const [, gid] = numbers("Gid");
    if (uid === undefined || gid === undefined) return null;
    return { uid, groups: [gid, ...numbers("Groups")] };
  } catch {
    return null;
  }
}

function lookUp(option: string, uid: number): string | null {
  const { status, stdout } = spawnSync("id", [option, String(uid)], {
    encoding: "utf8",
    timeout: 5000,
  });
  return status === 0 ? stdout.trim() : null;
}
