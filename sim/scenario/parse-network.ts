/** The `nodes`, `network` and `clocks` of a scenario file. */
import type { LatencySpec } from "../network/latency.ts";
import { regionNames } from "../network/regions.ts";
import {
  at,
  type JsonObject,
  readArray,
  readInteger,
  readNumber,
  readObject,
  readOneOf,
  readString,
  required,
  ScenarioError,
  show,
} from "./json-reader.ts";
import { nearest } from "../../core/base/nearest.ts";
import { readMatrix } from "./parse-matrix.ts";
import type { NetworkSpec, NodeSpec, Scenario } from "./scenario.ts";
import { maxNodes } from "./scenario.ts";

/** The largest latency, one hour: a longer one is probably in the wrong unit. */
export const maxLatencyMs = 3_600_000;

export function readNetwork(json: unknown): NetworkSpec {
  const path = "network";
  const o = readObject(json ?? {}, path, [
    "latencyMs",
    "latencyMatrix",
    "loss",
    "duplicate",
    "corrupt",
    "bandwidthBytesPerSec",
    "nodeBandwidthBytesPerSec",
    "connections",
  ]);
  const matrix = o["latencyMatrix"] ?? null;
  const usual = matrix === null ? { min: 1, max: 5 } : { min: 0, max: 0 };
  const latencyMs = readLatency(o["latencyMs"] ?? usual, at(path, "latencyMs"));
  if (matrix !== null && "geo" in latencyMs) {
    throw new ScenarioError(path, 'takes either a latencyMatrix or {"geo":"world"}; remove one');
  }
  return {
    latencyMs,
    ...(matrix === null ? {} : { latencyMatrix: readMatrix(matrix, maxLatencyMs) }),
    loss: readProbability(o["loss"], at(path, "loss")),
    duplicate: readProbability(o["duplicate"], at(path, "duplicate")),
    corrupt: readProbability(o["corrupt"], at(path, "corrupt")),
    bandwidthBytesPerSec: null,
    ...readBandwidth(o, path, "bandwidthBytesPerSec"),
    ...readBandwidth(o, path, "nodeBandwidthBytesPerSec"),
    ...(o["connections"] === undefined
      ? {}
      : {
          connections: readOneOf(o["connections"], at(path, "connections"), [
            "simple",
            "quic",
          ] as const),
        }),
  };
}

/** The key with its value, or nothing if the bandwidth is unlimited. */
function readBandwidth(o: JsonObject, path: string, key: string): Record<string, number> {
  return (o[key] ?? null) === null ? {} : { [key]: readNumber(o[key], at(path, key), 1000, 1e12) };
}

export function readProbability(json: unknown, path: string): number {
  return readNumber(json ?? 0, path, 0, 1, "a probability");
}

/** A fixed delay, `{min,max}`, `{median,p99}` or `{geo:"world"}`. */
export function readLatency(json: unknown, path: string): LatencySpec {
  if (typeof json === "number") {
    const fixed = readNumber(json, path, 0, maxLatencyMs);
    return { min: fixed, max: fixed };
  }
  if (typeof json === "string" || Array.isArray(json) || (json as JsonObject | null)?.["matrix"]) {
    throw new ScenarioError(
      path,
      `must be a number or an object such as {"min": 1, "max": 5}, not ${show(json)}; a matrix goes in network.latencyMatrix`,
    );
  }
  const o = readObject(json, path, ["min", "max", "median", "p99", "geo"]);
  const number = (key: string): number =>
    readNumber(required(o[key], at(path, key)), at(path, key), 0, maxLatencyMs);
  const forms = [["min", "max"], ["median", "p99"], ["geo"]].filter((form) =>
    form.some((key) => o[key] !== undefined),
  );
  if (forms.length !== 1) {
    throw new ScenarioError(
      path,
      `must be {"min","max"}, {"median","p99"} or {"geo":"world"}, not ${show(json)}`,
    );
  }
  if (o["geo"] !== undefined) {
    if (o["geo"] !== "world") {
      throw new ScenarioError(
        at(path, "geo"),
        `the only supported model is "world", not ${show(o["geo"])}`,
      );
    }
    return { geo: "world" };
  }
  if (o["min"] !== undefined || o["max"] !== undefined) {
    const min = number("min");
    const max = number("max");
    if (min > max) throw new ScenarioError(path, `min ${min} is above max ${max}; swap them`);
    return { min, max };
  }
  const median = number("median");
  const p99 = number("p99");
  if (median <= 0) throw new ScenarioError(at(path, "median"), "must be above 0");
  if (median > p99) {
    throw new ScenarioError(path, `median ${median} is above p99 ${p99}; swap them`);
  }
  return { median, p99 };
}

