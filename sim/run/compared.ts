/** Which nodes the final checks have not compared with all the others. */
import type { SimNode } from "../host/node.ts";
import type { RunResult } from "../measure/result.ts";
import { WholeNode } from "../module/whole-node.ts";
import type { SimWorld } from "../world/world.ts";

export function notCompared({ nodes, sides }: SimWorld): Pick<RunResult, "apart" | "stopped"> {
  const live = nodes.filter((node) => node.live);
  const inSides = new Set(sides?.flat() ?? live);
  const apart = [...(sides ?? [live]), ...live.filter((node) => !inSides.has(node)).map((n) => [n])]
    .map((side) => side.filter((node) => node.live).sort((a, b) => a.n - b.n))
    .filter(({ length }) => length > 0)
    .map((side) => side.map(({ name }) => name));
  const stopped = nodes
    .filter((node) => !node.live)
    .map((node) => ({ name: node.name, why: whyStopped(node) }));
  return { ...(apart.length > 1 && { apart }), ...(stopped.length > 0 && { stopped }) };
}

function whyStopped(node: SimNode): NonNullable<RunResult["stopped"]>[number]["why"] {
  if (node instanceof WholeNode && node.isRemoved) return "removed";
  return node.runState === "left" || node.leaving ? "left" : "down";
}
