/**
 * A node's child processes run at a lower priority than their parent: a merge can wait, an answer to a peer cannot. This many
 * steps of nice(2) give about a third of the normal CPU share.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";

const gives = 5;
export const lowestPriority = 19;

/**
 * If Linux divides CPU time among sessions first (sched(7), autogroup), a priority counts only within a session, and a
 * child's CPU time is charged to its parent's share. A busy store would then make the network thread wait behind
 * unrelated processes. So each child gets its own session, whose priority is lowered like that of its threads.
 */
export const ownSession = process.platform === "linux";

/** The kernel rate-limits changes of autogroup priority across the whole system, so some need a retry. */
const againMs = 250;
const maxAttempts = 20;

/** Call this before the child starts threads: on Linux each thread has its own priority, inherited from its creator. */
export function lowerPriority(pid: number | undefined, by = gives): void {
  // The child could not be started. That is reported as its exit.
  if (pid === undefined) return;
  try {
    setPriority(pid, lower(getPriority(), by));
  } catch {
    // The child has already exited, or the system refuses. It then keeps our priority.
  }
  if (ownSession) lowerSession(pid, by, maxAttempts);
}

function lower(priority: number, by: number): number {
  return Math.min(priority + by, lowestPriority);
}

function lowerSession(pid: number, by: number, attempts: number): void {
  const path = `/proc/${pid}/autogroup`;
  try {
    const own = readFileSync("/proc/self/autogroup", "latin1");
    // The child is still in our session, so a change would lower our priority too.
    if (readFileSync(path, "latin1") === own) return;
    const [, nice = "0"] = /nice (-?\d+)/.exec(own) ?? [];
    writeFileSync(path, String(lower(Number(nice), by)));
  } catch (error) {
    // Any other error means: no autogroups here, the child has exited, or the system refuses.
    if ((error as NodeJS.ErrnoException).code !== "EAGAIN" || attempts === 1) return;
    setTimeout(() => lowerSession(pid, by, attempts - 1), againMs).unref();
  }
}
