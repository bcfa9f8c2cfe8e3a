/** The interface between the visualizer and its views: what a view is given to draw, and what it may ask for. */
import type { Loaded } from "../app/loaded.ts";
import type { AppState, Selection } from "../app/state.ts";
import type { Figure, FigureWidth } from "../draw/figure.ts";
import type { Palette } from "../draw/palette.ts";

export interface Scene {
  readonly loaded: Loaded;
  readonly state: AppState;
  readonly palette: Palette;
  readonly reducedMotion: boolean;
  /** Set when the view is drawn for an exported figure, which has its legend below it. */
  readonly inPrint?: true;
}

export interface Actions {
  set(change: Partial<AppState>): void;
  /** Moves the cursor; pass `event` to select one other than the last event at `t`. */
  moveTo(t: number, event?: number): void;
  /** Selects, and moves the cursor to an event that is selected. */
  select(selection: Selection | null): void;
  zoom(from: number, to: number): void;
  /** Scrolls by `lanes`, relative to the current state rather than the last drawing. `most` is the furthest position. */
  scroll(lanes: number, most: number): void;
}

export interface View {
  readonly root: HTMLElement;
  update(scene: Scene): void;
  /** Scrolls the lanes, in a view that may have more of them than fit. */
  scrollLanes?(by: number): void;
  /** The view for print; null if the view is not a picture. */
  figure(width: FigureWidth): Figure | null;
  /** Called when the view is taken off the page. */
  close(): void;
}
