/** Builds the pages that a live query's client reads until it has caught up: the initial rows, then past changes. */
import type { LiveEvent } from "../../../service/live.ts";
import type { LiveRow } from "../../../../client/wire/live-row.ts";
import { ServiceError } from "../../../service/node-service.ts";
import type { LiveLog } from "../../live-log.ts";
import type { Snapshot } from "../results/snapshots.ts";
import type { Subscription } from "../subscription.ts";
import { hints } from "../../../service/hints.ts";

/** The maximum number of rows or changes in a page. */
const pageRows = 1000;

export type Position =
  /** The listener's next page starts at this row of the snapshot. */
  | { readonly snapshot: Snapshot; readonly at: number }
  /** The listener has everything up to this change. */
  | { readonly after: number };

export interface Page {
  readonly events: readonly LiveEvent[];
  /** The length of its rows, in characters. */
  readonly length: number;
  readonly next: Position;
}

/**
 * @param length the page also ends with the row that takes it past this many characters.
 * @returns an error if the changes that it needs have been purged.
 */
export function pageAt(
  log: LiveLog,
  live: Subscription,
  position: Position,
  length: number,
): Page | ServiceError {
  if ("snapshot" in position) return rowsAt(position.snapshot, position.at, length);
  const { after } = position;
  if (after === live.lastChange) return { events: [], length: 0, next: position };
  const first = log.firstChange(live.n) ?? live.lastChange + 1;
  if (first > after + 1) {
    const why = `subscription ${live.id} already deleted older changes, min change id: ${first}`;
    return new ServiceError("not_found", why, { hint: hints.startOver });
  }
  const changes = log.changes(live.n, after, pageRows, length);
  return {
    events: [{ type: "changes", changes }],
    length: changes.reduce((sum, { cells }) => sum + cells.length, 0),
    next: { after: changes.at(-1)?.change ?? after },
  };
}

/** The last page ends with `ready` and the change that the rows reflect. */
function rowsAt(snapshot: Snapshot, from: number, maxLength: number): Page {
  const { rows, change, live } = snapshot;
  const { columns, tookMs } = live.query;
  const events: LiveEvent[] = from === 0 ? [{ type: "columns", columns }] : [];
  const end = Math.min(rows.length, from + pageRows);
  let at = from;
  let length = 0;
  for (; at < end && length < maxLength; at++) length += (rows[at] as LiveRow).cells.length;
  if (at > from) events.push({ type: "rows", rows: rows.slice(from, at) });
  if (at < rows.length) return { events, length, next: { snapshot, at } };
  events.push({ type: "ready", seconds: tookMs / 1000, change });
  return { events, length, next: { after: change } };
}
