/** The interface through which the visualizer's components read its state and ask it to act. */
import type { MarkKind } from "../model/marks.ts";
import type { Actions } from "../views/view.ts";
import type { ExportKind } from "./export.ts";
import type { LiveControl } from "./live-control.ts";
import type { Loaded } from "./loaded.ts";
import type { Source } from "./source.ts";
import type { AppState, Selection, Side, Theme } from "./state.ts";

/** The open traces and all of the user's choices. */
export interface KeptPage {
  readonly loaded: Loaded;
  readonly other: Loaded | null;
  readonly state: AppState;
}

export interface AppApi extends Actions {
  readonly state: AppState;
  readonly loaded: Loaded | null;
  /** The second trace of a comparison. */
  readonly other: Loaded | null;
  /** The end of the longer of the two traces, in microseconds. */
  readonly end: number;
  readonly live: LiveControl;
  readonly theme: Theme;
  /** The actions for one side's views. Event numbers refer to that side's trace. */
  actionsOf(side: Side): Actions;
  /** Selects in the trace that the inspector shows. */
  selectHere(selection: Selection | null): void;
  open(source: Source, side?: Side, token?: string): void;
  /** Pauses or resumes a live trace. */
  toggleLive(): void;
  openFile(file: File, side?: Side): void;
  closeOther(): void;
  /** Saves what is open and how it is shown, to restore it later; null if nothing is open. */
  keep(): KeptPage | null;
  putBack(kept: KeptPage): void;
  /** Moves the cursor to the next event (1) or the previous one (−1). */
  step(by: 1 | -1): void;
  /** Moves the cursor to the next or the previous delivery of a message. */
  stepDelivery(by: 1 | -1): void;
  jump(kinds: readonly MarkKind[], direction?: 1 | -1): void;
  scrollLanes(by: number): void;
  togglePlay(): void;
  toggleLoop(): void;
  fit(): void;
  nextTheme(): void;
  copyLink(): Promise<void>;
  export(kind: ExportKind): Promise<void>;
  showOpen(): void;
  showRun(): void;
  showFork(): void;
  showHelp(): void;
  startStory(): void;
  /** Shows a temporary message, which screen readers announce. */
  say(text: string): void;
}
