/** The signs that several views have in their legends. */
import { areaSign, type LegendItem, lineSign, strokeSign } from "../draw/legend.ts";
import { planeDash } from "../draw/palette.ts";
import { cross } from "../draw/shapes.ts";
import { planeText } from "../model/words/describe.ts";
import { Kind, planeNames } from "../model/kinds.ts";
import { isNetworkFault } from "../model/timeline.ts";
import type { Scene } from "./view.ts";

/**
 * The legend signs for the planes of the events in `messages`, and for a lost message if there is
 * one.
 */
export function messageSigns(
  { loaded: { trace }, palette }: Scene,
  messages: readonly number[],
): LegendItem[] {
  const planes = new Set(messages.map((i) => trace.labels[trace.label[i] as number]?.plane));
  const items = planeNames
    .filter((_, plane) => planes.has(plane))
    .map(
      (name): LegendItem => [
        planeText(trace, name),
        lineSign(palette.planes[name], planeDash[name]),
      ],
    );
  if (messages.some((i) => trace.kind[i] === Kind.drop))
    items.push(["lost", strokeSign(palette.drop, (ctx) => cross(ctx, 0, 0, 3.5))]);
  return items;
}

export function faultSigns({ loaded, state, palette }: Scene): LegendItem[] {
  const seen = loaded.index.timeline.bands.some(
    (band) => isNetworkFault(band) && band.to > state.from && band.from < state.to,
  );
  return seen ? [["network fault", areaSign(palette.fault, 0.15)]] : [];
}
