/**
 * Spreads independent tasks over worker threads. A thread gets its next task when it finishes one, so a slow task does
 * not hold up the other threads. Answers carry their task's number, so results do not depend on the order in which
 * threads finish. The threads are tuned for simulations, their only use.
 */
import { Worker } from "node:worker_threads";
import { CliError, type ExitCode } from "./exit-codes.ts";
import { tuneThreads } from "../../lab/run/sim-engine.ts";

export interface TaskMessage<Task> {
  readonly index: number;
  readonly task: Task;
}

export type AnswerMessage<Answer> =
  | { readonly index: number; readonly answer: Answer }
  /** The task threw, which is a bug unless there is an exit code. `story` names the task and holds the stack trace. */
  | {
      readonly index: number;
      readonly thrown: {
        readonly name: string;
        readonly story: string;
        readonly exitCode?: ExitCode;
      };
    };

export interface PoolOptions<Task, Answer> {
  /** A module that answers each TaskMessage on its parent port. */
  readonly worker: URL;
  /** Given to every thread as its worker data; must survive structured cloning. */
  readonly shared: unknown;
  readonly taskCount: number;
  /** Makes a task. If it returns undefined, it is called again after the next answer; if no answer is pending, the work ends. */
  readonly task: (index: number) => Task | undefined;
  readonly threads: number;
  /** The size of the largest cluster that a task simulates; Infinity if unknown. */
  readonly nodes: number;
  /** Called in no particular order. */
  readonly onAnswer: (index: number, answer: Answer) => void;
  /** Ends the threads at once, without `finish`. */
  readonly signal?: AbortSignal;
  /** Called for each thread when all tasks are answered, before it is ended. */
  readonly finish?: (worker: Worker) => Promise<void>;
}

/** Resolves when every task is answered; rejects at the first task that threw. All threads have exited by then. */
export async function runOnThreads<Task, Answer>(
  options: PoolOptions<Task, Answer>,
): Promise<void> {
  const workers: Worker[] = [];
  /** Each thread has slots for two tasks, so that it never waits for the main thread between tasks. */
  const freePlaces: Worker[] = [];
  const { signal } = options;
  let next = 0;
  let answered = 0;
  try {
    await new Promise<void>((resolve, reject) => {
      if (signal?.aborted === true) return resolve();
      signal?.addEventListener("abort", () => resolve());
      tuneThreads(options.nodes);
      const feed = (): void => {
        while (freePlaces.length > 0 && next < options.taskCount) {
          const task = options.task(next);
          if (task === undefined) break;
          const message: TaskMessage<Task> = { index: next++, task };
          freePlaces.shift()?.postMessage(message);
        }
        if (answered === next) resolve();
      };
      for (let i = 0; i < Math.min(options.threads, options.taskCount); i++) {
        const worker = new Worker(options.worker, { workerData: options.shared });
        workers.push(worker);
        worker.on("error", reject);
        worker.on("exit", (code) => {
          reject(new Error(`a worker thread ended early, exit code ${code}`));
        });
        worker.on("message", (message: AnswerMessage<Answer>) => {
          if ("thrown" in message) {
            const { name, story, exitCode } = message.thrown;
            if (exitCode !== undefined) reject(new CliError(exitCode, story));
            else reject(Object.assign(new Error(story), { name, stack: story }));
            return;
          }
          try {
            options.onAnswer(message.index, message.answer);
            answered++;
            freePlaces.push(worker);
            feed();
          } catch (error) {
            reject(error as Error);
          }
        });
      }
      freePlaces.push(...workers, ...workers);
      feed();
    });
    if (signal?.aborted === true) return;
    for (const worker of workers) await options.finish?.(worker.removeAllListeners("message"));
  } finally {
    await Promise.all(workers.map((worker) => worker.removeAllListeners("message").terminate()));
  }
}
