/** The child process of `patina lock`. It gets a `Job`, acquires the lock, runs the command, and sends its parent `Report`s. */
import { once } from "node:events";
import { constants } from "node:os";
import {
  type Lock,
  type LockOptions,
  PatinaClient,
  type PatinaError,
} from "../../client/client.ts";
import { spawnTied } from "../../base/process/spawn-tied.ts";
import { type NodeAccess, withTokenReader } from "../common/token-file.ts";
import { variableOf, withMarkedLimit } from "./mark.ts";
import { passedSignals, stopProcesses, trackSessions, trySignal } from "./processes.ts";

export interface Job {
  readonly client: NodeAccess;
  readonly headers: Readonly<Record<string, string>>;
  readonly name: string;
  readonly options: LockOptions;
  readonly command: readonly string[];
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
  /** Identifies the command's processes. */
  readonly mark: number;
}

export interface Report {
  readonly token?: number;
  readonly pid?: number | undefined;
  readonly sessions?: Set<number>;
  readonly waiting?: string;
  readonly exitCode?: number;
  readonly error?: ConstructorParameters<typeof PatinaError>;
}

/** Aborted if a signal arrives before the command starts, or the parent is gone. The abort's reason is the signal's name. */
const cancelled = new AbortController();
let pid: number | undefined;
/** The POSIX sessions of the command and its descendants. Once a parent has ended, nothing links its children to the command. */
const sessions = new Set<number>();
const trackEveryMs = 500;
let wasSignalled = false;

const report = (news: Report) => new Promise((sent) => process.send?.(news, sent));
const codeOf = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

function track(): void {
  const before = [...sessions].join();
  trackSessions(sessions);
  if ([...sessions].join() !== before) void report({ sessions });
}

async function run({ name, command, graceMs, mark }: Job, lock: Lock): Promise<number> {
  const { token } = lock;
  const signal = AbortSignal.any([lock.signal, cancelled.signal]);
  signal.throwIfAborted();
  const own = { PATINA_LOCK_NAME: name, PATINA_LOCK_TOKEN: String(token) };
  const env = { ...process.env, ...own, [variableOf(mark)]: "1" };
  const marked = withMarkedLimit(command, mark);
  const child = spawnTied(marked, { env, stdio: "inherit", detached: true });
  pid = child.pid;
  void report({ token, pid });
  if (pid !== undefined) sessions.add(pid);
  const tracking = setInterval(track, trackEveryMs);
  try {
    await Promise.race([once(child, "exit"), once(signal, "abort")]);
    lock.signal.throwIfAborted();
    return child.exitCode ?? codeOf(child.signalCode ?? "SIGTERM");
  } finally {
    clearInterval(tracking);
    // A command that succeeds by itself may leave a daemon, as `pg_ctl start` does.
    const hasSucceeded = child.exitCode === 0 && !wasSignalled;
    if (pid !== undefined && hasSucceeded) await stopProcesses(new Set([pid]), graceMs);
    else await stopProcesses(sessions, graceMs, mark);
  }
}

async function hold(job: Job): Promise<Report> {
  try {
    const onWait = (waiting: string): void => void report({ waiting });
    const options = { ...job.options, onWait, signal: cancelled.signal };
    const client = new PatinaClient({ ...withTokenReader(job.client), headers: () => job.headers });
    const lock = await client.lock(job.name, options);
    return { exitCode: await run(job, lock).finally(() => lock.release()) };
  } catch (error) {
    if (cancelled.signal.aborted)
      return { exitCode: codeOf(cancelled.signal.reason as NodeJS.Signals) };
    const { code, message, status, hint } = error as PatinaError;
    return { error: [code, message, status, { hint: hint ?? undefined }] };
  }
}

// A service manager signals all processes at once. This one must outlast the command.
for (const signal of passedSignals) process.on(signal, () => (wasSignalled = true));
process.on("disconnect", () => cancelled.abort("SIGHUP"));
if (!process.connected) cancelled.abort("SIGHUP");
process.on("message", (message: Job | NodeJS.Signals) => {
  if (typeof message !== "string")
    void hold(message)
      .then(report)
      .then(() => process.exit());
  else if (pid === undefined) cancelled.abort(message);
  else {
    wasSignalled = true;
    track();
    trySignal(-pid, message);
  }
});
