/**
 * Detects a hung node: pings the network thread, and asks whether a hung writer could not be replaced (`store-health.ts`).
 * A stuck part is logged. If so configured, the process then exits so that its service manager restarts it.
 */
import type { Logger } from "../engine/observe/logger.ts";

export interface WatchdogOptions {
  readonly stuckMs: number;
  readonly restart: boolean;
  readonly log: Logger;
  pulse(): Promise<{ readonly storeBusyMs: number }>;
  /** Called after each healthy check. */
  alive(): void;
  /** Called when a part is stuck and the process must restart. */
  giveUp(what: string): void;
  /** The longest interval between checks, in ms; null for the default. */
  readonly everyMs: number | null;
}

export class Watchdog {
  readonly #options: WatchdogOptions;
  readonly #timer: NodeJS.Timeout;
  #askedMs: number | null = null;
  /** Parts that were reported as stuck and have not recovered. */
  readonly #reported = new Set<string>();

  constructor(options: WatchdogOptions) {
    this.#options = options;
    const everyMs = Math.min(options.stuckMs / 4, options.everyMs ?? Infinity, 5000);
    this.#timer = setInterval(() => this.#poll(), everyMs);
    this.#timer.unref();
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #poll(): void {
    const nowMs = performance.now();
    if (this.#askedMs !== null) {
      this.#checkStuck("the network thread", nowMs - this.#askedMs);
      return;
    }
    this.#askedMs = nowMs;
    void this.#options.pulse().then(
      ({ storeBusyMs }) => {
        this.#askedMs = null;
        this.#checkStuck("the network thread", 0);
        this.#checkStuck("the writer process", storeBusyMs);
        if (this.#reported.size === 0 || !this.#options.restart) this.#options.alive();
      },
      () => {
        this.#askedMs = null;
      },
    );
  }

  #checkStuck(what: string, stillMs: number): void {
    const { stuckMs, restart, log } = this.#options;
    if (stillMs < stuckMs) {
      if (this.#reported.delete(what)) log.info({}, `${what} is responding again`);
      return;
    }
    if (this.#reported.has(what)) return;
    this.#reported.add(what);
    log.error({ seconds: Math.round(stillMs / 1000) }, `${what} is not responding`);
    if (restart) this.#options.giveUp(what);
  }
}
