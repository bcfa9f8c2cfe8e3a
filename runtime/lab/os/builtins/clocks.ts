/** Replaces `Date` and `performance` for simulated programs. They show the virtual time of the machine that the caller runs on. */
import type { EventLoopUtilization } from "node:perf_hooks";
import { costs } from "../kernel/costs.ts";
import { running } from "../kernel/thread.ts";

export function wallMs(): number {
  const thread = running();
  thread.work(costs.clockUs);
  return Math.floor(thread.machine.clock.read(thread.nowUs));
}

/** The monotonic clock that all processes of the machine share. */
export function machineMs(): number {
  const thread = running();
  thread.work(costs.clockUs);
  return thread.machine.clock.monotonicMs(thread.nowUs);
}

export const SimulatedDate: DateConstructor = new Proxy(Date, {
  get: (target, key) => (key === "now" ? wallMs : Reflect.get(target, key)),
  construct: (target, args, newTarget) =>
    Reflect.construct(target, args.length === 0 ? [wallMs()] : args, newTarget),
  apply: () => new Date(wallMs()).toString(),
});

function idleMs(): number {
  const { nowUs, startedUs, workedUs } = running();
  return (nowUs - startedUs - workedUs) / 1000;
}

function eventLoopUtilization(
  later?: EventLoopUtilization,
  earlier?: EventLoopUtilization,
): EventLoopUtilization {
  const now = { idle: idleMs(), active: running().workedUs / 1000 };
  const [to = now, from] = earlier === undefined ? [now, later] : [later, earlier];
  const [idle, active] = [to.idle - (from?.idle ?? 0), to.active - (from?.active ?? 0)];
  return { idle, active, utilization: active / (idle + active) };
}

export const performance = {
  now(): number {
    const { machine, process } = running();
    return machineMs() - machine.clock.monotonicMs(process.main.startedUs);
  },
  eventLoopUtilization,
  get nodeTiming(): { readonly idleTime: number } {
    return { idleTime: idleMs() };
  },
};

export const perfHooks = {
  performance,
  /** A histogram without samples. */
  monitorEventLoopDelay: (): object => ({
    enable() {},
    disable() {},
    reset() {},
    percentile: () => 0,
    count: 0,
    max: 0,
    mean: 0,
  }),
};
