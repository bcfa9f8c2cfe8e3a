/** The legend of a trace's milestones (rare events such as purges): each kind's sign, meaning and count, and a link to the next. */
import type { AppApi } from "../app/app-api.ts";
import { milestoneGlyph } from "../draw/milestone-glyph.ts";
import { formatCount } from "../model/format.ts";
import { milestoneKinds, milestoneText } from "../model/milestones.ts";
import type { Scene } from "../views/view.ts";
import { h } from "./dom.ts";
import { sign } from "./sign.ts";
import { linkButton } from "./widgets.ts";

export function milestoneLegend(
  { loaded, state, palette }: Scene,
  app: AppApi,
): HTMLElement | null {
  const items = milestoneKinds.flatMap((kind) => {
    const all = loaded.index.milestones.filter((one) => one.kind === kind && one.isFirst);
    const next = all.find(({ event }) => event > state.event) ?? all[0];
    if (next === undefined) return [];
    const onclick = (): void => app.selectHere({ type: "event", event: next.event });
    return h(
      "li",
      {},
      sign((ctx) => milestoneGlyph(ctx, kind, 20, 10, 8, palette)),
      linkButton(milestoneText[kind], onclick),
      h("span", { class: "when" }, formatCount(all.length)),
    );
  });
  if (items.length === 0) return null;
  return h("ul", { class: "links milestones", "aria-label": "Milestones" }, ...items);
}
