/**
 * Lays out a diagram of a history of calls: a row for each client, and a box for each call from its start to its end. Time is not
 * to scale. A checker looks only at which calls overlap, and a call may last a thousandth of the pause before it.
 */
import { type Operation, operationText, textOf } from "../history/operation.ts";
import { clipped, textWidth, wrapped } from "./svg.ts";

export interface HistoryOptions {
  /** The ids of the calls that conflict. */
  readonly calls?: readonly number[] | undefined;
  /** Only its first line is shown. */
  readonly title?: string | undefined;
  /** The unit of the operations' times. */
  readonly unit?: string | undefined;
  /** The time whose calls fill the remaining room. By default they are those near the conflict, on its keys. */
  readonly around?: number | undefined;
}

export type Tone = "ink" | "soft" | "faint" | "call" | "conflict";

interface Placed {
  readonly x: number;
  readonly y: number;
  readonly tone: Tone;
}

/** A box with an `id` is a call; any other is a line. */
export interface HistoryBox extends Placed {
  readonly width: number;
  readonly height: number;
  readonly dashed?: boolean;
  readonly id?: number;
}

export interface HistoryPicture {
  height: number;
  readonly boxes: HistoryBox[];
  /** Each is placed by the left end of its baseline. */
  readonly texts: (Placed & { text: string; size: number; bold?: boolean })[];
}

const maxCalls = 40;
const margin = 10;
const rowHeight = 40;
const boxHeight = 30;
const lineHeight = 15;
/** The least distance between two different times. */
const stepPx = 10;

/** Shows the conflicting calls and as many others as fit, and says how many it leaves out. */
export function layOutHistory(
  operations: readonly Operation[],
  options: HistoryOptions,
  width: number,
  maxHeight = 1800,
): HistoryPicture {
  const ids = new Set(options.calls);
  const conflict = operations.filter(({ id }) => ids.has(id));
  const picture: HistoryPicture = { height: 6, boxes: [], texts: [] };
  const write = (paragraph: string, tone: Tone, size = 10.5): void => {
    for (const text of wrapped(paragraph, width - 2 * margin, size + 0.5)) {
      picture.height += lineHeight;
      picture.texts.push({ x: margin, y: picture.height, tone, text, size, bold: size > 11 });
    }
  };
  write(clipped(options.title?.split("\n")[0] ?? "", 3 * width, 12), "ink", 12);
  picture.height += 12;

  const others = nearest(operations, conflict, options.around);
  const shown = conflict.slice(-maxCalls);
  const names = [...shown, ...others].map(({ client }) => textWidth(client, 12));
  const left = 2 * margin + Math.min(width / 5, Math.max(0, ...names));
  const room = width - left - 2 * margin;
  const maxRows = Math.max(1, (maxHeight - picture.height - 4 * lineHeight) / rowHeight);
  while (arrange(shown).rows.length > maxRows) shown.shift();
  for (const call of others) {
    const { length, rows } = arrange([...shown, call]);
    if (shown.length > 0 && (length > room || rows.length > maxRows)) break;
    shown.push(call);
  }
  const cut = drawRows(picture, arrange(shown), ids, left, room);

  const hidden = conflict.filter((call) => !shown.includes(call)).length;
  const notes = [
    `Time${options.unit ? ` in ${options.unit}` : ""}, not to scale.`,
    `Shown: ${shown.length} of ${operations.length} calls.`,
    conflict.length > 0 && "Red and bold: the calls that conflict.",
    hidden > 0 && `${hidden} of those are not shown.`,
    shown.some(({ outcome }) => outcome === "unknown") &&
      "Dashed: may take effect at any later time, or never.",
  ];
  write(notes.filter(Boolean).join(" "), "soft");
  for (const call of cut)
    write(`${nameOf(call)}: ${clipped(operationText(call), 3 * width, 11)}`, "conflict");
  picture.height += margin;
  return picture;
}

/** The calls outside the conflict that are most worth showing, best first. */
function nearest(
  operations: readonly Operation[],
  conflict: readonly Operation[],
  around: number | undefined,
): Operation[] {
  const named = new Set(conflict);
  const keys = new Set(around === undefined ? conflict.map(({ key }) => textOf(key)) : []);
  const at = around ?? conflict.reduce((last, { start }) => Math.max(last, start), 0);
  return operations
    .filter((call) => !named.has(call))
    .filter(({ key, outcome }) => keys.size === 0 || (outcome !== "fail" && keys.has(textOf(key))))
    .sort((a, b) => Math.abs(a.start - at) - Math.abs(b.start - at))
    .slice(0, maxCalls);
}

