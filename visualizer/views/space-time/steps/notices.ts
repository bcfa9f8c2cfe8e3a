/**
 * Draws the notices above the lanes of the view by steps: the clients' calls and the faults, each tied to its step by a dotted
 * line.
 */
import { operationText } from "../../../../sim/history/operation.ts";
import type { Ctx } from "../../../draw/ctx.ts";
import { fitEnds } from "../../../draw/labels.ts";
import { font } from "../../../draw/palette.ts";
import { operationAt } from "../../../model/history.ts";
import { Kind } from "../../../model/kinds.ts";
import type { Column } from "../../../model/steps/axis.ts";
import { sideObject } from "../../../model/trace.ts";
import type { Scene } from "../../view.ts";
import { callShape } from "../draw-marks.ts";
import type { StepGeometry } from "./geometry.ts";

interface Notice {
  readonly sort: (typeof sorts)[number];
  readonly event: number;
  readonly text: string;
  readonly from: Column;
  /** Where a call is answered. */
  readonly to?: Column | undefined;
}

export interface PlacedNotice extends Notice {
  readonly row: number;
  readonly textX: number;
  readonly left: number;
  readonly right: number;
}

/** In the order in which they get room. */
const sorts = ["conflict", "fault", "call", "note"] as const;
export const noticeRow = 24;
const maxTried = 200;

const fontOf = ({ sort }: Notice): string => (sort === "conflict" ? font(12, 600) : font(11));

/** Puts each notice into the first row that has room, and counts those that find none. */
export function placeNotices(
  ctx: Ctx,
  scene: Scene,
  g: StepGeometry,
  maxRows: number,
): { notices: PlacedNotice[]; leftOut: number } {
  const all = g.axis.columns
    .flatMap((column) =>
      column.isFolded || column.place > g.end ? [] : (noticeOf(scene, g, column) ?? []),
    )
    .sort((a, b) => sorts.indexOf(a.sort) - sorts.indexOf(b.sort));
  const notices: PlacedNotice[] = [];
  for (const notice of all.slice(0, maxTried)) {
    ctx.font = fontOf(notice);
    const text = fitEnds(ctx, notice.text, Math.min(560, g.right - g.left));
    const { width } = ctx.measureText(text);
    const textX = Math.max(g.left, Math.min(g.xOf(notice.from) - 2, g.right - width));
    const [left, right] = [textX - 4, Math.max(textX + width, g.xOf(notice.to ?? notice.from)) + 4];
    let row = 0;
    while (notices.some((one) => one.row === row && one.left < right && one.right > left)) row++;
    if (row < maxRows) notices.push({ ...notice, text, row, textX, left, right });
  }
  return { notices, leftOut: all.length - notices.length };
}

function noticeOf({ loaded }: Scene, g: StepGeometry, from: Column): Notice | null {
  const { trace, index, failure } = loaded;
  const [event] = from.events;
  const to =
    from.type === "call" ? g.axis.columnOf(index.module.otherEnd.get(event) ?? -1) : undefined;
  if ((to ?? from).place < g.start) return null;
  if (from.type === "call") {
    const call = operationAt(trace, index.module, event);
    const text = `${call.client}: ${operationText(call)}`;
    // The number is the one by which the violation refers to the call.
    if (failure?.calls.has(event))
      return { sort: "conflict", event, text: `✗ call ${call.id}, ${text}`, from, to };
    return { sort: "call", event, text, from, to };
  }
  if (from.type !== "fault" && from.n >= 0) return null;
  const notes = from.events
    .filter((i) => trace.kind[i] === Kind.note)
    .map((i) => String(sideObject(trace, trace.ref[i] as number)["text"]));
  // A trigger's note describes its faults too.
  const texts =
    notes.length > 0
      ? notes
      : index.timeline.bands
          .filter((band) => from.events.includes(band.event))
          .map(({ text }) => text);
  if (texts.length === 0) return null;
  return { sort: from.type === "fault" ? "fault" : "note", event, text: texts.join("; "), from };
}

/** The middle of a notice's text. The first row is next to the lanes. */
export function noticeY({ row }: PlacedNotice, g: StepGeometry): number {
  return g.top - (row + 1) * noticeRow + 8;
}

export function drawNotices(
  ctx: Ctx,
  { palette }: Scene,
  g: StepGeometry,
  notices: readonly PlacedNotice[],
): void {
  const colours = {
    conflict: palette.drop,
    fault: palette.fault,
    call: palette.soft,
    note: palette.ink,
  };
  for (const notice of notices) {
    const { sort, from, to = from } = notice;
    const y = noticeY(notice, g) + 11;
    ctx.strokeStyle = colours[sort];
    ctx.fillStyle = colours[sort];
    ctx.lineWidth = sort === "conflict" ? 1.5 : 1;
    ctx.setLineDash([1.5, 3]);
    ctx.beginPath();
    for (const column of new Set([from, to])) {
      if (column.isFolded) continue;
      ctx.moveTo(g.xOf(column), y);
      ctx.lineTo(g.xOf(column), column.n < 0 ? g.top : Math.max(g.top, g.y(column.n)));
    }
    ctx.stroke();
    ctx.setLineDash([]);
    ctx.beginPath();
    callShape(ctx, g.xOf(from), g.xOf(to), y);
    ctx.fill();
  }
  ctx.textAlign = "left";
  ctx.textBaseline = "middle";
  for (const notice of notices) {
    const y = noticeY(notice, g);
    ctx.font = fontOf(notice);
    ctx.fillStyle = palette.panel;
    ctx.fillRect(notice.textX, y - 7, ctx.measureText(notice.text).width, 14);
    ctx.fillStyle = colours[notice.sort];
    ctx.fillText(notice.text, notice.textX, y);
  }
}