export function readNodes(json: unknown, network: NetworkSpec): NodeSpec[] {
  const path = "nodes";
  const value = required(json, path);
  if (typeof value === "number") {
    const count = readInteger(value, path, 1, maxNodes);
    return Array.from({ length: count }, (_, n) => ({
      name: `n${n}`,
      region: defaultRegion(n, network),
    }));
  }
  if (!Array.isArray(value)) {
    throw new ScenarioError(path, `must be a number or a list of nodes, not ${show(value)}`);
  }
  const list = readArray(value, path);
  if (list.length === 0) throw new ScenarioError(path, "must not be empty");
  if (list.length > maxNodes) throw new ScenarioError(path, `at most ${maxNodes} nodes`);
  const nodes = list.map((item, n) => readNode(item, `${path}[${n}]`, n, network));
  const names = new Map<string, number>();
  nodes.forEach(({ name }, n) => {
    const other = names.get(name);
    if (other !== undefined) {
      throw new ScenarioError(
        `${path}[${n}].name`,
        `"${name}" is already the name of node ${other}; names must be unique`,
      );
    }
    names.set(name, n);
  });
  return nodes;
}

function readNode(json: unknown, path: string, n: number, network: NetworkSpec): NodeSpec {
  const o = readObject(json, path, ["name", "region", "bandwidthBytesPerSec"]);
  return {
    name: readName(o["name"], at(path, "name"), n),
    region: readRegion(o["region"], at(path, "region"), n, network),
    ...readBandwidth(o, path, "bandwidthBytesPerSec"),
  };
}

/** The longest node name in characters, since member names are at most 255 bytes on the wire. */
export const maxNameLength = 60;

export function readName(json: unknown, path: string, n: number): string {
  const name = readString(json ?? `n${n}`, path);
  if (name === "" || name.length > maxNameLength) {
    throw new ScenarioError(path, `must have 1 to ${maxNameLength} characters`);
  }
  return name;
}

export function readRegion(json: unknown, path: string, n: number, network: NetworkSpec): string {
  const region = readString(json ?? defaultRegion(n, network), path);
  const known = regionsOf(network);
  if (known?.includes(region) === false) {
    const near = nearest(region, known);
    const hint = near === null ? `the regions are ${known.join(", ")}` : `did you mean "${near}"?`;
    const model = known === regionNames ? "world model" : "latency matrix";
    throw new ScenarioError(path, `"${region}" is not a region of the ${model}; ${hint}`);
  }
  if (region.length > maxNameLength) {
    throw new ScenarioError(path, `must have at most ${maxNameLength} characters`);
  }
  return region;
}

export function defaultRegion(n: number, network: NetworkSpec): string {
  const known = regionsOf(network);
  return known?.[n % known.length] ?? "local";
}

/** The known region names; undefined if delays do not depend on regions. */
function regionsOf({ latencyMs, latencyMatrix }: NetworkSpec): readonly string[] | undefined {
  return "geo" in latencyMs ? regionNames : latencyMatrix?.regions;
}

export function readClocks(json: unknown): Scenario["clocks"] {
  const path = "clocks";
  const o = readObject(json ?? {}, path, ["skewMsMax", "driftPpmMax", "timerDriftPpmMax"]);
  const timers = o["timerDriftPpmMax"];
  return {
    skewMsMax: readNumber(o["skewMsMax"] ?? 0, at(path, "skewMsMax"), 0, 1e11),
    driftPpmMax: readNumber(o["driftPpmMax"] ?? 0, at(path, "driftPpmMax"), 0, 100_000),
    ...(timers !== undefined && {
      timerDriftPpmMax: readNumber(timers, at(path, "timerDriftPpmMax"), 0, 500_000),
    }),
  };
}
