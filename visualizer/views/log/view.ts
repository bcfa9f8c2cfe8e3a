/** Log view: the calls, answers, printed lines and faults of a run, one below the other. */
import type { Loaded } from "../../app/loaded.ts";
import { formatCount, formatTime } from "../../model/format.ts";
import { type LogLine, logOf } from "../../model/words/log.ts";
import { h, replace } from "../../ui/dom.ts";
import type { Actions, Scene, View } from "../view.ts";

/** So many lines are on the page at once. Others replace them when the cursor leaves them. */
const maxShown = 600;

export class LogView implements View {
  readonly root = h("ol", { class: "view event-list log-view", "aria-label": "Log" });
  readonly #actions: Actions;
  #loaded: Loaded | null = null;
  #lines: readonly LogLine[] = [];
  /** The place in `#lines` of the first item. */
  #first = 0;
  #items: readonly HTMLElement[] = [];
  #key: readonly unknown[] = [];

  constructor(actions: Actions) {
    this.#actions = actions;
  }

  update({ loaded, state }: Scene): void {
    const selected = state.selection?.type === "event" ? state.selection.event : -1;
    const key = [loaded, state.event, selected];
    if (key.every((part, i) => part === this.#key[i])) return;
    this.#key = key;
    if (loaded !== this.#loaded) {
      this.#loaded = loaded;
      this.#lines = logOf(loaded.trace, loaded.index);
      this.#items = [];
    }
    const now = this.#lines.findLastIndex(({ event }) => event <= state.event);
    if (this.#items[Math.max(0, now) - this.#first] === undefined) this.#list(loaded, now);
    const owner = this.#lines.find(({ event }) => event === selected)?.owner ?? null;
    for (const [i, item] of this.#items.entries()) {
      const line = this.#lines[this.#first + i] as LogLine;
      item.classList.toggle(
        "selected",
        owner === null ? line.event === selected : line.owner === owner,
      );
      item.classList.toggle("future", line.event > state.event);
      item.ariaCurrent = this.#first + i === now ? "time" : null;
    }
    this.#items[now - this.#first]?.scrollIntoView({ block: "nearest" });
  }

  #list({ trace }: Loaded, around: number): void {
    const lines = this.#lines;
    const first = Math.max(0, Math.min(around - maxShown / 2, lines.length - maxShown));
    const item = ({ event, sort, text }: LogLine): HTMLElement =>
      h(
        "li",
        { "data-sort": sort },
        h(
          "button",
          { type: "button", onclick: () => this.#actions.select({ type: "event", event }) },
          h("span", { class: "when" }, formatTime(trace.t[event] as number, 100)),
          h("span", {}, text),
        ),
      );
    const more = (next: LogLine | undefined, count: number, when: string): HTMLElement | null =>
      next === undefined
        ? null
        : item({ ...next, sort: "aside", text: `Show the ${when} lines (${formatCount(count)})` });
    const end = first + maxShown;
    this.#first = first;
    this.#items = lines.slice(first, end).map(item);
    replace(
      this.root,
      more(lines[first - 1], first, "earlier"),
      ...this.#items,
      more(lines[end], lines.length - end, "later"),
    );
  }

  figure(): null {
    return null;
  }

  close(): void {}
}
