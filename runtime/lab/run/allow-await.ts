/**
 * Lets a protocol's handlers use `await` within a synchronous run. After each handler the engine's microtask queue is
 * emptied on the spot, so continuations run at that virtual instant, as their node, and under the guard against endless
 * loops. V8 does not empty the queue from within a microtask, hence the run begins in a task of its own.
 */
import { createHook } from "node:async_hooks";
import { setImmediate } from "node:timers";
import { ambient, type RealWait } from "../../../sim/protocol/ambient.ts";
import { callerOf } from "../../../sim/protocol/user-code.ts";
import { drainName, findDrain } from "../os/kernel/turns.ts";

/** What has happened while a handler and its continuations ran. */
interface Turn {
  readonly rejections: unknown[];
  real: RealWait | null;
}

let turn: Turn | null = null;

/** Node's types of resources that call back in real time. Those of `crypto` also serve its synchronous functions. */
const realPattern = /^(Timeout|Immediate|FSREQ|GETADDRINFO|TCP|UDP|PROCESS|WORKER)/;
const cryptoPattern = /REQUEST$/;

const watching = {
  trackPromises: false,
  init(_id: number, type: string): void {
    if (turn === null || turn.real !== null) return;
    if (!realPattern.test(type) && !cryptoPattern.test(type)) return;
    // Without the message and this function.
    const stack = (new Error(type).stack ?? "").split("\n").slice(2).join("\n");
    if (cryptoPattern.test(type) && !stack.includes("webcrypto")) return;
    const place = callerOf(stack);
    const what = /^(Timeout|Immediate)/.test(type) ? "a real timer" : "real I/O";
    if (place !== null)
      turn.real = {
        text: `${what} at ${place}`,
        hasPromise: /new Promise|node:\S*promises/.test(stack),
      };
  },
};

/**
 * Calls `work`, in which a simulated protocol may use `await`. `work` itself is synchronous: it calls `runScenario`,
 * `runSweep`, `runStudy`, `shrink` or `createRun`. `patina sim` and `patina/testing` need no such call.
 * @example
 * ```ts
 * import { allowAwait, defineModule, defineScenario, runScenario } from "patina/sim";
 *
 * const use = defineModule({ protocol: (node) => ({ start: async () => await node.sleep(10) }) });
 * const scenario = defineScenario({ nodes: 3, durationMs: 1000 });
 * const result = await allowAwait(() => runScenario(scenario, { seed: 1, use }));
 * console.log(result.violations); // => []
 * ```
 */
export function allowAwait<T>(work: () => T): Promise<T> {
  return new Promise((resolve) => {
    setImmediate(() => resolve(Promise.try(() => withTurns(work))));
  });
}

function withTurns<T>(work: () => T): T {
  const drain = findDrain();
  ambient.whyNoAwait = drain
    ? null
    : `Node.js ${process.versions.node} lacks process.${drainName}, so use Node.js 24 or 26`;
  // Protocols without `await` still run.
  if (drain === undefined) return work();
  // A test runner's listener would take a protocol's rejection for an error of the test file.
  const listeners = process.listeners("unhandledRejection");
  const foreign: unknown[] = [];
  const rejected = (reason: unknown): void => void (turn?.rejections ?? foreign).push(reason);
  process.removeAllListeners("unhandledRejection").on("unhandledRejection", rejected);
  const hook = createHook(watching).enable();
  ambient.runTurn = (handler) => runTurn(handler, drain);
  try {
    return work();
  } finally {
    ambient.runTurn = turn = null;
    hook.disable();
    process.off("unhandledRejection", rejected);
    for (const listener of listeners) process.on("unhandledRejection", listener);
    for (const reason of foreign) void Promise.reject(reason as Error);
  }
}

function runTurn(work: () => void, drain: () => void): RealWait | null {
  // What is queued already, as by a progress report, is not the handler's.
  const { sources } = ambient;
  ambient.sources = turn = null;
  drain();
  ambient.sources = sources;
  const own: Turn = { rejections: [], real: null };
  turn = own;
  try {
    work();
  } finally {
    drain();
    turn = null;
  }
  if (own.rejections.length > 0) throw own.rejections[0];
  return own.real;
}
