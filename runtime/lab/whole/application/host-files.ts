/** Lists the files of a simulated host, so that a checker can search them as an operator would with `find` and `grep`. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { HostedNode } from "../nodes/hosted-node.ts";

export interface HostFile {
  /** The path on the simulated host. */
  readonly path: string;
  readonly realPath: string;
}

export function filesBelow({ host }: HostedNode, folder: string): HostFile[] {
  const { disk } = host.machine;
  return readdirSync(disk.realPath(folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .sort()
    .map((realPath) => ({ path: disk.hideFolder(realPath), realPath }));
}
