/** The types that describe a plot of measurements: its panels, axes and series. `draw.ts` renders them as SVG. */
import type { Shape } from "./palette.ts";

export interface Figure {
  readonly title: string;
  readonly subtitle: string;
  /** The number of panels in each row of the grid. */
  readonly columns: number;
  readonly panels: readonly Panel[];
}

export interface Panel {
  readonly title: string;
  readonly x: Axis;
  readonly y: Axis;
  readonly series: readonly Series[];
  /** Straight lines across, such as a goal. */
  readonly limits?: readonly Limit[];
  /** Spans along x, such as those of faults. */
  readonly shaded?: readonly (readonly [from: number, to: number])[];
}

export interface Axis {
  readonly label: string;
  /** `band`: one place for each of `categories`. */
  readonly scale: "linear" | "log" | "band";
  readonly categories?: readonly string[];
  /** Tick positions; chosen automatically by default. */
  readonly ticks?: readonly number[];
  /** The least and the greatest value; from the data when left out. */
  readonly domain?: readonly [number, number];
  readonly format?: (value: number) => string;
}

export interface Series {
  /** As in the legend; series of one name share their look in all panels. */
  readonly name: string;
  readonly colour: string;
  /** `line`: marks joined by a line; `dots`: marks alone; `bars`; `curve`: a line alone, such as a distribution. */
  readonly kind: "line" | "dots" | "bars" | "curve";
  readonly shape?: Shape;
  readonly dashed?: boolean;
  /** Pixels to the right, so that the intervals of several series do not hide each other. */
  readonly nudge?: number;
  readonly points: readonly Point[];
}

export interface Point {
  readonly x: number | string;
  readonly y: number;
  /** `low` and `high` are the ends of the confidence interval. */
  readonly low?: number;
  readonly high?: number;
  /** Drawn hollow, to set it apart from the others of its series. */
  readonly hollow?: boolean;
  /** Single runs far from the others. */
  readonly outliers?: readonly number[];
}

export interface Limit {
  readonly axis: "x" | "y";
  readonly at: number;
  readonly label: string;
  /** The end of the line where the label is placed; choose one without marks. Right by default. */
  readonly labelAt?: "left" | "right";
}
