/** The colours, dashes and legend entries for messages and faults, which several views share. */
import { areaSign, type LegendItem, lineSign, strokeSign } from "../draw/legend.ts";
import { type Palette, planeDash } from "../draw/palette.ts";
import { cross } from "../draw/shapes.ts";
import { planeText } from "../model/words/describe.ts";
import { Kind, planeNames } from "../model/kinds.ts";
import { isNetworkFault } from "../model/timeline.ts";
import type { Trace } from "../model/trace.ts";
import type { Scene } from "./view.ts";

const kindDashes = [[], [6, 3], [1.5, 3], [8, 3, 1.5, 3]];
const maxKindLength = 32;

/**
 * How the messages with this label are drawn. Each kind of a module's protocol has a look of its own. Patina has more kinds than
 * there are colours to tell apart, so they have the look of their plane (class of messages).
 */
export function messageLook(
  trace: Trace,
  label: number,
  { planes, series }: Palette,
): { name: string; colour: string; dash: readonly number[] } {
  const { plane = -1, msg = "" } = trace.labels[label] ?? {};
  const name = planeNames[plane] ?? "other";
  if (trace.header.module !== "protocol")
    return { name, colour: planes[name], dash: planeDash[name] };
  const kind = Math.max(
    0,
    trace.labels.findIndex((one) => one.msg === msg),
  );
  // The later colours of the series resemble the first five.
  return {
    name: msg.length > maxKindLength ? `${msg.slice(0, maxKindLength)}…` : msg,
    colour: series[kind % 5] as string,
    dash: kindDashes[Math.floor(kind / 5) % kindDashes.length] as number[],
  };
}

/** A note for each plane that is switched off. */
export function hiddenPlanes({ loaded: { trace }, state }: Scene): string[] {
  return planeNames
    .filter((_, plane) => (state.planes & (1 << plane)) === 0)
    .map((name) => `${planeText(trace, name)} messages not shown`);
}

/** The legend signs for the events in `messages`, and for a lost message if there is one. */
export function messageSigns(
  { loaded: { trace }, palette }: Scene,
  messages: readonly number[],
): LegendItem[] {
  const looks = [...new Set(messages.map((i) => trace.label[i] as number))]
    .sort((a, b) => a - b)
    .map((label) => messageLook(trace, label, palette));
  const items: LegendItem[] = [
    ...new Map(looks.map(({ name, colour, dash }) => [name, lineSign(colour, dash)])),
  ];
  if (messages.some((i) => trace.kind[i] === Kind.drop))
    items.push(["lost", strokeSign(palette.drop, (ctx) => cross(ctx, 0, 0, 3.5))]);
  return items;
}

export function faultSigns({ loaded, state, palette }: Scene): LegendItem[] {
  const seen = loaded.index.timeline.bands.filter(
    (band) => band.to > state.from && band.from < state.to,
  );
  const items: LegendItem[] = [];
  if (seen.some(isNetworkFault)) items.push(["network fault", areaSign(palette.fault, 0.15)]);
  if (seen.some(({ sickness }) => sickness !== null))
    items.push(["sick host", areaSign(palette.sick, 0.15)]);
  return items;
}
