/**
 * Explains a cell's value in a trace: lists every write that ever competed for it, with its generation, timestamp and actor, and
 * the rule by which each of them won or lost (`core/SPEC.md`, CR).
 */
import type { MergePolicy } from "../../../core/crdt/schema.ts";
import { compareValues } from "../../../core/crdt/value-order.ts";
import { whatIsMissing, whyShown } from "./explain-words.ts";
import { formatValue, signed } from "../format.ts";
import { type HeldIndex, heldSince, holds } from "../held.ts";
import { isMeantFor } from "../regions.ts";
import {
  type CellState,
  inSameGeneration,
  type Lengths,
  living,
  type RowReader,
  type RowState,
  sees,
  type Vision,
} from "../row-reader.ts";
import { actorName, type Trace } from "../trace.ts";
import type { TraceIndex } from "../trace-index.ts";

export type Verdict =
  | "wins"
  /** An addition to a counter, where all additions count. Or, under a custom policy, a sibling: a write that no other includes. */
  | "counts"
  /** Written in a generation that has ended. */
  | "older generation"
  /** In a living generation (and, under `max` or `min`, of the same value), but with a smaller timestamp or, on a tie, actor id. */
  | "older timestamp"
  /** In a living generation, but a value that loses under `max` or `min`. */
  | "lesser value"
  /** Its actor added again later; that total includes it. Or a sibling includes it. */
  | "included"
  /** A delete of a row that has another generation now. */
  | "undone"
  /** The node has not received the write yet. */
  | "not received";

export interface Candidate {
  readonly write: number;
  readonly version: number;
  readonly node: number;
  /** "n2:17": the actor's version. */
  readonly name: string;
  readonly causalLength: number;
  /** "n2:5": the insert that began the generation that it writes or ends. Null in the common slot of unnamed inserts (CR36). */
  readonly generation: string | null;
  readonly ms: number;
  readonly counter: number;
  readonly actor: string;
  /** The value as text; "deleted" for a delete, "+3" for an addition. */
  readonly value: string;
  readonly verdict: Verdict;
  readonly committedAt: number;
  /** When it reached the node asked about, microseconds; −1: not within the trace. */
  readonly heldFrom: number;
}

export interface Explanation {
  readonly title: string;
  /** What is shown, as text. */
  readonly value: string;
  readonly sentences: readonly string[];
  /** The winner first. */
  readonly candidates: readonly Candidate[];
}

export interface Question {
  readonly row: number;
  /** Index in the table's columns; −1 asks about the row itself. */
  readonly column: number;
  /** The node whose view it is; −1: that of the reference. */
  readonly node: number;
  readonly vision: Vision;
}

export function explain(reader: RowReader, index: TraceIndex, question: Question): Explanation {
  const { trace } = reader;
  const { row, column, vision } = question;
  const tableId = trace.rows.table[row] as number;
  const table = trace.rows.tables[tableId] ?? { name: "", columns: [] };
  const policy = column < 0 ? "lww" : reader.policy(tableId, column);
  const state = reader.state(row, vision);
  const cell = column < 0 ? undefined : state.cells[column];
  const lastEvent = Math.min(vision.event, trace.count - 1);
  const candidates = candidatesOf(reader, index, question, policy).sort(byStrength);
  const key = reader.key(row).map(formatValue).join(", ");
  return {
    title: `${table.name}[${key}]${column < 0 ? "" : `.${table.columns[column]}`}`,
    value: state.alive
      ? cell === undefined
        ? "row present"
        : cellText(trace, cell)
      : state.lengths.size === 0
        ? "no such row"
        : "deleted",
    sentences: [
      ...whyShown(reader, index, question, policy, candidates),
      ...whatIsMissing(trace, index, question, candidates, lastEvent),
    ],
    candidates,
  };
}

/** The value; unknown where a live trace began after it was written. */
export function cellText({ header }: Trace, { value, write, additions, text }: CellState): string {
  if (text !== undefined) return text;
  if (header.source === "live" && write < 0)
    return additions.length === 0 ? "not in this trace" : `${formatValue(value)} more than before`;
  return formatValue(value);
}

