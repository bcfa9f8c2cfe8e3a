/** Collects and classifies the errors of the failed transactions and queries of a simulated run, for its result. */
import type { TaskFailure } from "../host/task.ts";
import type { ErrorReport } from "./result.ts";

/** The most different messages kept. */
const maxErrors = 20;

export class SqlErrors {
  readonly #byMessage = new Map<string, { count: number } & Omit<ErrorReport, "count">>();

  add({ code, error }: TaskFailure, nodeName: string, atUs: number): void {
    const known = this.#byMessage.get(error);
    if (known !== undefined) known.count++;
    else if (this.#byMessage.size < maxErrors) {
      this.#byMessage.set(error, { error, code, count: 1, atMs: atUs / 1000, nodeName });
    }
  }

  /** In the order in which they first occurred. */
  get reports(): ErrorReport[] {
    return Array.from(this.#byMessage.values(), (report) => ({ ...report }));
  }
}

/** Whether the statement itself is wrong (syntax, names, parameters), and not merely refused by the data. */
export function isMistake(code: string): boolean {
  return /^(SQLITE_(ERROR|MISUSE|RANGE|AUTH)|NOT_READONLY)$/.test(code);
}

/** Whether the error depends on the data, although SQLite gives it the code of a syntax error. */
export function isOfData(message: string): boolean {
  return /^(malformed JSON|integer overflow)/.test(message);
}
