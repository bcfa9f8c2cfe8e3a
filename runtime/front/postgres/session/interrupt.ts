/** Stops a session's running statement: for a cancel request, `statement_timeout` or a lost connection. */
import { PgError } from "../errors.ts";

export class Interrupt {
  #controller: AbortController | null = null;
  #timer: NodeJS.Timeout | undefined;

  /** From now until `clear`, an interrupt aborts this controller with a PgError. */
  arm(timeoutMs: number | null, controller = new AbortController()): AbortSignal {
    if (this.#controller === controller) return controller.signal;
    this.clear();
    this.#controller = controller;
    if (timeoutMs !== null)
      this.#timer = setTimeout(() => this.raise("statement timeout"), timeoutMs);
    return controller.signal;
  }

  /** The signal of the running statement, which is armed now if there is none. */
  signal(timeoutMs: number | null): AbortSignal {
    return this.#controller?.signal ?? this.arm(timeoutMs);
  }

  raise(cause: string): void {
    this.#controller?.abort(new PgError("57014", `canceling statement due to ${cause}`));
  }

  /** The interrupt, if there was one: it is the cause of the error with which the statement ended. */
  causeOf(error: unknown): unknown {
    return this.#controller?.signal.reason ?? error;
  }

  clear(): void {
    clearTimeout(this.#timer);
    this.#controller = null;
    this.#timer = undefined;
  }
}
