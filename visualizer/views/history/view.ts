/** The History view: the clients' calls that a violation names, and those around the cursor, in a row for each client. */
import { memoizeWeakly } from "../../../core/base/memoize.ts";
import type { Operation } from "../../../sim/history/operation.ts";
import {
  type HistoryBox,
  type HistoryPicture,
  layOutHistory,
} from "../../../sim/picture/history-layout.ts";
import type { Loaded } from "../../app/loaded.ts";
import type { Ctx, Size } from "../../draw/ctx.ts";
import { font } from "../../draw/palette.ts";
import { operationAt } from "../../model/history.ts";
import { CanvasView } from "../canvas-view.ts";
import type { Actions, Scene } from "../view.ts";

const operationsOf = memoizeWeakly(({ trace, index }: Loaded): readonly Operation[] =>
  [...index.module.calls.values()].map((event) => operationAt(trace, index.module, event)),
);

export class HistoryView extends CanvasView {
  #calls: readonly (HistoryBox & { readonly event: number })[] = [];

  constructor(actions: Actions) {
    super(actions, "history", "History: the calls of each client, from left to right");
    this.root.addEventListener("click", ({ offsetX, offsetY }) => {
      const call = this.#calls.find(
        ({ x, y, width, height }) =>
          offsetX >= x && offsetX <= x + width && offsetY >= y && offsetY <= y + height,
      );
      actions.select(call === undefined ? null : { type: "event", event: call.event });
    });
  }

  protected baseKey(scene: Scene): readonly unknown[] {
    return [scene.loaded, aroundOf(scene)];
  }

  protected override figureHeight(width: number, scene: Scene): number {
    return pictureOf(scene, width).height;
  }

  protected drawBase(ctx: Ctx, { width, height }: Size, scene: Scene): void {
    const { palette, loaded } = scene;
    const colours = { ...palette, call: palette.accent, conflict: palette.drop };
    const { boxes, texts } = pictureOf(scene, width, scene.inPrint ? undefined : height);
    this.#calls = boxes.flatMap((box) => {
      const event = loaded.index.module.calls.get(box.id ?? -1);
      return event === undefined ? [] : [{ ...box, event }];
    });
    for (const box of boxes) {
      ctx.beginPath();
      if (box.id === undefined) {
        ctx.moveTo(box.x, box.y);
        ctx.lineTo(box.x + box.width, box.y + box.height);
      } else {
        ctx.rect(box.x, box.y, box.width, box.height);
        ctx.fillStyle = palette.panel;
        ctx.fill();
        ctx.fillStyle = colours[box.tone];
        ctx.globalAlpha = 0.1;
        ctx.fill();
        ctx.globalAlpha = 1;
      }
      ctx.strokeStyle = colours[box.tone];
      ctx.setLineDash(box.dashed ? [4, 3] : []);
      ctx.stroke();
    }
    for (const { x, y, tone, text, size, bold } of texts) {
      ctx.font = font(size, bold ? 600 : 400);
      ctx.fillStyle = colours[tone];
      ctx.fillText(text, x, y);
    }
  }

  protected drawOverlay(ctx: Ctx, _size: Size, { state: { selection }, palette }: Scene): void {
    const box = this.#calls.find(
      ({ event }) => selection?.type === "event" && event === selection.event,
    );
    if (box === undefined) return;
    ctx.strokeStyle = palette.ink;
    ctx.lineWidth = 2;
    ctx.strokeRect(box.x, box.y, box.width, box.height);
  }
}

/** The time in ms around which calls are shown: the cursor's, but fixed or none during the failure, to keep the picture still. */
function aroundOf({ loaded: { failure }, state: { t, event } }: Scene): number | undefined {
  if (failure === null || failure.calls.size === 0) return t / 1000;
  const still = failure.isStall ? failure.from / 1000 : undefined;
  return (t >= failure.from && t <= failure.to) || event >= failure.event ? still : t / 1000;
}

function pictureOf(scene: Scene, width: number, height?: number): HistoryPicture {
  const { trace, failure } = scene.loaded;
  const calls = [...(failure?.calls ?? [])].map((event) => trace.aux[event] as number);
  const options = { calls, title: failure?.text, unit: "ms", around: aroundOf(scene) };
  return layOutHistory(operationsOf(scene.loaded), options, width, height);
}
