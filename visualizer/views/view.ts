/** What a view is given and what it may ask for. */
import type { Loaded } from "../app/loaded.ts";
import type { AppState, Selection } from "../app/state.ts";
import type { Figure, FigureWidth } from "../draw/figure.ts";
import type { Palette } from "../draw/palette.ts";

export interface Scene {
  readonly loaded: Loaded;
  readonly state: AppState;
  readonly palette: Palette;
  readonly reducedMotion: boolean;
  /** Drawn as a figure, which has its legend below. */
  readonly inPrint?: true;
}

export interface Actions {
  set(change: Partial<AppState>): void;
  /** Moves the cursor; pass `event` to select one other than the last event at `t`. */
  moveTo(t: number, event?: number): void;
  /** Selects, and moves the cursor to an event that is selected. */
  select(selection: Selection | null): void;
  zoom(from: number, to: number): void;
  /** Scrolls by `lanes` from where the state is, not from what was drawn last; `most` is the end. */
  scroll(lanes: number, most: number): void;
}

export interface View {
  readonly root: HTMLElement;
  update(scene: Scene): void;
  /** Where there are more lanes than room. */
  scrollLanes?(by: number): void;
  /** The view for print; null if the view is not a picture. */
  figure(width: FigureWidth): Figure | null;
  /** The view is taken off the page. */
  close(): void;
}