function nameOf({ id, node }: Operation): string {
  return `call ${id}${node === undefined ? "" : ` to ${typeof node === "number" ? "n" : ""}${node}`}`;
}

interface Arrangement {
  /** A client has several rows if its calls overlap. */
  readonly rows: { call: Operation; from: number; to: number }[][];
  /** From a time to its pixel, in order. */
  readonly places: ReadonlyMap<number, number>;
  readonly length: number;
}

/** Puts each time as far left as the order of times and the texts of the calls allow. */
function arrange(calls: readonly Operation[]): Arrangement {
  const times = new Set(calls.flatMap(({ start, end }) => [start, end ?? start]));
  const places = new Map<number, number>();
  const needs = (call: Operation): number =>
    (places.get(call.start) as number) +
    Math.min(280, Math.max(textWidth(operationText(call), 12), textWidth(nameOf(call), 10)) + 14);
  const lasts = ({ start, end }: Operation): boolean => end !== null && end > start;
  let x = -stepPx;
  for (const time of [...times].sort((a, b) => a - b)) {
    x = Math.max(x + stepPx, ...calls.filter((one) => lasts(one) && one.end === time).map(needs));
    places.set(time, x);
    x = Math.max(x, ...calls.filter((one) => !lasts(one) && one.start === time).map(needs));
  }
  const rows: Arrangement["rows"] = [];
  for (const call of [...calls].sort((a, b) => a.start - b.start)) {
    const from = places.get(call.start) as number;
    const to = lasts(call) ? (places.get(call.end as number) as number) : needs(call);
    const free = rows.find((row) =>
      row.every((other) => other.call.client === call.client && other.to <= from),
    );
    if (free === undefined) rows.push([{ call, from, to }]);
    else free.push({ call, from, to });
  }
  return { rows, places, length: x };
}

/** Adds the rows and the axis below them. @returns the conflicting calls whose text had to be cut */
function drawRows(
  picture: HistoryPicture,
  { rows, places, length }: Arrangement,
  conflict: ReadonlySet<number>,
  left: number,
  room: number,
): Operation[] {
  const { boxes, texts, height: top } = picture;
  const at = (place: number): number => left + place * Math.min(2, room / length);
  const height = rows.length * rowHeight;
  let free = 0;
  for (const [time, place] of places) {
    const text = String(time);
    const wide = textWidth(text, 10);
    const x = Math.min(at(place) - wide / 2, left + room + margin - wide);
    if (x < free) continue;
    free = x + wide + 8;
    boxes.push({ x: at(place), y: top - 4, width: 0, height: height + 4, tone: "faint" });
    texts.push({ x, y: top + height + 12, tone: "soft", text, size: 10 });
  }
  const cut: Operation[] = [];
  for (const [i, row] of rows.entries()) {
    const y = top + i * rowHeight;
    const client = clipped(row[0]?.call.client ?? "", left - margin - 4, 12);
    texts.push({ x: margin, y: y + 19, tone: "ink", text: client, size: 11, bold: true });
    for (const { call, from, to } of row) {
      const [x, width] = [at(from), at(to) - at(from)];
      const [bold, dashed] = [conflict.has(call.id), call.outcome === "unknown"];
      const tone = bold ? "conflict" : call.outcome === "fail" ? "soft" : "call";
      const tail = { x: x + width, y: y + boxHeight, width: left + room + margin - x - width };
      if (dashed) boxes.push({ ...tail, height: 0, tone, dashed });
      boxes.push({ x, y, width, height: boxHeight, tone, dashed, id: call.id });
      const text = clipped(operationText(call), width - 8, 12);
      const name = textWidth(nameOf(call), 10) < width - 8 ? nameOf(call) : String(call.id);
      texts.push(
        { x: x + 6, y: y + 13, tone: bold ? tone : "ink", text, size: 11, bold },
        { x: x + 6, y: y + 25, tone: "soft", text: name, size: 10 },
      );
      if (bold && text !== operationText(call)) cut.push(call);
    }
  }
  picture.height += height + 18;
  return cut;
}
