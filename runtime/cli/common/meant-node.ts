/**
 * Keeps a command from reaching another node than its configuration describes. Each request is checked, because a shell
 * or a template may outlive its node, and find another at the same address.
 */
import { existsSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join, sep } from "node:path";
import { PatinaError } from "../../client/patina-error.ts";
import { databaseHeader, databaseMarks } from "../../engine/config/database-marks.ts";
import { hostOf, isLoopback } from "../../engine/config/listen-guard.ts";
import type { LoadedConfig } from "../../engine/config/load-config.ts";
import { isDevRunning, type Project } from "./project-files.ts";

/**
 * Returns the client's `headers` function. Its header names the expected database, so that any other node refuses the request. It
 * throws a PatinaError while the project's `patina dev` has not started.
 */
export function headersForNode(
  loaded: LoadedConfig,
  project: Project | null,
): () => Record<string, string> {
  if (!hasLocalAddress(loaded)) return () => ({});
  const headers: Record<string, string> = describesDatabase(loaded, project)
    ? { [databaseHeader]: databaseMarks(loaded.config.db.path).join(" ") }
    : {};
  if (project === null || project.devConfig === null) return () => headers;
  let hasStarted = false;
  return () => {
    hasStarted ||= isDevRunning(project.folder);
    if (hasStarted) return headers;
    const where = project.folder === process.cwd() ? "this folder" : project.folder;
    throw new PatinaError("unreachable", `patina dev is not running in ${where}`, 0, {
      hint: "start it, or name another node with --api-addr",
    });
  };
}

function hasLocalAddress({ config }: LoadedConfig): boolean {
  // Like --api-addr, this names whichever node is there.
  if ("PATINA__API__ADDR" in process.env) return false;
  const host = hostOf(config.api.addrs[0] ?? "");
  if (isLoopback(host) || host === "0.0.0.0" || host === "::") return true;
  return Object.values(networkInterfaces())
    .flat()
    .some((one) => one?.address === host);
}

/**
 * Whether the configuration identifies the node's database. It may give only the address of a node, which can be in a container or
 * behind a tunnel.
 */
function describesDatabase(
  { config, files, settings }: LoadedConfig,
  project: Project | null,
): boolean {
  const { path } = config.db;
  const setting = settings.find(({ key }) => key === "db.path");
  if (setting === undefined || setting.origin === "default")
    return project !== null && existsSync(path);
  const isInherited = setting.file !== null && setting.file !== files[0];
  const isInProject = project !== null && path.startsWith(join(project.folder, sep));
  return !isInherited && (isInProject || existsSync(path));
}
