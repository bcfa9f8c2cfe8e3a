/** Lists the built-in workloads by name, and validates the options with which a user's module chooses one. */
import {
  at,
  readBoolean,
  readInteger,
  readNumber,
  readObject,
  readOneOf,
} from "../scenario/json-reader.ts";
import { maxCopies } from "../scenario/scenario.ts";
import { counter } from "./counter.ts";
import { kv } from "./kv.ts";
import { lock } from "./lock.ts";
import { log } from "./log.ts";
import { set } from "./set.ts";
import { uniqueIds } from "./unique-ids.ts";
import type { Workload, WorkloadName, WorkloadOptions } from "./workload.ts";

type Entry = readonly [make: (options: WorkloadOptions) => Workload, ...(keyof WorkloadOptions)[]];

const workloads: Readonly<Record<WorkloadName, Entry>> = {
  "unique-ids": [uniqueIds],
  broadcast: [set],
  counter: [counter, "decrements"],
  set: [set, "removes", "addWins"],
  log: [log, "staleReads"],
  kv: [kv, "keys", "cas"],
  lock: [lock, "keys", "leaseMs", "exclusive"],
};

const hourMs = 3_600_000;

/** Reads a module's `workload`. @throws ScenarioError */
export function readWorkloadOptions(given: unknown, params: unknown): WorkloadOptions {
  const chosen: unknown = typeof given === "function" ? given(params) : given;
  const options = (
    typeof chosen === "object" ? { ...chosen } : { name: chosen }
  ) as WorkloadOptions;
  const names = Object.keys(workloads) as WorkloadName[];
  const [, ...own] = workloads[readOneOf(options.name, "workload", names)];
  const o = readObject(options, "workload", ["name", "clients", "pauseMs", "timeoutMs", ...own]);
  for (const [key, value] of Object.entries(o)) {
    const path = at("workload", key);
    if (key === "name" || value === undefined) continue;
    if (key.endsWith("Ms")) readNumber(value, path, 1, hourMs);
    else if (key === "clients" || key === "keys") readInteger(value, path, 1, maxCopies);
    else readBoolean(value, path);
  }
  return options;
}

export function workloadOf(options: WorkloadOptions): Workload {
  return workloads[options.name][0](options);
}
