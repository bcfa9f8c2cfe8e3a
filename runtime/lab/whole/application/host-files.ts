/** A host's files, as an operator with `find` and `grep` sees them. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { HostedNode } from "../nodes/hosted-node.ts";

export interface HostFile {
  /** On the host. */
  readonly path: string;
  readonly realPath: string;
}

/** The files below a folder, sorted. */
export function filesBelow({ host }: HostedNode, folder: string): HostFile[] {
  const { disk } = host.machine;
  return readdirSync(disk.realPath(folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .sort()
    .map((realPath) => ({ path: disk.hideFolder(realPath), realPath }));
}
