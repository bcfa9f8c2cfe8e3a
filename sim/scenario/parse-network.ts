/** Parses the `nodes`, `network` and `clocks` of a scenario file. */
import { nearest } from "../../core/base/nearest.ts";
import { regionNames } from "../network/regions.ts";
import {
  annotate,
  choice,
  defaulted,
  either,
  type Format,
  integer,
  key,
  nonEmptyList,
  nullable,
  number,
  object,
  optional,
  orNull,
  refine,
  text,
} from "./format.ts";
import { at, type JsonObject, readObject, ScenarioError, show } from "./json-reader.ts";
import { delay, matrix } from "./parse-matrix.ts";
import { maxNodes, type NetworkSpec, type NodeSpec } from "./scenario.ts";

export const loss = probability("a datagram is lost");

function probability(event: string): Format<number> {
  return defaulted(`probability that ${event}`, number(0, 1, "a probability"), 0);
}

const delays = {
  fixed: refine(delay, (ms) => ({ min: ms, max: ms })),
  uniform: refine(
    object({ min: key("the shortest delay", delay), max: key("the longest delay", delay) }),
    ({ min, max }, path) => {
      if (min > max) throw new ScenarioError(path, `min ${min} is above max ${max}; swap them`);
      return { min, max };
    },
  ),
  tailed: refine(
    object({ median: key("the usual delay", delay), p99: key("1 in 100 is longer", delay) }),
    ({ median, p99 }, path) => {
      if (median <= 0) throw new ScenarioError(at(path, "median"), "must be above 0");
      if (median <= p99) return { median, p99 };
      throw new ScenarioError(path, `median ${median} is above p99 ${p99}; swap them`);
    },
  ),
};

const world: Format<"world"> = {
  schema: { enum: ["world"] },
  read(json, path) {
    if (json === "world") return json;
    throw new ScenarioError(path, `the only supported model is "world", not ${show(json)}`);
  },
};

function formOfLatency(json: unknown, path: string): keyof typeof delays | "geo" {
  if (typeof json === "number") return "fixed";
  if (typeof json === "string" || Array.isArray(json) || (json as JsonObject | null)?.["matrix"]) {
    throw new ScenarioError(
      path,
      `must be a number or an object such as {"min": 1, "max": 5}, not ${show(json)}; a matrix goes in network.latencyMatrix`,
    );
  }
  const forms = { min: "uniform", max: "uniform", median: "tailed", p99: "tailed", geo: "geo" };
  const given = readObject(json, path, Object.keys(forms));
  const used = new Set(
    Object.entries(forms).flatMap(([name, form]) => (given[name] === undefined ? [] : form)),
  );
  if (used.size === 1) return [...used][0] as "uniform" | "tailed" | "geo";
  throw new ScenarioError(
    path,
    `must be {"min","max"}, {"median","p99"} or {"geo":"world"}, not ${show(json)}`,
  );
}

export const linkLatency = either(delays, (json, path) => {
  const form = formOfLatency(json, path);
  if (form !== "geo") return form;
  throw new ScenarioError(path, 'a link takes {"min","max"} or {"median","p99"}');
});

const bandwidth = number(1000, 1e12);
const nodeBandwidth = optional(
  "of a node in each direction, shared by its links",
  orNull(bandwidth, undefined),
);

const networkKeys = object({
  latencyMs: defaulted(
    "one-way delay; with a latencyMatrix it is added, and 0 by default",
    either({ ...delays, geo: object({ geo: key("by distance", world) }) }, formOfLatency),
    { min: 1, max: 5 },
  ),
  latencyMatrix: optional(
    "measured one-way delays from row to column, or a CSV file of them",
    orNull(matrix, undefined),
  ),
  loss,
  duplicate: probability("a datagram arrives twice"),
  corrupt: probability("a datagram is damaged"),
  bandwidthBytesPerSec: nullable("of each directed link", bandwidth),
  nodeBandwidthBytesPerSec: nodeBandwidth,
  connections: optional("quic: they retransmit and time out", choice(["simple", "quic"]), "simple"),
});

