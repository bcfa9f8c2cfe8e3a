/** Changes the number of nodes in a scenario file, and adapts its partitions, regions and later joins to the new number. */
import type { JsonObject } from "./json-reader.ts";
import type { Scenario } from "./scenario.ts";
import { grow } from "./shares.ts";

/** The keys of faults and workloads that hold node numbers. */
const nodeKeys = [
  "node",
  "nodes",
  "from",
  "to",
  "groups",
  "bootstrap",
  "address",
  "copyOf",
  "spare",
];

/**
 * In each partition that covers all nodes, new nodes join the groups in proportion to their sizes. The result may be invalid if it
 * has fewer nodes. @param file a valid scenario file
 */
export function resized(file: JsonObject, nodes: number): JsonObject {
  const listed = Array.isArray(file["nodes"]) ? (file["nodes"] as JsonObject[]) : null;
  const before = listed?.length ?? (file["nodes"] as number);
  const joins = entries(file["faults"]).filter(({ kind }) => kind === "join").length;
  // Joiners are numbered after the initial nodes. A node that no longer exists must not be mistaken
  // for a joiner.
  const moved = (n: unknown): unknown => {
    if (Array.isArray(n)) return n.map(moved);
    if (typeof n !== "number" || n < Math.min(before, nodes)) return n;
    return n >= before ? n + nodes - before : Math.max(n, nodes + joins);
  };
  const adapt = (entry: JsonObject): JsonObject => {
    const result = { ...entry };
    for (const key of nodeKeys) if (key in entry) result[key] = moved(entry[key]);
    const groups = result["groups"] as number[][] | undefined;
    if (groups === undefined || groups.flat().filter((n) => n < before).length < before)
      return result;
    if (!Array.isArray(groups[0])) return result;
    const sizes = groups.map((group) => group.filter((n) => n < before).length);
    return { ...result, groups: grow(groups, sizes, before, nodes) };
  };
  return {
    ...file,
    nodes:
      listed === null
        ? nodes
        : Array.from(
            { length: nodes },
            (_, n) => listed[n] ?? { ...listed[n % before], name: undefined },
          ),
    faults: entries(file["faults"]).map(adapt),
    workload: entries(file["workload"]).map(adapt),
  };
}

function entries(json: unknown): readonly JsonObject[] {
  return (json ?? []) as readonly JsonObject[];
}

/** Returns a warning for each partition or cut link that has no effect on the data, because other nodes can relay around it. */
export function bridges({ nodes, faults }: Scenario, isResized: boolean): string[] {
  const joinsMs = faults.flatMap((fault) => (fault.kind === "join" ? [fault.atMs] : []));
  const lines = faults.flatMap((fault, i) => {
    if (fault.kind !== "partition") return [];
    const healsMs = faults.flatMap((other) =>
      other.kind === "heal" && other.atMs >= fault.atMs && fault.stays !== true ? [other.atMs] : [],
    );
    const endMs = Math.min(fault.untilMs ?? Infinity, ...healsMs);
    const length = nodes.length + joinsMs.filter((atMs) => atMs < endMs).length;
    // Partitions add up: another one may place the nodes that this one leaves out.
    const placed = new Set(
      faults.flatMap((other) =>
        other.kind === "partition" && other.atMs < endMs && (other.untilMs ?? Infinity) > fault.atMs
          ? other.groups.flat()
          : [],
      ),
    );
    const free = Array.from({ length }, (_, n) => n).filter((n) => !placed.has(n));
    if (free.length === 0) return [];
    const who = free.length === 1 ? `node ${free[0]} is` : `${free.length} nodes are`;
    return [`faults[${i}]: ${who} in no group of the partition, and will carry data across it`];
  });
  const link = faults.findIndex((fault) => fault.kind === "link" && fault.cut);
  if (isResized && link >= 0) {
    lines.push(`faults[${link}]: a cut link is not scaled with the nodes; data can go around it`);
  }
  return lines;
}
