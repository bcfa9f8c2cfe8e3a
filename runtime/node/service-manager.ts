/**
 * Notifies systemd that the node is ready, stopping or alive (sd_notify(3)). Node.js has no Unix datagram sockets, so
 * this runs `systemd-notify`, which ships with systemd. Does nothing without NOTIFY_SOCKET in the environment.
 */
import { spawn } from "node:child_process";

export interface ServiceManager {
  /** Reports "not ready yet" and extends the start timeout. Call it again within `startingEveryMs`. */
  starting(status: string): void;
  ready(status: string): void;
  reloading(): void;
  stopping(): void;
  /** How often to report that the node is alive, in ms; null if the watchdog is off. */
  readonly watchdogMs: number | null;
  /** Sends the watchdog keep-alive. It is rate-limited, so it may be called often. */
  alive(): void;
}

/** Catching up has no time bound, so the start timeout is extended at this interval. */
export const startingEveryMs = 20_000;

const silent: ServiceManager = {
  starting() {},
  ready() {},
  reloading() {},
  stopping() {},
  watchdogMs: null,
  alive() {},
};

/** @param env is read once; children do not inherit the socket. */
export function serviceManager(
  env: NodeJS.ProcessEnv,
  complain: (why: string) => void,
): ServiceManager {
  const socket = env["NOTIFY_SOCKET"];
  if (socket === undefined || socket === "") return silent;
  const watchdogUs = Number(env["WATCHDOG_USEC"] ?? "");
  const mine = (env["WATCHDOG_PID"] ?? String(process.pid)) === String(process.pid);
  for (const name of ["NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"]) delete env[name];
  // Half the watchdog timeout, as sd_watchdog_enabled(3) advises.
  const watchdogMs = mine && watchdogUs > 0 ? Math.max(500, watchdogUs / 2000) : null;
  let saidMs = Number.NEGATIVE_INFINITY;
  let failed = false;
  const waiting: (readonly string[])[] = [];
  let speaking = false;
  /**
   * Sends one message at a time to keep them in order. Each child waits until systemd has read its message: if it had
   * exited by then, systemd could not identify the sender (systemd-notify(1), --no-block).
   */
  const next = (): void => {
    const words = failed ? undefined : waiting.shift();
    speaking = words !== undefined;
    if (words === undefined) return;
    const child = spawn("systemd-notify", [`--pid=${process.pid}`, ...words], {
      stdio: "ignore",
      env: { PATH: env["PATH"], NOTIFY_SOCKET: socket },
    });
    child.on("error", (error) => {
      failed = true;
      complain(error.message);
    });
    child.on("close", next);
  };
  const say = (...words: string[]): void => {
    waiting.push(words);
    if (!speaking) next();
  };
  return {
    starting: (status) =>
      say(`--status=${status}`, `EXTEND_TIMEOUT_USEC=${3 * startingEveryMs * 1000}`),
    ready: (status) => say("--ready", `--status=${status}`),
    reloading: () => say("RELOADING=1"),
    stopping: () => say("STOPPING=1"),
    watchdogMs,
    alive: () => {
      const nowMs = performance.now();
      // Rate-limited, because each message spawns a process.
      if (watchdogMs === null || nowMs - saidMs < watchdogMs / 2) return;
      saidMs = nowMs;
      say("WATCHDOG=1");
    },
  };
}
