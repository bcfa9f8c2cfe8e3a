/** The rows of a live query, as a client keeps them from its stream. */
import type { Any } from "../../../../sim/protocol/api.ts";
import type { HttpAnswer, HttpClient } from "./http.ts";

export class LiveRows {
  /** Resolves when the stream has ended. */
  readonly ended: Promise<HttpAnswer>;
  /** Called with each row that leaves the result. */
  deleted: (cells: Any[]) => void = () => {};
  readonly #rows = new Map<number, Any[]>();
  #isCurrent = false;

  constructor(api: HttpClient, sql: string, signal: AbortSignal) {
    const line = (text: string): void => this.#take(JSON.parse(text));
    this.ended = api.post("/v1/subscriptions", sql, { line, signal }).finally(() => {
      this.#isCurrent = false;
    });
  }

  /** Null until the first rows are complete, and once the stream has ended. */
  get rows(): Any[][] | null {
    return this.#isCurrent ? [...this.#rows.values()] : null;
  }

  #take({ row, change, eoq }: Record<string, Any>): void {
    const [verb, id, cells] = change ?? ["insert", ...(row ?? [])];
    if (eoq !== undefined) this.#isCurrent = true;
    else if (verb === "delete") {
      this.deleted(this.#rows.get(id) ?? []);
      this.#rows.delete(id);
    } else if (id !== undefined) this.#rows.set(id, cells);
  }
}