export const network = refine(networkKeys, (spec, path, _, json): NetworkSpec => {
  if (spec.latencyMatrix === undefined) return spec;
  if ("geo" in spec.latencyMs)
    throw new ScenarioError(path, 'takes either a latencyMatrix or {"geo":"world"}; remove one');
  const isAdded = (json as JsonObject)["latencyMs"] != null;
  return isAdded ? spec : { ...spec, latencyMs: { min: 0, max: 0 } };
});

export interface NetworkContext {
  readonly network: NetworkSpec;
}

export interface NewNodeContext extends NetworkContext {
  /** The number that the new node gets. */
  readonly next: number;
}

/** In characters, since member names are at most 255 bytes on the wire. */
const maxLength = 60;

const name = refine(annotate(text, { minLength: 1, maxLength }), (given, path) => {
  if (given !== "" && given.length <= maxLength) return given;
  throw new ScenarioError(path, `must have 1 to ${maxLength} characters`);
});

export const region = refine(
  annotate(text, { maxLength }),
  (given, path, context: NetworkContext) => {
    const known = regionsOf(context.network);
    if (known?.includes(given) === false) {
      const near = nearest(given, known);
      const hint =
        near === null ? `the regions are ${known.join(", ")}` : `did you mean "${near}"?`;
      const model = known === regionNames ? "world model" : "latency matrix";
      throw new ScenarioError(path, `"${given}" is not a region of the ${model}; ${hint}`);
    }
    if (given.length <= maxLength) return given;
    throw new ScenarioError(path, `must have at most ${maxLength} characters`);
  },
);

export const nameAndRegion = {
  name: defaulted("the node's name", name, ({ next }: NewNodeContext) => `n${next}`),
  region: defaulted("the node's region", region, (context: NewNodeContext) =>
    defaultRegion(context.next, context.network),
  ),
};

export function defaultRegion(n: number, spec: NetworkSpec): string {
  const known = regionsOf(spec);
  return known?.[n % known.length] ?? "local";
}

/** The known region names; undefined if delays do not depend on regions. */
function regionsOf({ latencyMs, latencyMatrix }: NetworkSpec): readonly string[] | undefined {
  return "geo" in latencyMs ? regionNames : latencyMatrix?.regions;
}

const countedNodes = refine(integer(1, maxNodes), (length, _, context: NetworkContext) =>
  Array.from({ length }, (__, n) => ({ name: `n${n}`, region: defaultRegion(n, context.network) })),
);

const nodeSpec = object({ ...nameAndRegion, bandwidthBytesPerSec: nodeBandwidth });

const listedNodes = refine(
  nonEmptyList({ schema: nodeSpec.schema, read: (json) => json }),
  (items, path, context: NetworkContext): NodeSpec[] => {
    if (items.length > maxNodes) throw new ScenarioError(path, `at most ${maxNodes} nodes`);
    const numbers = new Map<string, number>();
    return items.map((item, n) => {
      const node = nodeSpec.read(item, `${path}[${n}]`, { network: context.network, next: n });
      if (numbers.has(node.name)) {
        throw new ScenarioError(
          `${path}[${n}].name`,
          `"${node.name}" is already the name of node ${numbers.get(node.name)}; names must be unique`,
        );
      }
      numbers.set(node.name, n);
      return node;
    });
  },
);

export const nodes = either({ countedNodes, listedNodes }, (json, path) => {
  if (typeof json === "number") return "countedNodes";
  if (Array.isArray(json)) return "listedNodes";
  throw new ScenarioError(path, `must be a number or a list of nodes, not ${show(json)}`);
});

export const clocks = object({
  skewMsMax: defaulted("how far each may be off", number(0, 1e11), 0),
  driftPpmMax: defaulted("how fast each may drift", number(0, 100_000), 0),
  timerDriftPpmMax: optional("how fast timers and both clocks may drift", number(0, 500_000), 0),
});
