/** Runs a user's command, and kills it and its child processes if it times out. */
import { spawn } from "node:child_process";

/** Null on success; otherwise how the command failed. */
export type Outcome = string | null;

export interface ShellLimits {
  /** The timeout in seconds; 0 means no limit. */
  readonly seconds: number;
  readonly stopped: AbortSignal;
}

/** The delay between a stop request and SIGTERM, and between SIGTERM and SIGKILL. */
const graceMs = 2000;
export const longestTimerMs = 2 ** 31 - 1;
const isWindows = process.platform === "win32";

/** The command's output goes to standard error, because standard output is for our own results. */
export function runShell(
  command: string,
  { seconds, stopped }: ShellLimits,
  variables: NodeJS.ProcessEnv = {},
): Promise<Outcome> {
  if (stopped.aborted) return Promise.resolve("was not run: patina is being stopped");
  return new Promise((resolve) => {
    const env = { ...process.env, ...variables };
    // In a process group of its own, so that signals reach the shell's children too.
    const child = spawn(command, {
      shell: true,
      stdio: ["ignore", 2, 2],
      env,
      detached: !isWindows,
    });
    const timers: NodeJS.Timeout[] = [];
    let whyEnded: Outcome = null;
    const endIn = (ms: number, why: string): void => {
      const end = (): void => {
        whyEnded = why;
        signalAll(child.pid, "SIGTERM");
        timers.push(setTimeout(() => signalAll(child.pid, "SIGKILL"), graceMs));
      };
      timers.push(setTimeout(end, Math.min(ms, longestTimerMs)));
    };
    const stop = (): void => endIn(graceMs, "was killed: patina is being stopped");
    const finish = (outcome: Outcome): void => {
      for (const timer of timers) clearTimeout(timer);
      stopped.removeEventListener("abort", stop);
      if (whyEnded !== null) signalAll(child.pid, "SIGKILL");
      resolve(whyEnded ?? outcome);
    };
    if (seconds > 0) endIn(seconds * 1000, `timed out after ${seconds} s (--command-timeout)`);
    stopped.addEventListener("abort", stop);
    child.on("error", (error) => finish(`could not be run: ${error.message}`));
    child.on("exit", (code, signal) => {
      if (code === 0) finish(null);
      else finish(code === null ? `was killed by ${signal}` : `exited with code ${code}`);
    });
  });
}

function signalAll(pid: number | undefined, signal: NodeJS.Signals): void {
  if (pid === undefined) return;
  try {
    if (!isWindows) process.kill(-pid, signal);
    else
      spawn("taskkill", ["/pid", String(pid), "/t", "/f"], { stdio: "ignore" }).on(
        "error",
        () => {},
      );
  } catch {
    // All processes of the group have already exited.
  }
}
