/**
 * The axis of the view by steps, with one column for each step (`split.ts`). A place on it is measured in pixels, at the zoom
 * where all cards (the steps' captions) just fit. Places and times map onto each other, so the cursor, the window and links remain
 * times.
 */
import { countUpTo } from "../count-up-to.ts";
import type { Failure } from "../failure.ts";
import { endTime, type Trace } from "../trace.ts";
import type { TraceIndex } from "../trace-index.ts";
import { type CardLine, cardsOf } from "./cards.ts";
import { type Flight, flightsOf } from "./flights.ts";
import { relevanceOf } from "./relevance.ts";
import { type Step, type Steps, splitSteps } from "./split.ts";

export interface Column extends Step {
  /** Counted from 1. */
  readonly number: number;
  readonly place: number;
  readonly card: readonly CardLine[];
  readonly isCause: boolean;
  /** Whether one of the conflicting calls begins or ends here. */
  readonly isConflict: boolean;
  /** Whether the step is collapsed as idle. Neighbouring folded steps share one narrow column. */
  readonly isFolded: boolean;
}

/** A run of up to this many steps fits on a screen without folding. */
const maxUnfolded = 30;
const columnPx = 20;
const foldPx = 8;
/** A message slants at least this far, which leaves room for its label. */
const flightPx = 44;
const letterPx = 6;

export class StepAxis {
  readonly columns: readonly Column[];
  readonly flights: readonly Flight[];
  readonly length: number;
  readonly #stepOf: Int32Array;
  /** Both strictly ascending: the left edge, each column, and the right edge. */
  readonly #times: Float64Array;
  readonly #places: Float64Array;

  constructor(trace: Trace, index: TraceIndex, failure: Failure | null, folds: boolean) {
    const split = splitSteps(trace, index);
    const { steps, stepOf } = split;
    const relevance = relevanceOf(trace, index.module, failure, split);
    const conflicts = new Set(
      [...(failure?.calls ?? [])].flatMap((call) => [
        call,
        index.module.otherEnd.get(call) ?? call,
      ]),
    );
    const cards = cardsOf(trace, steps, conflicts);
    const folded = relevance.map(({ isIdle }) => isIdle && folds && steps.length > maxUnfolded);
    const places = placesOf(trace, split, cards, folded);
    this.length = places.at(-1) as number;
    this.columns = steps.map((step, s) => ({
      ...step,
      number: s + 1,
      place: places[s] as number,
      card: cards[s] as CardLine[],
      isCause: relevance[s]?.isCause === true,
      isConflict: step.events.some((i) => conflicts.has(i)),
      isFolded: folded[s] === true,
    }));
    this.flights = flightsOf(trace);
    this.#stepOf = stepOf;
    // Steps of the same microsecond divide it among them.
    const times = [...Map.groupBy(steps, ({ t }) => t)].flatMap(([t, same]) =>
      same.map((_, i) => t + i / same.length),
    );
    const airUs = Math.max(1, endTime(trace) * 0.01);
    this.#times = Float64Array.from([-airUs, ...times, endTime(trace) + airUs]);
    this.#places = Float64Array.from([0, ...places]);
  }

  columnOf(event: number): Column | undefined {
    return this.columns[this.#stepOf[event] ?? -1];
  }

  placeAt(t: number): number {
    return interpolate(this.#times, this.#places, t);
  }

  timeAt(place: number): number {
    return interpolate(this.#places, this.#times, place);
  }

  /** The window of time between two places, moved and cut to lie within the axis. */
  window(from: number, to: number): readonly [number, number] {
    const length = Math.min(this.length, Math.max(2 * columnPx, to - from));
    const start = Math.max(0, Math.min(this.length - length, from));
    return [this.timeAt(start), this.timeAt(start + length)];
  }
}

/** The place of each step, and then that of the right edge. Cards may overhang their columns, except on the same lane. */
function placesOf(
  trace: Trace,
  { steps, stepOf }: Steps,
  cards: readonly CardLine[][],
  folded: readonly boolean[],
): number[] {
  const places: number[] = [];
  const freeFrom = new Map<number, number>();
  let last = 0;
  let edge = 0;
  const append = (s: number, least: number): void => {
    const skipped = s - places.length;
    const place = Math.max(least, last + columnPx + (skipped > 0 ? foldPx : 0));
    for (let i = 0; i < skipped; i++)
      places.push((last + place) / 2 + foldPx * ((i + 0.5) / skipped - 0.5));
    places.push(place);
    last = place;
  };
  for (const [s, { n, type, events }] of steps.entries()) {
    if (folded[s]) continue;
    const half =
      4 + (letterPx * Math.max(0, ...(cards[s] ?? []).map(({ text }) => text.length))) / 2;
    const sent =
      type === "message" ? places[stepOf[trace.ref[events[0]] as number] ?? -1] : undefined;
    // A step on no node is a line across all lanes.
    append(
      s,
      Math.max((n < 0 ? edge : (freeFrom.get(n) ?? 4)) + half, (sent ?? -flightPx) + flightPx),
    );
    freeFrom.set(n, last + half + 2);
    edge = Math.max(edge, last + half + 2);
  }
  append(steps.length, edge);
  return places;
}

function interpolate(xs: Float64Array, ys: Float64Array, x: number): number {
  const i = Math.min(xs.length - 1, Math.max(1, countUpTo(xs, x)));
  const [x0, x1, y0, y1] = [xs[i - 1], xs[i], ys[i - 1], ys[i]] as [number, number, number, number];
  return y0 + (y1 - y0) * Math.min(1, Math.max(0, (x - x0) / (x1 - x0)));
}
