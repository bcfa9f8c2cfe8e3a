/** Parses the faults of a scenario that wait for a protocol step of a node, such as a send: `trigger` and `swarm`. */
import {
  choice,
  defaulted,
  flag,
  integer,
  key,
  list,
  nonEmptyList,
  number,
  object,
  optional,
  refine,
  text,
} from "./format.ts";
import { at, ScenarioError } from "./json-reader.ts";
import { node, type NodesContext, span } from "./parse-workload.ts";
import {
  diskFates,
  lateActions,
  maxDurationMs,
  messageActions,
  stepKinds,
  triggerActions,
} from "./scenario.ts";

/** The keys that only some actions have. */
const actionsWith: Readonly<Record<string, readonly string[]>> = {
  nodes: ["crash", "pause", "block", "clock", "isolate", "mute", "deafen", ...lateActions],
  message: lateActions,
  back: ["release", "replay"],
};

export const disks = nonEmptyList(choice(diskFates));

export const spare = optional(
  "the nodes that are left alone",
  refine(list(node), (nodes, path, { nodeCount }: NodesContext) => {
    if (new Set(nodes).size < nodeCount) return nodes;
    throw new ScenarioError(path, "lists every node, so no fault could begin");
  }),
);

const triggerKeys = object({
  atMs: span.fromMs,
  on: key("the step of a node that it waits for", choice(stepKinds)),
  name: optional("the step's name, such as a message's kind or role=leader; default: any", text),
  action: key("what happens to that node", choice(triggerActions)),
  forMs: defaulted("how long the fault lasts", number(0, maxDurationMs), 1000),
  afterMs: optional("delay between the step and the fault", number(0, maxDurationMs), 0),
  nodes: optional(
    "the nodes that it strikes; default: the one that takes the step",
    refine(nonEmptyList(node), (nodes) => [...new Set(nodes)]),
  ),
  message: optional("the kind of message to hold, release or replay; default: all", text),
  back: optional("which message of each sender and kind; 0 is the latest", integer(0, 1e9)),
  skip: optional("how many such steps pass first", integer(0, 1e9), 0),
  times: optional("how often it fires", integer(1, 1e9), 1),
  disk: optional("what a crash does to the disk", choice(diskFates), "torn"),
  heals: optional("it ends the faults of earlier triggers", flag, false),
  lags: optional(
    "the node's clock becomes slow and all others fast, within timerDriftPpmMax",
    flag,
    false,
  ),
  spare,
});

export const trigger = refine(triggerKeys, (fault, path) => {
  const { on, action } = fault;
  if (on !== "receive" && messageActions.includes(action)) {
    throw new ScenarioError(at(path, "on"), `must be "receive" for the action "${action}"`);
  }
  for (const [name, actions] of Object.entries(actionsWith)) {
    if (name in fault && !actions.includes(action))
      throw new ScenarioError(at(path, name), `needs one of the actions ${actions.join(", ")}`);
  }
  return fault;
});

const actions = nonEmptyList(choice(triggerActions));

export const swarm = object({
  atMs: span.fromMs,
  toMs: span.toMs,
  actions: defaulted("the actions to draw from", actions, triggerActions),
  disks: defaulted("what crashes may do to a disk", disks, ["torn", "torn", "kept"]),
  spare,
});
