/**
 * Starts a process that is killed when this one ends, even by SIGKILL. The child cannot be left to notice: it may be
 * stopped, or busy in a SQLite statement.
 */
import { type ChildProcess, spawn, type SpawnOptions, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";

const shell = "/bin/sh";
const deathSignal = ["--pdeathsig", "KILL", "--"];
let method: "setpriv" | "shell" | null | undefined;

/**
 * How a child is tied to this process. Linux does it at no cost (prctl(2), PR_SET_PDEATHSIG) if util-linux's `setpriv` is
 * installed and allowed to run: it also sets capabilities, which a service manager may forbid. Null on Windows, where Node.js
 * itself ends the children.
 */
export function tieMethod(): "setpriv" | "shell" | null {
  if (method === undefined) {
    const { status } = spawnSync("setpriv", [...deathSignal, "setpriv", "--help"], {
      stdio: "ignore",
    });
    method = status === 0 ? "setpriv" : existsSync(shell) ? "shell" : null;
  }
  return method;
}

export function spawnTied(command: readonly string[], options: SpawnOptions): ChildProcess {
  if (tieMethod() === "setpriv") return spawn("setpriv", [...deathSignal, ...command], options);
  const [program = "", ...args] = command;
  const child = spawn(program, args, options);
  if (tieMethod() === "shell" && child.pid !== undefined) watch(child);
  return child;
}

/** A shell waits for the end of a pipe from this process. It needs far less memory than a thread in the child would. */
function watch(child: ChildProcess): void {
  // Detached, so that Ctrl-C in the terminal does not end it first.
  const watcher = spawn(shell, ["-c", `read line; kill -9 ${child.pid}`], {
    stdio: ["pipe", "ignore", "ignore"],
    env: {},
    detached: true,
  });
  // The child works without it.
  watcher.on("error", () => {}).unref();
  // Once the child has exited, another process may get its pid, so the shell must go.
  child.once("exit", () => watcher.kill("SIGKILL"));
}
