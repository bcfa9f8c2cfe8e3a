/** Sends the network thread's reports to the main thread. Batches trace events and rate-limits log lines. */
import type { LiveEvent } from "../../observe/live-trace.ts";
import type { NetLogLevel, NetReport } from "../net-messages.ts";
import type { Reply } from "../../../base/process/rpc.ts";

/** Rate limit per log message, so that unknown peers cannot fill the disk. */
const rareEveryMs = 10_000;
const rarePerWindow = 5;

export class Reports {
  readonly #report: (report: NetReport | Reply<never>) => void;
  #trace: LiveEvent[] = [];
  #scheduled = false;
  readonly #rare = new Map<string, { sinceMs: number; count: number }>();

  constructor(report: (report: NetReport | Reply<never>) => void) {
    this.#report = report;
  }

  send(report: NetReport | Reply<never>): void {
    this.#flush();
    this.#report(report);
  }

  trace(event: LiveEvent): void {
    this.#trace.push(event);
    this.#schedule();
  }

  log(level: NetLogLevel, message: string, fields: object = {}): void {
    this.send({ type: "log", level, message, fields });
  }

  /** Like `log`, but rate-limited per message. The last line of a window says that more are suppressed. */
  rareLog(level: NetLogLevel, message: string, fields: object): void {
    const nowMs = performance.now();
    let window = this.#rare.get(message);
    if (window === undefined || nowMs - window.sinceMs > rareEveryMs) {
      window = { sinceMs: nowMs, count: 0 };
      this.#rare.set(message, window);
    }
    window.count++;
    if (window.count > rarePerWindow) return;
    const last =
      window.count === rarePerWindow
        ? { more: "further lines like this are suppressed for up to 10 s" }
        : {};
    this.log(level, message, { ...fields, ...last });
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    queueMicrotask(() => this.#flush());
  }

  #flush(): void {
    this.#scheduled = false;
    if (this.#trace.length > 0) {
      const events = this.#trace;
      this.#trace = [];
      this.#report({ type: "trace", events });
    }
  }
}
