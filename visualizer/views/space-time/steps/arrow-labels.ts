/**
 * Labels the arrows in the view by steps. Each first gets its message's kind and fate (such as lost), then its fields if they fit.
 */
import { isObject } from "../../../../core/base/is-object.ts";
import type { Ctx } from "../../../draw/ctx.ts";
import { font } from "../../../draw/palette.ts";
import { formatDuration } from "../../../model/format.ts";
import { stateText } from "../../../model/module-events.ts";
import { clipped } from "../../../model/steps/cards.ts";
import { dataOf } from "../../../model/steps/flights.ts";
import type { Trace } from "../../../model/trace.ts";
import { messageLook } from "../../signs.ts";
import type { Scene } from "../../view.ts";
import type { Arrow } from "./arrows.ts";
import type { Box } from "./cards.ts";
import type { StepGeometry } from "./geometry.ts";

interface Text {
  readonly text: string;
  readonly font: string;
  readonly colour: string;
}

const linePx = 11;
const maxFields = 6;
const maxTried = 150;
/** Where a label may lie on its arrow, best first: outwards from the middle. */
const shares = Array.from({ length: 23 }, (_, i) => 0.5 + 0.04 * Math.ceil(i / 2) * (-1) ** i);

export function drawArrowLabels(
  ctx: Ctx,
  scene: Scene,
  g: StepGeometry,
  arrows: readonly Arrow[],
  cards: readonly Box[],
): void {
  const { loaded, palette } = scene;
  const { trace } = loaded;
  const labels = new Map<Arrow, Box & { texts: readonly Text[] }>();
  const taken = [
    ...cards,
    ...arrows
      .filter(({ sort }) => sort !== "idle")
      .map(({ x1, y1 }) => ({ x: x1, y: y1, dx: 3, dy: 6 })),
  ];
  const put = (arrow: Arrow, texts: readonly Text[]): boolean => {
    const widths = texts.map((one) => {
      ctx.font = one.font;
      return ctx.measureText(one.text).width;
    });
    const others = [...labels].flatMap(([other, box]) => (other === arrow ? [] : box));
    const box = roomOn(
      arrow,
      Math.max(...widths) / 2 + 1,
      (texts.length * linePx) / 2,
      [...taken, ...others],
      g,
    );
    if (box !== undefined) labels.set(arrow, { ...box, texts });
    return box !== undefined;
  };
  const heading = (arrow: Arrow): Text[] => {
    const label = trace.label[arrow.send] as number;
    const text = clipped(trace.labels[label]?.msg ?? "");
    const kind = {
      text,
      font: font(10, arrow.sort === "cause" ? 600 : 400),
      colour: messageLook(trace, label, palette).colour,
    };
    return [
      kind,
      ...fateWords(trace, arrow).map((text) => ({ ...kind, text, colour: palette.drop })),
    ];
  };
  const of = (sort: Arrow["sort"]): Arrow[] =>
    arrows.filter((arrow) => arrow.sort === sort).slice(0, maxTried);
  const causes = of("cause").sort(
    (a, b) => Number(a.fate === "arrived") - Number(b.fate === "arrived"),
  );
  for (const arrow of [...causes, ...of("stub").filter(({ fate }) => fate === "late")])
    put(arrow, heading(arrow));
  // The copies of a broadcast need their fields only once.
  const told = new Set<string>();
  for (const arrow of causes) {
    const fields = fieldWords(trace, arrow.send);
    const key = [arrow.x0, trace.label[arrow.send], ...fields].join("\n");
    const texts = fields.map((text) => ({ text, font: font(9.5), colour: palette.soft }));
    if (!told.has(key) && put(arrow, [...heading(arrow), ...texts])) told.add(key);
  }
  for (const arrow of [...of("stub"), ...of("aside")])
    if (!labels.has(arrow)) put(arrow, heading(arrow));

  ctx.textAlign = "center";
  ctx.textBaseline = "middle";
  for (const { x, y, dx, dy, texts } of labels.values()) {
    ctx.fillStyle = palette.panel;
    ctx.globalAlpha = 0.88;
    ctx.fillRect(x - dx, y - dy, 2 * dx, 2 * dy);
    ctx.globalAlpha = 1;
    for (const [i, one] of texts.entries()) {
      ctx.font = one.font;
      ctx.fillStyle = one.colour;
      ctx.fillText(one.text, x, y - dy + (i + 0.5) * linePx);
    }
  }
}

/** A free box on the arrow, or else beside it, that lies between two lanes. */
function roomOn(
  { x0, y0, x1, y1 }: Arrow,
  dx: number,
  dy: number,
  taken: readonly Box[],
  g: StepGeometry,
): Box | undefined {
  return [0, -0.7 * dx, 0.7 * dx]
    .flatMap((aside) =>
      shares.map((share) => ({
        x: x0 + (x1 - x0) * share + aside,
        y: y0 + (y1 - y0) * share,
        dx,
        dy,
      })),
    )
    .find(
      ({ x, y }) =>
        x - dx >= g.left &&
        x + dx <= g.right &&
        Math.abs(y - g.laneY(g.laneAt(y))) >= dy + 6 &&
        taken.every(
          (box) => Math.abs(box.x - x) >= box.dx + dx + 2 || Math.abs(box.y - y) >= box.dy + dy + 2,
        ),
    );
}

function fateWords({ t }: Trace, { fate, send, end }: Arrow): string[] {
  if (fate === "late") return ["late", formatDuration((t[end] as number) - (t[send] as number))];
  return fate === "arrived" || fate === "undelivered" ? [] : [fate];
}

function fieldWords(trace: Trace, send: number): string[] {
  const data = dataOf(trace, send);
  const kind = trace.labels[trace.label[send] as number]?.msg;
  if (!isObject(data)) return data === undefined || data === kind ? [] : [clipped(stateText(data))];
  const words = Object.entries(data)
    .filter(([, value]) => value !== kind)
    .map(([name, value]) => clipped(`${name} ${brief(value)}`));
  return words.length > maxFields ? [...words.slice(0, maxFields - 1), "…"] : words;
}

function brief(value: unknown): string {
  if (typeof value === "number")
    return String(Math.abs(value) < 10 ? Number(value.toPrecision(3)) : Math.round(value));
  const text = JSON.stringify(value);
  if (text.length <= 10 || typeof value === "string") return text;
  return Array.isArray(value) ? `×${value.length}` : "{…}";
}
