/**
 * How much memory this process can have. Node.js looks only at the process's own cgroup, but the limit of every ancestor applies
 * too: a systemd slice, or a Kubernetes pod (docs.kernel.org/admin-guide/cgroup-v2.html).
 */
import { readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { posix } from "node:path";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";

export function machineMemory(): number {
  return Math.min(totalmem(), process.constrainedMemory() || Infinity, cgroupLimit(textOrEmpty));
}

function textOrEmpty(path: string): string {
  return unlessThrown(() => readFileSync(path, "utf8"), "");
}

/** The lowest cgroup limit in bytes; Infinity if there is none. @param read returns "" for a file that does not exist */
export function cgroupLimit(read: (path: string) => string): number {
  const groups = read("/proc/self/cgroup");
  const limits: (string | undefined)[] = [];
  for (const line of read("/proc/self/mountinfo").split("\n")) {
    const mount = /^(?:\S+ ){3}(\S+) (\S+) .* - cgroup(?:(2) | \S+ (?:\S+,)?memory(?:,|$))/.exec(
      line,
    );
    if (mount === null) continue;
    const [root, point] = [unescaped(mount[1]), unescaped(mount[2])];
    const isV2 = mount[3] !== undefined;
    const own = (isV2 ? /^0::(.*)$/m : /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m).exec(
      groups,
    )?.[1];
    if (own === undefined) continue;
    // A container may have only its own part of the hierarchy mounted.
    const parts = posix.relative(root, own).split("/");
    if (parts[0] === "..") continue;
    for (let depth = parts.length; depth >= 0; depth--) {
      const file = (name: string): string =>
        read(posix.join(point, ...parts.slice(0, depth), name));
      if (isV2) limits.push(file("memory.max"), file("memory.high"));
      // This figure includes the ancestors that are not mounted.
      else limits.push(/^hierarchical_memory_limit (\d+)$/m.exec(file("memory.stat"))?.[1]);
    }
  }
  // "max" means no limit.
  return Math.min(...limits.map(Number).filter((bytes) => bytes > 0));
}

/** `mountinfo` writes a space as `\040`. */
function unescaped(path = ""): string {
  return path.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(parseInt(code, 8)));
}
