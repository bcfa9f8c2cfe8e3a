/** A trace that is open in the visualizer: its events in columnar form, its index, and the readers that look things up in them. */
import { type Failure, failureOf } from "../model/failure.ts";
import { RowReader } from "../model/row-reader.ts";
import { MembershipMatrix } from "../model/members.ts";
import { outcomeOf, type RunEnd } from "../model/outcome.ts";
import { Silences } from "../model/silences.ts";
import { StepAxis } from "../model/steps/axis.ts";
import { shortNames } from "../model/words/short-names.ts";
import { bySide } from "../model/story.ts";
import { endTime, type Trace } from "../model/trace.ts";
import type { TraceIndex } from "../model/trace-index.ts";
import type { Source } from "./source.ts";
import type { Axis } from "./state.ts";

export class Loaded {
  readonly trace: Trace;
  readonly index: TraceIndex;
  readonly source: Source;
  readonly name: string;
  readonly rows: RowReader;
  readonly members: MembershipMatrix;
  readonly silences: Silences;
  readonly end: number;
  readonly failure: Failure | null;
  readonly outcome: RunEnd | null;
  /** The node of each lane (row of the space-time view): the known nodes, grouped by the sides of the trace's partitions. */
  readonly lanes: readonly number[];
  /** The nodes whose data is in the trace, sorted by number; in a live trace, by name. */
  readonly told: readonly number[];
  /** Display names, by node number. */
  readonly names: readonly string[];
  /** Node number → lane, −1 for none. */
  readonly laneOf: Int32Array;
  /** The hash that the simulator reported, for a run made in this page. */
  readonly traceHash: string | null;
  readonly #stepAxes = new Map<Axis, StepAxis>();

  constructor(
    trace: Trace,
    index: TraceIndex,
    source: Source,
    name: string,
    traceHash: string | null = null,
  ) {
    this.trace = trace;
    this.index = index;
    this.source = source;
    this.name = name;
    this.traceHash = traceHash;
    this.rows = new RowReader(trace);
    this.members = new MembershipMatrix(trace, index.memberEvents, index.known);
    this.silences = new Silences(trace, index.silenceEvents);
    this.end = Math.max(1, endTime(trace));
    this.failure = failureOf(trace, index);
    this.outcome = outcomeOf(trace, index);
    const nodes = trace.nodes.filter(({ known }) => known);
    // In a live trace, node numbers reflect only the order of first appearance.
    if (trace.header.source === "live")
      nodes.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
    const numbers = nodes.map(({ n }) => n);
    this.lanes = bySide(numbers, index.timeline);
    const short = shortNames(nodes.map(({ name }) => name));
    const names = trace.nodes.map(({ name }) => name);
    for (const [i, n] of numbers.entries()) names[n] = short[i] ?? "";
    this.names = names;
    this.told = numbers.filter((n) => index.told[n] === 1);
    this.laneOf = new Int32Array(trace.nodes.length).fill(-1);
    for (const [lane, n] of this.lanes.entries()) this.laneOf[n] = lane;
  }

  /** Built on first use, since most traces are only seen by time. */
  stepAxis(axis: Axis): StepAxis {
    const built =
      this.#stepAxes.get(axis) ??
      new StepAxis(this.trace, this.index, this.failure, axis === "steps");
    this.#stepAxes.set(axis, built);
    return built;
  }
}
