/** Parses each entry of a scenario file's `faults`; `timeline.ts` checks that they are consistent with each other. */
import {
  annotate,
  anyObject,
  byKind,
  choice,
  defaulted,
  either,
  flag,
  type Format,
  integer,
  key,
  list,
  nonEmptyList,
  nullable,
  number,
  object,
  optional,
  orNull,
  refine,
  text,
  trueOrAbsent,
} from "./format.ts";
import {
  type HostFault,
  type HostFaultKind,
  hostFaultVariants,
  isProgramFault,
  lasts,
} from "./host-faults.ts";
import { callFault } from "./call-fault.ts";
import { at, type JsonObject, readArray, readOneOf, ScenarioError } from "./json-reader.ts";
import {
  defaultRegion,
  linkLatency,
  loss,
  nameAndRegion,
  type NetworkContext,
  type NewNodeContext,
  region,
} from "./parse-network.ts";
import { statements } from "./parse-schemas.ts";
import { disks, spare, swarm, trigger } from "./parse-triggers.ts";
import {
  checkSpan,
  node,
  type NodesContext,
  readNodeNumber,
  span,
  time,
  type TimeContext,
  timeAndNode,
} from "./parse-workload.ts";
import { diskFates, type Fault, nemesisKinds, type Scenario, usualKinds } from "./scenario.ts";
import { groupsOfShares } from "./shares.ts";

interface FaultContext extends TimeContext, NodesContext, NewNodeContext {
  /** The number of nodes when the fault begins. */
  readonly countNodes: () => number;
}

const { atMs } = timeAndNode;
const untilMs = nullable("when the fault is lifted; default: durationMs", time);
const stays = trueOrAbsent("the fault is never lifted");

const lists = refine(list(annotate(list(node), { minItems: 1 })), (groups, path) => {
  if (groups.length < 2) throw new ScenarioError(path, "a partition needs at least two groups");
  const groupOf = new Map<number, number>();
  groups.forEach((group, g) => {
    if (group.length === 0) throw new ScenarioError(`${path}[${g}]`, "a group must not be empty");
    for (const n of group) {
      if (groupOf.has(n)) {
        throw new ScenarioError(
          `${path}[${g}]`,
          `node ${n} is already in group ${groupOf.get(n)}; a node can be in only one group`,
        );
      }
      groupOf.set(n, g);
    }
  });
  return groups;
});

const shares: Format<number[][], FaultContext> = {
  schema: { type: "array", items: { anyOf: [number(0, 1).schema, { const: "rest" }] } },
  read: (json, path, { countNodes }) => groupsOfShares(readArray(json, path), path, countNodes()),
};

const groups = either({ lists, shares }, (json) =>
  Array.isArray(json) && json.length > 1 && !json.some(Array.isArray) ? "shares" : "lists",
);

const partition = object({
  atMs,
  groups: key(
    'lists of nodes that are cut off from each other, or shares such as [0.1, "rest"]',
    annotate(groups, { minItems: 2 }),
  ),
  oneway: defaulted("only the first group cannot reach the others", flag, false),
  untilMs,
  stays,
});

const link = refine(
  object({
    atMs,
    from: key("the sending node", node),
    to: key("the receiving node", node),
    loss,
    latencyMs: nullable("one-way delay of the link", linkLatency),
    cut: defaulted("nothing gets through", flag, false),
    untilMs,
    stays,
  }),
  (fault, path, _, json) => {
    const { from, to } = fault;
    if (from === to)
      throw new ScenarioError(at(path, "to"), `a link needs two different nodes, not ${to} twice`);
    if (["loss", "latencyMs", "cut"].some((name) => (json as JsonObject)[name] != null))
      return fault;
    throw new ScenarioError(path, "a link fault needs one of loss, latencyMs and cut");
  },
);

const earlierNode: Format<number, NewNodeContext> = {
  schema: node.schema,
  read: (json, path, { next }) => readNodeNumber(json, path, next),
};

const join = refine(
  object({
    atMs,
    ...nameAndRegion,
    bootstrap: nullable("the node that it joins through", earlierNode),
    address: nullable("the node whose address it takes by mistake", earlierNode),
    copyOf: optional("the node whose disk it clones", orNull(earlierNode, undefined)),
    unnoticed: trueOrAbsent("the clone cannot be detected; requires copyOf"),
  }),
  (fault, path) => {
    if (fault.unnoticed !== true || fault.copyOf !== undefined) return fault;
    throw new ScenarioError(at(path, "unnoticed"), "requires copyOf");
  },
);

const move = refine(
  object({ ...timeAndNode, region: key("the node's new region", orNull(region, null)) }),
  (fault, _, { network }: NetworkContext) => ({
    ...fault,
    region: fault.region ?? defaultRegion(fault.node, network),
  }),
);

const nemesis = object({
  ...span,
  everyMs: defaulted("interval between faults", integer(1, 1e9), 1000),
  kinds: defaulted("the kinds of faults to start", nonEmptyList(choice(nemesisKinds)), usualKinds),
  disks: optional("what crashes may do to a disk", orNull(disks, undefined)),
  spare,
});

