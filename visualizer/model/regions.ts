/** Finds in a trace which region a node is in when, and which actors write regional tables (`core/node/region.ts`). */
import { markOf } from "../../core/node/region.ts";
import { Kind } from "./kinds.ts";
import { sideObject, type Trace } from "./trace.ts";

export interface Regions {
  /** Regions are numbered by their place here. */
  readonly names: readonly string[];
  /** By actor: the region that alone holds its versions; −1 where all nodes do. */
  readonly ofActor: Int32Array<ArrayBuffer>;
  /** By node: its regions, each with the event from which it applies, ascending. */
  readonly stays: readonly (readonly { readonly from: number; readonly region: number }[])[];
}

export function buildRegions(trace: Trace): Regions {
  const numbers = new Map<string, number>();
  const numberOf = (name: string): number => {
    if (!numbers.has(name)) numbers.set(name, numbers.size);
    return numbers.get(name) as number;
  };
  const stays = trace.nodes.map(({ region }) => [{ from: -1, region: numberOf(region) }]);
  for (let i = 0; i < trace.count; i++) {
    if (trace.kind[i] !== Kind.move) continue;
    const { region } = sideObject(trace, trace.ref[i] as number);
    stays[trace.node[i] as number]?.push({ from: i, region: numberOf(String(region)) });
  }
  const names = [...numbers.keys()];
  const marks = names.map(markOf);
  const ofActor = Int32Array.from(trace.actors, ({ id }) =>
    marks.findIndex((mark) => id.endsWith(mark)),
  );
  return { names, ofActor, stays };
}

/** The region of node `n` just after `event`; −1 for no node. */
export function regionAt({ stays }: Regions, n: number, event: number): number {
  return stays[n]?.findLast(({ from }) => from <= event)?.region ?? -1;
}

export function regionNameAt(regions: Regions, n: number, event: number): string {
  return regions.names[regionAt(regions, n, event)] ?? "";
}

/** Whether node `n` should hold this version just after `event`. */
export function isMeantFor(
  trace: Trace,
  regions: Regions,
  version: number,
  n: number,
  event: number,
): boolean {
  const region = regions.ofActor[trace.versions.actor[version] as number] as number;
  return region < 0 || region === regionAt(regions, n, event);
}
