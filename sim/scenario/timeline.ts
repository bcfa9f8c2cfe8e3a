/**
 * Checks that a scenario's faults are consistent over time: for example, that no node crashes while it is already down.
 */
import { unreachable } from "../../core/base/assert.ts";
import { ScenarioError } from "./json-reader.ts";
import type { Fault, Scenario, Workload } from "./scenario.ts";
import { isHostFault } from "./host-faults.ts";

type RunState = "running" | "crashed" | "paused" | "left";

interface NodeHistory {
  /** When the node joins; 0 for an initial node. */
  readonly fromMs: number;
  runState: RunState;
  blocked: boolean;
  hostileUntilMs: number;
  /** The index of the join that gives it another node's address; −1 if it has its own. */
  readonly twinBy: number;
  /** The index of the fault that last set `runState`, for error messages. */
  by: number;
}

/** @throws ScenarioError naming the later of two entries that contradict one another. */
export function checkTimeline(
  faults: readonly Fault[],
  workload: readonly Workload[],
  initialNodes: number,
): void {
  const nodes: NodeHistory[] = [];
  const add = (fromMs: number, twinBy: number): void => {
    nodes.push({ fromMs, runState: "running", blocked: false, hostileUntilMs: -1, twinBy, by: -1 });
  };
  for (let n = 0; n < initialNodes; n++) add(0, -1);
  let lastJoinMs = 0;
  faults.forEach((fault, i) => {
    if (fault.kind !== "join") return;
    if (fault.atMs < lastJoinMs) {
      throw new ScenarioError(
        `faults[${i}].atMs`,
        "joins are numbered in the order of the list; put the earlier one first",
      );
    }
    lastJoinMs = fault.atMs;
    add(fault.atMs, fault.address === null ? -1 : i);
  });
  for (const index of inTimeOrder(faults)) stepFault(faults[index] as Fault, index, nodes);
  checkStaying(faults);
  checkTwins(faults, nodes);
  workload.forEach((work, i) => {
    if (work.kind === "random") return;
    const fromMs = nodes[work.node]?.fromMs ?? 0;
    if (work.atMs < fromMs) {
      throw new ScenarioError(
        `workload[${i}].node`,
        `node ${work.node} joins only at ${fromMs} ms; write to it after that`,
      );
    }
  });
}

/** Random faults and workloads stop at `durationMs`, so only single faults and writes may come later. */
export function checkLateEntries({ durationMs, lateUntilMs, faults, workload }: Scenario): void {
  if (lateUntilMs === undefined) return;
  for (const [key, entries] of Object.entries({ faults, workload }))
    for (const [i, entry] of entries.entries()) {
      const toMs = "toMs" in entry ? entry.toMs : entry.kind === "trigger" ? entry.atMs : 0;
      const crosses =
        "untilMs" in entry && entry.atMs <= durationMs && (entry.untilMs ?? 0) > durationMs;
      if (toMs <= durationMs && !crosses) continue;
      throw new ScenarioError(`${key}[${i}]`, `must end by durationMs, which is ${durationMs}`);
    }
}

/** For each kind of fault, the later faults on the same node that would end it. */
export const endedBy: Readonly<Partial<Record<Fault["kind"], readonly Fault["kind"][]>>> = {
  crash: ["restart"],
  pause: ["resume", "crash"],
  block: ["unblock", "crash", "leave", "move"],
  slow: ["slow"],
};

function checkStaying(faults: readonly Fault[]): void {
  const staying: [index: number, fault: NodeFault][] = [];
  for (const index of inTimeOrder(faults)) {
    const fault = faults[index] as Fault;
    if (!("node" in fault)) continue;
    for (const [by, { kind, node }] of staying) {
      if (node !== fault.node || endedBy[kind]?.includes(fault.kind) !== true) continue;
      throw new ScenarioError(
        `faults[${index}]`,
        `would end the ${kind} of node ${node}, which stays (faults[${by}]); remove one of them`,
      );
    }
    if (fault.stays === true) staying.push([index, fault]);
  }
}

