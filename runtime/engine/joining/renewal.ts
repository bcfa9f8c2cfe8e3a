/** Keeps a running node's certificate and authorities fresh. */
import type { NodeConfig } from "../config/node-config.ts";
import type { Logger } from "../observe/logger.ts";
import { JoinError } from "./messages.ts";
import { type Circumstances, dueMsOf, renew, retireAuthorities } from "./renew.ts";

export interface RenewalOptions {
  readonly config: () => NodeConfig;
  readonly circumstances: () => Circumstances;
  /** Puts the new file to use. @returns why that failed, or null */
  readonly apply: () => Promise<string | null>;
  readonly log: Logger;
}

const minPauseMs = 1000;
/** Also limits the time between checks of the clock, which may jump, as when a machine wakes. */
const maxPauseMs = 60_000;
const warnEveryMs = 600_000;

export class Renewal {
  readonly #options: RenewalOptions;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  #isRunning = false;
  #isWoken = false;
  /** When the pending renewal became due, in ms since 1970; null if none is. */
  #dueMs: number | null = null;
  /** By kind of failure, so that a refusal is logged even just after an outage. */
  readonly #warnedMs = new Map<string, number>();
  #renewals = 0;
  #failures = 0;

  constructor(options: RenewalOptions) {
    this.#options = options;
    void this.#run();
  }

  get counts(): Readonly<Record<string, number>> {
    return {
      certificate_renewal_overdue_seconds: this.#overdueMs / 1000,
      certificate_renewals_total: this.#renewals,
      certificate_renewal_failures_total: this.#failures,
    };
  }

  /** Looks at once whether something is due. */
  wake(): void {
    this.#isWoken = true;
    if (this.#isRunning || this.#isClosed) return;
    clearTimeout(this.#timer);
    void this.#run();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  get #overdueMs(): number {
    return this.#dueMs === null ? 0 : Math.max(0, Date.now() - this.#dueMs);
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    this.#isWoken = false;
    const pauseMs = await this.#renewIfDue().catch((error: Error) => {
      this.#failures++;
      const kind = error instanceof JoinError ? error.code : "local";
      if (performance.now() - (this.#warnedMs.get(kind) ?? -Infinity) > warnEveryMs) {
        this.#warnedMs.set(kind, performance.now());
        this.#options.log.warn(
          { why: error.message },
          "could not renew the node's certificate; trying again",
        );
      }
      // Random, so that the fleet does not arrive all at once when an issuer returns.
      return Math.min(maxPauseMs, this.#overdueMs / 10) * Math.random();
    });
    this.#isRunning = false;
    if (this.#isClosed) return;
    this.#timer = setTimeout(
      () => void this.#run(),
      this.#isWoken ? 0 : Math.min(maxPauseMs, Math.max(minPauseMs, pauseMs)),
    ).unref();
  }

  /** @returns how long nothing is to be done */
  async #renewIfDue(): Promise<number> {
    const { apply, log } = this.#options;
    const config = this.#options.config();
    const circumstances = this.#options.circumstances();
    const nowMs = Date.now();
    if (retireAuthorities(config, circumstances.successions)) this.#dueMs ??= nowMs;
    const dueMs = dueMsOf(config, circumstances.successions, nowMs);
    if (this.#dueMs === null && nowMs < dueMs) return dueMs - nowMs;
    this.#dueMs ??= dueMs;
    if (nowMs >= dueMs) await renew(config, circumstances);
    if (this.#isClosed) return 0;
    const why = await apply();
    if (why !== null) throw new Error(why);
    this.#dueMs = null;
    this.#warnedMs.clear();
    this.#renewals++;
    log.info({}, "renewed the node's certificate");
    return 0;
  }
}
