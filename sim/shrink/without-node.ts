/** Removes one node from a scenario, along with its faults and writes, and renumbers the later nodes. */
import type { Fault, Scenario, Workload } from "../scenario/scenario.ts";

/** `node` must be an initial node. Null if no node or no bootstrap node (`seeds`) would be left. */
export function withoutNode(scenario: Scenario, node: number): Scenario | null {
  if (scenario.nodes.length <= 1) return null;
  const moved = (n: number): number => (n > node ? n - 1 : n);
  // Default names follow the numbers, so that `n1` is the node whose `n` is 1.
  const isNumbered = scenario.nodes.every(({ name }, n) => name === `n${n}`);
  const renamed = <T extends { readonly name: string }>(one: T): T =>
    isNumbered && /^n[1-9]\d*$/.test(one.name)
      ? { ...one, name: `n${moved(Number(one.name.slice(1)))}` }
      : one;
  const faults: Fault[] = [];
  for (const fault of scenario.faults) {
    const left = withoutNodeInFault(fault, node, moved);
    if (left !== null) faults.push(left.kind === "join" ? renamed(left) : left);
  }
  const workload: Workload[] = [];
  for (const work of scenario.workload) {
    if (work.kind === "random") {
      const nodes = work.nodes?.filter((n) => n !== node).map(moved) ?? null;
      if (nodes === null || nodes.length > 0) workload.push({ ...work, nodes });
    } else if (work.node !== node) {
      workload.push({ ...work, node: moved(work.node) });
    }
  }
  const calls = scenario.calls
    ?.filter((call) => call.node !== node)
    .map((call) => ({ ...call, node: moved(call.node) }));
  const seeds = scenario.seeds?.filter((n) => n !== node).map(moved);
  // Without bootstrap nodes the others would never find each other.
  if (seeds?.length === 0) return null;
  return {
    ...scenario,
    nodes: scenario.nodes.filter((_, n) => n !== node).map(renamed),
    faults,
    workload,
    ...(calls && { calls }),
    ...(seeds === undefined ? {} : { seeds }),
  };
}

function withoutNodeInFault(
  fault: Fault,
  node: number,
  moved: (n: number) => number,
): Fault | null {
  switch (fault.kind) {
    case "partition": {
      const groups = fault.groups
        .map((group) => group.filter((n) => n !== node).map(moved))
        .filter((group) => group.length > 0);
      // A one-way partition is defined by its first group.
      const firstGone = fault.oneway && fault.groups[0]?.every((n) => n === node) === true;
      return groups.length < 2 || firstGone ? null : { ...fault, groups };
    }
    case "link":
      if (fault.from === node || fault.to === node) return null;
      return { ...fault, from: moved(fault.from), to: moved(fault.to) };
    case "join": {
      const other = (n: number | null): number | null =>
        n === null || n === node ? null : moved(n);
      const { copyOf, unnoticed, ...join } = fault;
      const original = copyOf === undefined ? null : other(copyOf);
      return {
        ...join,
        bootstrap: other(fault.bootstrap),
        address: other(fault.address),
        ...(original === null ? {} : { copyOf: original }),
        ...(original === null || unnoticed === undefined ? {} : { unnoticed }),
      };
    }
    case "heal":
      return fault;
    case "call": {
      const nodes = fault.nodes?.filter((n) => n !== node).map(moved);
      return nodes?.length === 0 ? null : { ...fault, ...(nodes && { nodes }) };
    }
    case "random":
    case "trigger":
    case "swarm": {
      const left = (nodes?: readonly number[]) => nodes?.filter((n) => n !== node).map(moved);
      const [spare, nodes] = [left(fault.spare), left("nodes" in fault ? fault.nodes : undefined)];
      if (nodes?.length === 0) return null;
      return { ...fault, ...(spare && { spare }), ...(nodes && { nodes }) };
    }
    default:
      return fault.node === node ? null : { ...fault, node: moved(fault.node) };
  }
}
