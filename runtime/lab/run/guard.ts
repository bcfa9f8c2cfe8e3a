/** A watchdog that aborts a simulated run if a function of the user's module never returns. Code inside the run cannot do that. */
import { createContext, Script } from "node:vm";
import type { RunOptions } from "../../../sim/run/run.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";

/** The time limit for one event. */
const usualLimitMs = 20_000;
/** A timeout costs a thread, so one covers all events that begin within this share of the limit. */
const batchShare = 1 / 100;
/** Starting and checking a cluster takes time in proportion to its size. */
const moreMsPerNode = 50;

let runner: { readonly script: Script; readonly context: { work?: () => unknown } } | null = null;

/** The limit for runs with `wholeNodes`. One event may start a whole cluster, or merge a large transaction on each of its nodes. */
const wholeLimitMs = 300_000;
/** The limit once whole nodes are running, so that a program's endless loop is reported before a test's usual timeout. */
const programLimitMs = 40_000;

const waits: Readonly<Record<string, string>> = {
  protocol: "await node.sleep(ms)",
  programs: "a timer, and await it",
};

/** The time ran out although the thread hardly ran. The process may have been suspended, as by Ctrl-Z. */
class IdleTimeout extends ScenarioError {}

/** Retries are limited, because a module that blocks in a system call also looks idle, and does so in every attempt. */
const maxAttempts = 3;

/** Makes a run again if it may have been aborted only because the process was suspended. */
export function despiteSuspension<T>(attempt: () => T, attemptsLeft = maxAttempts): T {
  const again = (error: unknown): T => {
    const isIdle = [error, (error as Error | null)?.cause].some(
      (one) => one instanceof IdleTimeout,
    );
    if (!isIdle || attemptsLeft === 1) throw error;
    return despiteSuspension(attempt, attemptsLeft - 1);
  };
  try {
    const result = attempt();
    return result instanceof Promise ? (result.catch(again) as T) : result;
  } catch (error) {
    return again(error);
  }
}

/** The real clock, saved because a run replaces `performance.now`. */
const realMs = performance.now.bind(performance);

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

export function guardOf({ nodes, wholeNodes }: Scenario): NonNullable<RunOptions["guard"]> {
  const usual = guardFor(nodes.length);
  if (wholeNodes !== true) return usual;
  const [brief, long] = [
    guardFor(nodes.length, programLimitMs),
    guardFor(nodes.length, wholeLimitMs),
  ];
  return (work, running, isBrief) => (isBrief === true ? brief : long)(work, running);
}

export function guardFor(nodes: number, limitMs = usualLimitMs): NonNullable<RunOptions["guard"]> {
  const timeout = limitMs + nodes * moreMsPerNode;
  return <T>(work: (isDue: () => boolean) => T, running: () => string | null): T => {
    runner ??= { script: new Script("work()"), context: createContext({}) };
    const { script, context } = runner;
    const dueMs = realMs() + limitMs * batchShare;
    context.work = () => work(() => realMs() >= dueMs);
    const beforeMs = cpuMs();
    try {
      // The timeout ends whatever the script calls, in any context.
      return script.runInContext(context, { timeout, displayErrors: false }) as T;
    } catch (error) {
      if ((error as { code?: unknown } | null)?.code !== "ERR_SCRIPT_EXECUTION_TIMEOUT")
        throw error;
      const seconds = Math.round(timeout / 1000);
      const name = running() ?? "the module";
      const wait = waits[name.replace(/\W.*/, "")] ?? "yield* client.sleep(ms)";
      const advice = name.startsWith("finally")
        ? "make fewer calls, or give the checker a lower budget"
        : `a loop that waits must call ${wait}`;
      const Timeout = cpuMs() - beforeMs < timeout / 8 ? IdleTimeout : ScenarioError;
      throw new Timeout(name, `has blocked the run for ${seconds} s of real time; ${advice}`);
    } finally {
      delete context.work;
    }
  };
}