const strength: Readonly<Record<Verdict, number>> = {
  wins: 0,
  counts: 1,
  included: 2,
  "lesser value": 3,
  "older timestamp": 4,
  undone: 5,
  "older generation": 6,
  "not received": 7,
};

function byStrength(a: Candidate, b: Candidate): number {
  return (
    strength[a.verdict] - strength[b.verdict] ||
    (a.generation === null && b.generation === null ? b.causalLength - a.causalLength : 0) ||
    b.ms - a.ms ||
    b.counter - a.counter ||
    (a.actor < b.actor ? 1 : -1)
  );
}

function candidatesOf(
  reader: RowReader,
  { held, regions }: TraceIndex,
  { row, column, node, vision }: Question,
  policy: MergePolicy,
): Candidate[] {
  const { trace } = reader;
  const { writeStart, writeVersion, writeLength, cellStart } = trace.rows;
  const state = reader.state(row, vision);
  const cell = state.cells[column];
  const since = node < 0 ? null : heldSince(held, node, Math.min(vision.event, trace.count - 1));
  const candidates: Candidate[] = [];
  for (let w = writeStart[row] as number; w < (writeStart[row + 1] as number); w++) {
    const version = writeVersion[w] as number;
    const commit = trace.versions.commit[version] as number;
    if (node < 0 && !sees(vision, version)) continue;
    if (node >= 0 && commit > vision.event) continue;
    if (node >= 0 && !isMeantFor(trace, regions, version, node, vision.event)) continue;
    const length = writeLength[w] as number;
    const deletes = length % 2 === 0;
    const bare = cellStart[w] === cellStart[w + 1];
    if (column >= 0 && !deletes && !bare && !reader.writes(w, column)) continue;
    const heldFrom = since === null ? -1 : (since[version] as number);
    candidates.push({
      ...describe(trace, version),
      write: w,
      causalLength: length,
      generation: generationName(trace, row, w),
      value: valueText(reader, held, { row, column, write: w }),
      verdict: verdictOf(reader, w, policy, vision, state, {
        row,
        column,
        winner: cell?.write ?? -1,
        additions: cell?.additions ?? [],
        siblings: cell?.siblings,
      }),
      heldFrom: heldFrom < 0 ? -1 : (trace.t[heldFrom] as number),
    });
  }
  return candidates;
}

function describe(
  trace: Trace,
  version: number,
): Pick<Candidate, "version" | "node" | "name" | "ms" | "counter" | "actor" | "committedAt"> {
  const { versions, actors } = trace;
  const actor = actors[versions.actor[version] as number] ?? { id: "", node: -1 };
  const commit = versions.commit[version] as number;
  return {
    version,
    node: actor.node,
    name: `${actorName(trace, actor.id)}:${versions.number[version]}`,
    ms: versions.ms[version] as number,
    counter: versions.counter[version] as number,
    actor: actor.id,
    committedAt: commit < 0 ? 0 : (trace.t[commit] as number),
  };
}

/** Names a write's generation. An actor's tombstone exceeds all its own generations, so it gets the name of the last below it. */
function generationName(trace: Trace, row: number, write: number): string | null {
  const { writeStart, writeLength, writeSlot, inserters } = trace.rows;
  const [slot, length] = [writeSlot[write] as number, writeLength[write] as number];
  if (slot === 0) return null;
  let generation = length % 2 === 1 ? length : 0;
  for (let w = writeStart[row] as number; generation !== length && w < write; w++) {
    const other = writeLength[w] as number;
    if (writeSlot[w] === slot && other % 2 === 1 && other < length)
      generation = Math.max(generation, other);
  }
  return `${actorName(trace, inserters[slot] as string)}:${generation === 0 ? "?" : (generation + 1) / 2}`;
}

interface WrittenCell {
  readonly row: number;
  readonly column: number;
  readonly write: number;
}

