/** What a client makes of what it is told, as strictly as the strictest of them. */
import type { LiveEvent, LiveSink } from "../../../runtime/engine/service/live.ts";
import type { LiveRow } from "../../../runtime/client/wire/live-row.ts";
import type { ServiceError } from "../../../runtime/engine/service/node-service.ts";

export class Subscriber implements LiveSink {
  readonly ordered: boolean;
  rows: LiveRow[] = [];
  /** The last change that it has; null: not all rows yet. */
  change: number | null = null;
  columns: readonly string[] | null = null;
  ended: ServiceError | null = null;
  /** It takes its time; returns what is to be awaited. */
  pace: () => Promise<void> | void = () => {};
  problem: string | null = null;

  constructor(ordered: boolean) {
    this.ordered = ordered;
  }

  take(event: LiveEvent): void | Promise<void> {
    const { problem } = this;
    if (problem === null) this.problem = this.#take(event);
    return this.pace();
  }

  end(why: ServiceError): void {
    this.ended = why;
  }

  /** @returns what is wrong with it. */
  #take(event: LiveEvent): string | null {
    switch (event.type) {
      case "columns":
        if (this.columns !== null) return "columns are told twice";
        this.columns = event.columns;
        return null;
      case "rows":
        if (this.columns === null || this.change !== null) return "rows at the wrong time";
        this.rows.push(...event.rows);
        return null;
      case "ready":
        this.change = event.change;
        return null;
      case "applied":
        return null;
      case "changes":
        for (const { type, row, cells, change, place } of event.changes) {
          const expected = (this.change ?? change - 1) + 1;
          if (change !== expected) return `change ${change} where ${expected} was to come`;
          this.change = change;
          const at = this.rows.findIndex((one) => one.row === row);
          if (at < 0 !== (type === "insert")) return `${type} of row ${row}`;
          if (this.ordered === (place === null)) return `place ${place}`;
          if (type === "delete" && this.rows[at]?.cells !== cells) return `delete tells ${cells}`;
          if (type === "delete" && this.ordered && place !== at) return `${place} is no place`;
          if (at >= 0) this.rows.splice(at, 1);
          if (type !== "delete") this.rows.splice(place ?? this.rows.length, 0, { row, cells });
        }
        return null;
    }
  }
}
