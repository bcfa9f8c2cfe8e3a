/** The files of a node that runs under `packaging/patina.service`. */
import { accessSync, constants } from "node:fs";
import { serviceFolder } from "../../engine/config/load-config.ts";

export const serviceEnvironmentFile = "/etc/default/patina";

/** Whether the host has such a node, and the caller is neither root nor in the node's group. */
export function isServiceFolderClosed(): boolean {
  try {
    accessSync(serviceFolder, constants.X_OK);
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}