function valueText(reader: RowReader, held: HeldIndex, cell: WrittenCell): string {
  const { column, write } = cell;
  if ((reader.trace.rows.writeLength[write] as number) % 2 === 0) return "deleted";
  if (column < 0 || !reader.writes(write, column)) {
    const written = reader.columnsOf(cell.row, write);
    return written.length === 0 || beginsGeneration(reader.trace, held, cell)
      ? "row inserted"
      : `${written.join(", ")} updated`;
  }
  const added = reader.addition(write, column);
  if (added === undefined)
    return reader.text(reader.value(write, column), reader.customPolicy(cell.row, column));
  return signed(formatValue(added));
}

/** Whether the write is an insert: its generation is named after its version, or (if unnamed) its actor held no other write of it. */
function beginsGeneration(trace: Trace, held: HeldIndex, { row, write }: WrittenCell): boolean {
  const { writeStart, writeVersion, writeLength, writeSlot, cellStart, tables, table } = trace.rows;
  if (writeSlot[write] !== 0) {
    const version = writeVersion[write] as number;
    const actor = trace.actors[trace.versions.actor[version] as number]?.id;
    const isOwn = actor === trace.rows.inserters[writeSlot[write] as number];
    return isOwn && writeLength[write] === 2 * (trace.versions.number[version] as number) - 1;
  }
  const columns = tables[table[row] as number]?.columns.length ?? 0;
  const written = (cellStart[write + 1] as number) - (cellStart[write] as number);
  // In a live trace the insert may predate the trace. An insert lists all columns.
  if (trace.header.source === "live" && written < columns) return false;
  const commit = trace.versions.commit[writeVersion[write] as number] as number;
  if (commit < 0) return true;
  const since = heldSince(held, trace.node[commit] as number, commit);
  for (let other = writeStart[row] as number; other < (writeStart[row + 1] as number); other++)
    if (
      other !== write &&
      inSameGeneration(trace, other, write) &&
      holds(since, writeVersion[other] as number, commit)
    )
      return false;
  return true;
}

/** The cell in question, and the write that decided it. */
interface Contest {
  readonly row: number;
  readonly column: number;
  readonly winner: number;
  readonly additions: readonly number[];
  readonly siblings: readonly number[] | undefined;
}

function verdictOf(
  reader: RowReader,
  w: number,
  policy: MergePolicy,
  vision: Vision,
  { lengths, alive }: RowState,
  { row, column, winner, additions, siblings }: Contest,
): Verdict {
  const { writeVersion, writeLength } = reader.trace.rows;
  if (!sees(vision, writeVersion[w] as number)) return "not received";
  // In a deleted row, the tombstones compete.
  const current = alive ? living(lengths) : lengths;
  if (!reader.isAt(w, current))
    return (writeLength[w] as number) % 2 === 0 ? "undone" : "older generation";
  if (siblings !== undefined) return siblings.includes(w) ? "counts" : "included";
  if (w === winner) return "wins";
  if (column < 0 || !alive)
    return isLatest(reader, row, w, vision, current) ? "wins" : "older timestamp";
  if (policy === "counter" && reader.otherBases(winner, column, current).includes(w))
    return "counts";
  if (reader.addition(w, column) !== undefined)
    return additions.includes(w) ? "counts" : "included";
  return (policy === "max" || policy === "min") && !sameValue(reader, column, w, winner)
    ? "lesser value"
    : "older timestamp";
}

function sameValue(reader: RowReader, column: number, a: number, b: number): boolean {
  const [x, y] = [reader.value(a, column), reader.value(b, column)];
  return x === null || y === null ? x === y : compareValues(x, y) === 0;
}

/** Whether `w` has the latest timestamp among the writes at these causal lengths that the vision (set of versions) has. */
function isLatest(
  reader: RowReader,
  row: number,
  w: number,
  vision: Vision,
  lengths: Lengths,
): boolean {
  const { writeStart, writeVersion } = reader.trace.rows;
  const { rank } = reader.trace.versions;
  const end = writeStart[row + 1] as number;
  for (let other = writeStart[row] as number; other < end; other++) {
    if (!reader.isAt(other, lengths) || !sees(vision, writeVersion[other] as number)) continue;
    if (
      (rank[writeVersion[other] as number] as number) > (rank[writeVersion[w] as number] as number)
    )
      return false;
  }
  return true;
}
