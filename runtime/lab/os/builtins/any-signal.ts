/**
 * `AbortSignal.any` for simulated programs. Node.js keeps such a signal for as long as it has listeners. The listeners of a killed
 * process would keep the whole simulation in memory, so they are removed when their thread ends.
 */
import { getEventListeners } from "node:events";
import { running, type Thread } from "../kernel/thread.ts";

/** While a function runs as a program, the global names the simulated class. */
const RealAbortSignal = AbortSignal;
const made = new WeakMap<Thread, AbortSignal[]>();

export function anySignal(signals: AbortSignal[]): AbortSignal {
  const thread = running();
  if (!made.has(thread)) {
    made.set(thread, []);
    thread.hold(() => made.get(thread)?.splice(0).forEach(removeListeners));
  }
  const signal = RealAbortSignal.any(signals);
  made.get(thread)?.push(signal);
  return signal;
}

function removeListeners(signal: AbortSignal): void {
  for (const listener of getEventListeners(signal, "abort"))
    signal.removeEventListener("abort", listener as () => void);
}
