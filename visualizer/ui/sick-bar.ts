/** A line above all views that names the hosts that are sick (running, but working badly) at the cursor. */
import { sickLines } from "../model/timeline.ts";
import type { Scene } from "../views/view.ts";
import { h, setText } from "./dom.ts";

export class SickBar {
  readonly root = h("p", { class: "sick-bar", hidden: true });

  update({ loaded: { trace, index }, state }: Scene): void {
    // It keeps its place for the whole run, so that the views do not jump.
    this.root.hidden = index.timeline.bands.every(({ sickness }) => sickness === null);
    if (this.root.hidden) return;
    const lines = sickLines(trace, index.timeline, state.t);
    const text = lines.length === 0 ? "No host is sick now." : `${lines.join(". ")}.`;
    setText(this.root, text);
    this.root.title = text;
    this.root.classList.toggle("sick", lines.length > 0);
  }
}