/** Two nodes at one address never agree on who owns it, so the second must leave before the final checks. */
function checkTwins(faults: readonly Fault[], nodes: readonly NodeHistory[]): void {
  const random = faults.findIndex(({ kind }) => kind === "random");
  nodes.forEach(({ runState, twinBy }, n) => {
    if (twinBy < 0) return;
    const path = `faults[${twinBy}].address`;
    if (runState !== "left") {
      throw new ScenarioError(
        path,
        `node ${n} must leave before the end: two nodes have its address`,
      );
    }
    if (random >= 0) {
      throw new ScenarioError(
        path,
        `faults[${random}], which is random, might keep node ${n} from leaving; remove one of them`,
      );
    }
  });
}

/** Indexes of the faults in the order in which they happen; at the same time, the order of the list. */
function inTimeOrder(faults: readonly Fault[]): number[] {
  const startOf = (i: number): number => {
    const fault = faults[i] as Fault;
    return fault.kind === "random" ? fault.fromMs : fault.atMs;
  };
  return faults.map((_, i) => i).sort((a, b) => startOf(a) - startOf(b) || a - b);
}

function stepFault(fault: Fault, index: number, nodes: NodeHistory[]): void {
  const path = `faults[${index}]`;
  switch (fault.kind) {
    case "partition":
      for (const group of fault.groups) for (const n of group) existing(nodes, n, fault, path);
      return;
    case "link":
      existing(nodes, fault.from, fault, `${path}.from`);
      existing(nodes, fault.to, fault, `${path}.to`);
      return;
    case "heal":
    case "join":
    case "random":
    case "call":
    case "trigger":
    case "swarm":
      return;
    default:
      stepNode(fault, `${path}.node`, index, existing(nodes, fault.node, fault, `${path}.node`));
  }
}

function existing(
  nodes: NodeHistory[],
  n: number,
  fault: Fault & { atMs: number },
  path: string,
): NodeHistory {
  const node = nodes[n] as NodeHistory;
  if (fault.atMs < node.fromMs) {
    throw new ScenarioError(path, `node ${n} joins only at ${node.fromMs} ms`);
  }
  return node;
}

type NodeFault = Extract<Fault, { node: number }>;

function stepNode(fault: NodeFault, path: string, index: number, node: NodeHistory): void {
  const refuse = (why: string): never => {
    const cause = node.by < 0 ? "" : ` (since faults[${node.by}])`;
    throw new ScenarioError(path, `node ${fault.node} ${why} at ${fault.atMs} ms${cause}`);
  };
  const become = (runState: RunState): void => {
    node.runState = runState;
    node.by = index;
  };
  if (isHostFault(fault)) return;
  const { runState } = node;
  switch (fault.kind) {
    case "crash":
      // A node may crash while leaving; if it has already left, nothing happens.
      if (runState === "crashed") refuse("has already crashed; restart it first");
      node.blocked = false;
      become("crashed");
      return;
    case "restart":
      if (runState === "running" || runState === "paused") refuse("is running; crash it first");
      become("running");
      return;
    case "pause":
      if (runState !== "running") refuse(`is ${runState}; only a running node can be paused`);
      become("paused");
      return;
    case "resume":
      if (runState !== "paused") refuse(`is ${runState}, not paused`);
      become("running");
      return;
    case "block":
      if (node.blocked) refuse("is blocked already; unblock it first");
      if (runState === "crashed" || runState === "left") refuse(`is ${runState}; restart it first`);
      node.blocked = true;
      return;
    case "unblock":
      if (!node.blocked) refuse("is not blocked");
      node.blocked = false;
      return;
    case "leave":
      if (runState !== "running") refuse(`is ${runState}; only a running node can leave`);
      node.blocked = false;
      become("left");
      return;
    case "move":
      if (runState !== "running") refuse(`is ${runState}; only a running node can move`);
      node.blocked = false;
      return;
    case "clock":
    case "slow":
    case "schema":
    case "alter":
    case "canary":
      return;
    case "forget":
      if (runState === "running" || runState === "paused") refuse("is running; crash it first");
      return;
    case "bitrot":
      if (runState === "crashed" || runState === "left")
        refuse(`is ${runState}; corruption would go unnoticed`);
      return;
    case "hostile":
      if (fault.atMs < node.hostileUntilMs)
        refuse("is already hostile; start this fault after the earlier one ends");
      node.hostileUntilMs = fault.toMs;
      return;
    default:
      unreachable(fault);
  }
}
