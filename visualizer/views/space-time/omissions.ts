/** Says what the space-time view leaves out of its window. */
import { formatCount } from "../../model/format.ts";
import type { Scene } from "../view.ts";
import { hiddenPlanes } from "../signs.ts";
import type { Detail } from "./detail.ts";
import type { Sort } from "./draw-marks.ts";
import type { Geometry } from "./geometry.ts";

const sortNames: Partial<Record<Sort, string>> = {
  commit: "commits",
  applyGossip: "applies",
  applySync: "applies",
  wait: "waiting versions",
  member: "membership",
  silent: "failure reports",
  cleared: "ends of failure reports",
  call: "calls",
  failure: "failures",
  note: "notes",
  life: "starts",
};

export function omissionsOf(scene: Scene, detail: Detail, g: Geometry): string[] {
  const [first, last] = g.visibleLanes;
  const nodes = `${formatCount(g.lanes)} nodes`;
  const hidden = new Set(["messages", ...detail.hidden.flatMap((sort) => sortNames[sort] ?? [])]);
  const dense = scene.inPrint
    ? `too dense, not shown: ${[...hidden].join(", ")}`
    : "zoom in to see messages";
  return [
    last - first + 1 < g.lanes && `${last - first + 1} of ${nodes}; drag for more`,
    g.namedEvery > 1 && `all ${nodes}, 1 in ${g.namedEvery} named`,
    detail.opacity === 0 ? dense : detail.messages.sampled && "only a sample of the messages",
    ...(scene.inPrint ? hiddenPlanes(scene) : []),
  ].filter((note) => note !== false);
}
