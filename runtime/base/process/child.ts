/** Starts a child process of this program and exchanges frames with it over a pipe. */
import type { ChildProcess } from "node:child_process";
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { fileURLToPath } from "node:url";
import { assert } from "../../../core/base/assert.ts";
import { FramePipe } from "./frame-pipe.ts";
import { childOptions, childEnvironment } from "./v8-options.ts";
import { lowerPriority, ownSession } from "./priority.ts";
import { parentDescriptor } from "./parent-pipe.ts";
import { type Call, Calls, type Reply } from "./rpc.ts";
import { spawnTied, tieMethod } from "./spawn-tied.ts";
import { cleanEnvironment } from "./clean-start.ts";

/** Signals a process of this node. It is no error if the process has already exited. */
export function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

const running = new Map<number, () => boolean>();

/** Ends a child that is idle and is started again on demand. @returns whether its memory is about to be free */
export function releaseChild(pid: number): boolean {
  return running.get(pid)?.() ?? false;
}

export interface ChildOptions<Out> {
  readonly script: URL;
  /** Whether the child accepts connections passed with `hand`. They arrive as messages on its `process`. */
  readonly takesSockets?: boolean;
  /** Whether the child shares its parent's work and so keeps the same priority. Other children get a lower one. */
  readonly isPeer?: boolean;
  /** Overrides of `childOptions`. */
  readonly v8Options?: readonly string[];
  /** Called when the node is short of memory. */
  readonly stopIfIdle?: () => void;
  frame(value: Out): void;
  /**
   * Called when the child has exited and all its frames have been delivered.
   * @param failed why it could not be started; null if it did start
   */
  ended(code: number | null, signal: string | null, failed: string | null): void;
}

export class Child<In, Out> {
  readonly #process: ChildProcess;
  readonly #pipe: FramePipe<Out>;
  #ended = false;
  #isKilled = false;

  constructor(options: ChildOptions<Out>) {
    const words = [
      process.execPath,
      ...childOptions,
      ...(options.v8Options ?? []),
      fileURLToPath(options.script),
    ];
    const sockets = options.takesSockets === true ? (["ipc"] as const) : [];
    this.#process = spawnTied(words, {
      stdio: ["ignore", "inherit", "inherit", "pipe", ...sockets],
      env: childEnvironment(cleanEnvironment("process")),
      detached: ownSession,
    });
    lowerPriority(this.#process.pid, options.isPeer === true ? 0 : undefined);
    const pipe = this.#process.stdio[parentDescriptor] as Socket | undefined;
    assert(pipe !== undefined, "the child was started with a pipe");
    this.#pipe = new FramePipe<Out>(pipe, (value) => options.frame(value));
    running.set(this.pid, () => {
      if (!this.#isKilled) options.stopIfIdle?.();
      return this.#isKilled;
    });
    const over = (code: number | null, signal: string | null, failed: string | null): void => {
      if (this.#ended) return;
      this.#ended = true;
      running.delete(this.pid);
      options.ended(code, signal, failed);
    };
    this.#process.on("close", (code, signal) => over(code, signal, null));
    this.#process.on("error", (error) => over(null, null, error.message));
  }

  get pid(): number {
    return this.#process.pid ?? 0;
  }

  /** CPU time of the child's main thread so far. Null if the system does not report it (Linux: proc(5), schedstat). */
  workedMs(): number | null {
    try {
      const [ranNs] = readFileSync(`/proc/${this.pid}/schedstat`, "latin1").split(" ");
      return Number(ranNs) > 0 ? Number(ranNs) / 1e6 : null;
    } catch {
      return null;
    }
  }

  send(value: In): void {
    if (!this.#ended) this.#pipe.send(value);
  }

  /**
   * Passes an unread connection to the child.
   * @param handed called once it is sent; never called if the child exits first
   */
  hand(socket: Socket, handed: () => void): void {
    this.#process.send("socket", socket, {}, (error) => {
      if (error === null) handed();
    });
  }

  /** Stops the child until `resume`. Does nothing where a stopped child would outlive its parent. */
  pause(): void {
    if (tieMethod() !== null) this.#process.kill("SIGSTOP");
  }

  resume(): void {
    if (tieMethod() !== null) this.#process.kill("SIGCONT");
  }

  kill(): void {
    this.#isKilled = true;
    this.#process.kill("SIGKILL");
  }
}

export interface CalledChild<Api> {
  readonly child: Child<Call<Api>, Reply<never>>;
  readonly calls: Calls<Api>;
}

/** Starts a child that runs `serveParent`. @param ended called on its exit; unanswered calls never settle */
export function callChild<Api>(
  script: URL,
  ended: () => void,
  more: Pick<ChildOptions<never>, "v8Options" | "stopIfIdle"> = {},
): CalledChild<Api> {
  const calls: Calls<Api> = new Calls((call) => child.send(call));
  const child = new Child<Call<Api>, Reply<never>>({
    ...more,
    script,
    frame: (reply) => calls.take(reply),
    ended,
  });
  return { child, calls };
}
