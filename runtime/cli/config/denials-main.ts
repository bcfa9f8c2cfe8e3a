/**
 * A child process that root starts to check a node's file permissions. It becomes the node's user and, for each read or write that
 * standard input lists, prints the path whose permissions forbid it.
 */
import { readFileSync } from "node:fs";
import { relative, resolve } from "node:path";
import { obstacleTo, type Use } from "./denials.ts";
import type { NodeUser } from "./node-user.ts";

const { user, uses } = JSON.parse(readFileSync(0, "utf8")) as { user: NodeUser; uses: Use[] };
const { uid, groups, mounted } = user;
if (mounted !== null) process.chdir(mounted);
process.setgroups?.(groups);
process.setgid?.(groups[0] ?? uid);
process.setuid?.(uid);

const obstacles = uses.map(({ path, verb }) => {
  const isMounted = mounted !== null && `${path}/`.startsWith(`${mounted}/`);
  const obstacle = obstacleTo({ path: isMounted ? `./${relative(mounted, path)}` : path, verb });
  return obstacle === null ? null : resolve(mounted ?? "/", obstacle);
});
process.stdout.write(JSON.stringify(obstacles));
