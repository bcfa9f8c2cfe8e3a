/** Maps steps and lanes (one for each node) to positions on the canvas of the view by steps. */
import type { Size } from "../../../draw/ctx.ts";
import type { Column, StepAxis } from "../../../model/steps/axis.ts";
import type { Scene } from "../../view.ts";
import { Geometry } from "../geometry.ts";

/** Lanes are taller than on the axis of time, since the messages between them show their contents. */
const maxLaneHeight = 210;

export class StepGeometry extends Geometry {
  readonly axis: StepAxis;
  /** The visible window, as positions on the axis of steps (`StepAxis`). */
  readonly start: number;
  readonly end: number;
  /** Pixels for each unit of the axis. Below 1, the cards are too wide for their columns. */
  readonly zoom: number;

  constructor(
    { loaded, state, inPrint }: Scene,
    size: Size,
    gutter: number,
    top: number,
    below: number,
  ) {
    super(loaded, state, size, gutter, below, inPrint ? 0 : 36, top, maxLaneHeight);
    this.axis = loaded.stepAxis(state.axis);
    this.start = this.axis.placeAt(state.from);
    this.end = Math.max(this.start + 1, this.axis.placeAt(state.to));
    this.zoom = (this.right - this.left) / (this.end - this.start);
  }

  xOf({ place }: Pick<Column, "place">): number {
    return this.left + (place - this.start) * this.zoom;
  }

  placeAt(x: number): number {
    return this.start + (x - this.left) / this.zoom;
  }

  override x(t: number): number {
    return this.xOf({ place: this.axis.placeAt(t) });
  }

  override t(x: number): number {
    return this.axis.timeAt(this.placeAt(x));
  }

  shows({ place }: Column): boolean {
    return place >= this.start && place <= this.end;
  }
}
