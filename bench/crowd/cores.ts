/** Gives the node one core, and the peers all others. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";

/** The cores that this process may use. */
function allowedCores(): number[] {
  const status = readFileSync("/proc/self/status", "latin1");
  const list = /^Cpus_allowed_list:\s+(\S+)/m.exec(status)?.[1] ?? "";
  return list.split(",").flatMap((range) => {
    const [first = 0, last = first] = range.split("-").map(Number);
    return Array.from({ length: last - first + 1 }, (_, i) => first + i);
  });
}

/** Moves this process off its last core, unless that is its only one. @returns that core */
export function vacateCore(): number {
  const cores = allowedCores();
  const last = cores.pop() as number;
  if (cores.length > 0)
    execFileSync("taskset", ["--all-tasks", "-pc", cores.join(), String(process.pid)]);
  return last;
}