const hostFaults = Object.fromEntries(
  Object.entries<readonly string[]>(hostFaultVariants).map(([kind, variants]) => {
    const [usual] = variants;
    const keys = {
      ...timeAndNode,
      ...(usual && { variant: defaulted("which form it takes", choice(variants), usual) }),
      ...(isProgramFault(kind) && { program: optional("its name; default: all", text) }),
      ...(lasts(kind) && { untilMs, stays }),
    };
    return [kind, object(keys as typeof timeAndNode)];
  }),
) as unknown as Record<HostFaultKind, Format<Omit<HostFault, "kind">, FaultContext>>;

const kinds = {
  partition,
  link,
  heal: object({ atMs }),
  crash: object({
    ...timeAndNode,
    disk: defaulted("torn: the last commits are lost", choice(diskFates), "kept"),
    stays,
  }),
  restart: object(timeAndNode),
  move,
  pause: object({ ...timeAndNode, stays }),
  resume: object(timeAndNode),
  clock: object({
    ...timeAndNode,
    // Timestamps have 48 bits of milliseconds, so a jump of three thousand years fits easily.
    jumpMs: key("how far the wall clock jumps", number(-1e12, 1e14)),
    untilMs,
    stays,
  }),
  slow: object({
    ...timeAndNode,
    factor: key("everything takes this much longer; 1 ends it", number(1, 1e6)),
    stays,
  }),
  block: object({ ...timeAndNode, stays }),
  unblock: object(timeAndNode),
  leave: object(timeAndNode),
  join,
  hostile: object({
    atMs,
    toMs: span.toMs,
    node: timeAndNode.node,
    ratePerSec: defaulted("damaged messages a second", number(0.001, 10_000), 20),
  }),
  schema: object({ ...timeAndNode, schema: key("CREATE statements, one per entry", statements) }),
  alter: object({ ...timeAndNode, change: key("selects the schema change", integer(0, 1e9)) }),
  canary: object({
    ...timeAndNode,
    seconds: key("how much later the other nodes apply changes", integer(0, 3600)),
  }),
  forget: object(timeAndNode),
  bitrot: object(timeAndNode),
  random: refine(nemesis, checkSpan),
  call: callFault,
  trigger,
  swarm,
  ...hostFaults,
};

const anyFault = refine(byKind(kinds), (fault: Fault, path): Fault => {
  if (fault.kind === "random") return fault;
  const [name, endMs] =
    "toMs" in fault ? ["toMs", fault.toMs] : ["untilMs", "untilMs" in fault ? fault.untilMs : null];
  if (endMs == null) return fault;
  if (endMs < fault.atMs)
    throw new ScenarioError(at(path, name), `${endMs} is before atMs ${fault.atMs}; swap them`);
  if (fault.stays !== true) return fault;
  const problem = "a fault that stays cannot have an end time; remove one of them";
  throw new ScenarioError(at(path, name), problem);
});

/** The times of the joins. They are needed before validation, because they determine which node numbers are valid. */
export function joinTimes(json: unknown): number[] {
  if (!Array.isArray(json)) return [];
  return json.filter((item) => item?.kind === "join").map((item) => item.atMs);
}

export const faults: Format<Fault[], TimeContext & NodesContext & NetworkContext> = {
  schema: list(anyFault).schema,
  read(json, path, context) {
    const joinsMs = joinTimes(json);
    const initialNodes = context.nodeCount - joinsMs.length;
    let next = initialNodes;
    return readArray(json, path).map((item, i) => {
      const countNodes = (): number =>
        initialNodes + joinsMs.filter((ms) => ms <= (item as { atMs: number }).atMs).length;
      const fault = anyFault.read(item, `${path}[${i}]`, { ...context, next, countNodes });
      if (fault.kind === "join") next++;
      return fault;
    });
  },
};

/**
 * A fault that a module begins at `nowMs`. It may end after the run does, since the end time is
 * computed.
 */
export function readFaultNow(
  json: unknown,
  nowMs: number,
  { network, durationMs }: Scenario,
  nodeCount: number,
): Fault {
  const given = anyObject.read(json, "fault", null);
  if ("atMs" in given)
    throw new ScenarioError("fault.atMs", "unknown key; the fault begins now, so remove it");
  const single = Object.keys(kinds).filter((kind) => kind !== "random" && kind !== "swarm");
  if (given["kind"] !== undefined) readOneOf(given["kind"], "fault.kind", single);
  const timed: Record<string, unknown> = { ...given, atMs: nowMs };
  for (const name of ["untilMs", "toMs"]) {
    const endMs = given[name];
    if (typeof endMs !== "number") continue;
    if (endMs < nowMs) {
      throw new ScenarioError(
        at("fault", name),
        `${endMs} is in the past, as it is now ${nowMs} ms; for a duration write sim.nowMs + ${endMs}`,
      );
    }
    timed[name] = Math.min(endMs, durationMs);
  }
  const context = { durationMs, nodeCount, network, next: nodeCount, countNodes: () => nodeCount };
  return anyFault.read(timed, "fault", context);
}
