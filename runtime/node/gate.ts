/**
 * Lets clients' writes through while the node is ready (RD04), and their reads while it has a complete copy of the
 * cluster's data (RD15). Others are held briefly, in case that changes, and then refused.
 */
import {
  holdReadsMs,
  holdWritesMs,
  type LifeCycleState,
  starting,
} from "../../core/life-cycle/life-cycle.ts";
import { transientStates } from "../../core/life-cycle/readiness.ts";
import { notBegunHint } from "../engine/service/hints.ts";
import { ServiceError, type Withdrawal } from "../engine/service/node-service.ts";

export class Gate {
  #reported = starting;
  #closings = 0;
  /** Wakes each held request. The service limits how many requests there are. */
  readonly #held = { writes: new Set<() => void>(), reads: new Set<() => void>() };
  readonly #listeners = new Set<() => void>();

  get state(): LifeCycleState {
    if (this.#closings === 0) return this.#reported;
    return { ...this.#reported, phase: "leaving", why: transientStates.stopping };
  }

  /** Whether writes pass. */
  get isOpen(): boolean {
    return this.state.phase === "ready";
  }

  /** Why reads do not pass; null if they do. */
  get unreadable(): string | null {
    return this.#reported.unreadable;
  }

  /** Call with each state that the life cycle reports. */
  follow(state: LifeCycleState): void {
    const wasReadable = this.unreadable === null;
    this.#reported = state;
    const isReadable = this.unreadable === null;
    if (isReadable !== wasReadable) for (const changed of this.#listeners) changed();
    if (isReadable) for (const wake of this.#held.reads) wake();
    if (this.isOpen) for (const wake of this.#held.writes) wake();
  }

  /** @param changed is called when reads begin or cease to pass, before any held read goes on */
  onReadable(changed: () => void): () => void {
    this.#listeners.add(changed);
    return () => void this.#listeners.delete(changed);
  }

  /** Refuses writes from now on, before the node hands its last writes to its peers. @returns the function that undoes this */
  close(): () => void {
    this.#closings++;
    for (const wake of [...this.#held.writes, ...this.#held.reads]) wake();
    return () => {
      this.#closings--;
    };
  }

  /** Resolves when the node is ready. @throws ServiceError if it does not become so in time */
  async pass(timeoutMs: number | null = null, withdrawal?: Withdrawal): Promise<void> {
    if (!this.isOpen && this.#closings === 0 && withdrawal?.why == null)
      await hold(this.#held.writes, Math.min(timeoutMs ?? Infinity, holdWritesMs), withdrawal);
    if (withdrawal?.why != null) throw withdrawal.why;
    const { why } = this.state;
    if (why !== null) throw refusal(why);
  }

  /** Resolves when the node may be read. @throws ServiceError if that is not in time */
  async passRead(timeoutMs: number | null = null): Promise<void> {
    if (this.unreadable !== null && this.#closings === 0)
      await hold(this.#held.reads, Math.min(timeoutMs ?? Infinity, holdReadsMs));
    if (this.unreadable !== null) throw refusal(this.unreadable);
  }
}

export function refusal(why: string): ServiceError {
  return new ServiceError("shutting_down", why, { hint: notBegunHint });
}

async function hold(held: Set<() => void>, forMs: number, withdrawal?: Withdrawal): Promise<void> {
  const { promise, resolve: wake } = Promise.withResolvers<void>();
  const timer = setTimeout(wake, forMs);
  if (withdrawal !== undefined) withdrawal.withdrawn = wake;
  held.add(wake);
  await promise;
  held.delete(wake);
  clearTimeout(timer);
}
