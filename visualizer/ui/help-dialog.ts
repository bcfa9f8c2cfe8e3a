/** The help dialog opened by "?": every key, and every symbol with its meaning. */
import { type KeyAction, keyActions } from "../app/keys.ts";
import type { Ctx } from "../draw/ctx.ts";
import { milestoneGlyph } from "../draw/milestone-glyph.ts";
import { type Palette, planeDash } from "../draw/palette.ts";
import { cross, hatch, sickGlyph, stateGlyph, strokeLine } from "../draw/shapes.ts";
import { planeNames, stateNames } from "../model/kinds.ts";
import { milestoneKinds, milestoneText } from "../model/milestones.ts";
import { markSigns } from "../views/space-time/draw-marks.ts";
import { Dialog } from "./dialog.ts";
import { h } from "./dom.ts";
import { sign } from "./sign.ts";

const groups: readonly (readonly [KeyAction["group"], string])[] = [
  ["time", "Time"],
  ["views", "Views"],
  ["trace", "Trace"],
];

export class HelpDialog extends Dialog {
  constructor(palette: Palette) {
    super("Keys and signs", "help");
    this.body.append(
      h(
        "div",
        { class: "help-columns" },
        ...groups.map(([group, title]) =>
          h(
            "section",
            {},
            h("h3", {}, title),
            h(
              "dl",
              { class: "keys" },
              ...keyActions
                .filter((action) => action.group === group)
                .flatMap((action) => [
                  h("dt", {}, h("kbd", {}, action.shown)),
                  h("dd", {}, action.text),
                ]),
            ),
          ),
        ),
        h("section", {}, h("h3", {}, "Signs"), h("dl", { class: "signs" }, ...signs(palette))),
      ),
      h(
        "p",
        { class: "hint" },
        "In the views: the wheel zooms time around the pointer, dragging or Shift+wheel " +
          "pans, Alt+wheel scrolls the lanes, a click selects, and a pinch zooms.",
      ),
    );
  }
}

function signs(palette: Palette): HTMLElement[] {
  const list: [string, (ctx: Ctx) => void][] = [
    ...planeNames.map((name): [string, (ctx: Ctx) => void] => [
      `${name} message`,
      (ctx) => line(ctx, palette.planes[name], 2, planeDash[name]),
    ]),
    ["message lost", (ctx) => stroke(ctx, palette.drop, () => cross(ctx, 20, 10, 4))],
    ...[...markSigns(palette).values()].map(([text, draw]): [string, (ctx: Ctx) => void] => [
      text,
      (ctx) => {
        ctx.translate(20, 10);
        draw(ctx);
      },
    ]),
    ["eager link of the broadcast tree", (ctx) => line(ctx, palette.planes.gossip, 2, [])],
    ["lazy link", (ctx) => line(ctx, palette.soft, 1, [1.5, 4])],
    ["the network is cut here", (ctx) => line(ctx, palette.ink, 2.5, [])],
    ["node sick: it runs, but works badly", (ctx) => sickGlyph(ctx, 20, 10, 6, palette)],
    ["node crashed", (ctx) => hatch(ctx, 4, 3, 32, 14, palette.drop, 1)],
    ["node paused", (ctx) => hatch(ctx, 4, 3, 32, 14, palette.states.suspect, -1)],
    ...milestoneKinds.map((kind): [string, (ctx: Ctx) => void] => [
      milestoneText[kind],
      (ctx) => milestoneGlyph(ctx, kind, 20, 10, 8, palette),
    ]),
    ...stateNames.map((name): [string, (ctx: Ctx) => void] => [
      name === "unknown" ? "not heard of yet" : `considered ${name}`,
      (ctx) => stateGlyph(ctx, name, 20, 10, 6, palette),
    ]),
  ];
  const differences: [string, string, string][] = [
    ["∅", "missing", "a row that the node lacks"],
    ["≠", "differs", "a row that differs on the node"],
    ["+", "extra", "a row that is deleted elsewhere"],
  ];
  const pictures = list.flatMap(([text, draw]) => [h("dt", {}, sign(draw)), h("dd", {}, text)]);
  return [
    ...pictures,
    ...differences.flatMap(([symbol, name, text]) => [
      h("dt", {}, h("span", { class: `sign-cell ${name}`, "aria-hidden": "true" }, symbol)),
      h("dd", {}, text),
    ]),
  ];
}

function line(ctx: Ctx, colour: string, width: number, dash: readonly number[]): void {
  ctx.strokeStyle = colour;
  ctx.lineWidth = width;
  strokeLine(ctx, [4, 10], [36, 10], dash);
}

function stroke(ctx: Ctx, colour: string, path: () => void): void {
  ctx.strokeStyle = colour;
  ctx.lineWidth = 2;
  ctx.beginPath();
  path();
  ctx.stroke();
}
