/** Validates a user's module before the simulation starts, and fills its defaults into a scenario. */
import { checkOwnModule, checkPatinasFault, forOwnProtocol } from "../protocol/fit.ts";
import {
  at,
  readArray,
  readBoolean,
  readInteger,
  readObject,
  readOneOf,
  readString,
  ScenarioError,
  show,
} from "../scenario/json-reader.ts";
import { readSchema } from "../scenario/parse-schemas.ts";
import { mergeSettings, protocolSettings } from "../scenario/parse-settings.ts";
import { maxCopies, type Scenario } from "../scenario/scenario.ts";
import { workloadTable } from "../workloads/in-sql.ts";
import { readWorkloadOptions } from "../workloads/read-workload.ts";
import type { SimModule, Steps } from "./api.ts";
import { frozenCopy } from "./read-only.ts";
import { readStatements } from "./statements.ts";
import { readTolerance } from "./tolerance.ts";
import { whyNotPolicies } from "../../core/crdt/custom-policy.ts";
import { policyWorkloads } from "./policies.ts";
import { checkProgram, checkProgramsFit } from "./programs.ts";
import { fitNodes, wholeDefaultsOf } from "../scenario/whole-nodes.ts";

const namedFunctions = [
  "filters",
  "always",
  "eventually",
  "finally",
  "sometimes",
  "metrics",
] as const;
const singleFunctions = ["state", "observe", "dissemination", "detector", "protocol"] as const;
export const moduleKeys = [
  "schema",
  "policies",
  "setup",
  "params",
  "settings",
  "workload",
  "tolerates",
  "clients",
  "programs",
  "nodeSettings",
  "voters",
  "faults",
  ...namedFunctions,
  ...singleFunctions,
];

/** @throws ScenarioError that names the key */
export function readModule(given: unknown): SimModule {
  if (typeof given !== "object" || given === null || Array.isArray(given)) {
    const what = typeof given === "function" ? "a function" : show(given);
    throw new ScenarioError(
      "",
      `a module must be an object such as { clients, always }, not ${what}`,
    );
  }
  const o = readObject(given, "", moduleKeys);
  checkOwnModule(o);
  const why = whyNotPolicies(o["policies"] ?? {});
  if (why !== null) throw new ScenarioError("", why);
  for (const key of singleFunctions) if (o[key] !== undefined) checkFunction(o[key], key);
  for (const key of namedFunctions) {
    for (const [name, value] of namedIn(o[key], key)) checkFunction(value, at(key, name));
  }
  for (const [name, run] of namedIn(o["faults"], "faults")) checkScript(run, at("faults", name));
  for (const [name, client] of namedIn(o["clients"], "clients")) {
    const path = at("clients", name);
    if (typeof client !== "object") checkScript(client, path);
    else {
      const { count, run, finish = false } = readObject(client, path, ["count", "run", "finish"]);
      readBoolean(finish, at(path, "finish"));
      readInteger(count, at(path, "count"), 0, maxCopies);
      checkScript(run, at(path, "run"));
    }
  }
  for (const [name, program] of namedIn(o["programs"], "programs"))
    checkProgram(program, at("programs", name));
  wholeDefaultsOf(o);
  for (const [name, value] of namedIn(o["params"], "params")) checkJson(value, at("params", name));
  if (o["settings"] !== undefined) protocolSettings.read(o["settings"], "settings", null);
  if (o["setup"] !== undefined) readStatements(o["setup"], "setup");
  readArray(o["schema"] ?? [], "schema").forEach((sql, i) => readString(sql, `schema[${i}]`));
  if (o["workload"] !== undefined) readWorkloadOptions(o["workload"], o["params"] ?? {});
  readTolerance(o["tolerates"], 1);
  return o as SimModule;
}

function namedIn(value: unknown, path: string): [string, unknown][] {
  if (value === undefined) return [];
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new ScenarioError(path, `must be an object of names, as in ${path}: { name: … }`);
  }
  return Object.entries(value);
}

/** Checks that a parameter is valid JSON: it is written into traces and shrunk scenarios, which must repeat the run. */
function checkJson(value: unknown, path: string): void {
  const isPlain = (value as object | null | undefined)?.constructor === Object;
  if (Array.isArray(value) || isPlain) {
    for (const [key, inner] of Object.entries(value as object)) checkJson(inner, at(path, key));
  } else if (
    value !== null &&
    !Number.isFinite(value) &&
    !/^(string|boolean)$/.test(typeof value)
  ) {
    throw new ScenarioError(
      path,
      "must be a number, text, true, false, null, or a list or object of these",
    );
  }
}

function checkFunction(value: unknown, path: string): void {
  if (typeof value !== "function") {
    throw new ScenarioError(path, `must be a function, not ${show(value)}`);
  }
  if (value.constructor.name.startsWith("Async")) {
    throw new ScenarioError(path, "must not be async: a run does not wait for promises");
  }
}

function checkScript(value: unknown, path: string): void {
  if (typeof value === "function" && !value.constructor.name.startsWith("Async")) return;
  throw new ScenarioError(path, scriptForm);
}

/**
 * Checks what a script has returned.
 * @throws ScenarioError unless it is a generator
 */
export function readScript(made: unknown): Steps<unknown> {
  const steps = made as Partial<Steps<unknown>> | undefined;
  if (steps?.[Symbol.iterator] !== undefined && steps.next !== undefined)
    return steps as Steps<unknown>;
  // An async function keeps running on its own, and its first error would crash the process.
  if (made instanceof Promise) made.catch(() => {});
  throw new ScenarioError("", scriptForm);
}

const scriptForm =
  "must be a generator that waits with yield*, not await: *name(client) { yield* client.sleep(10); }; async code belongs under programs";

/**
 * The scenario with the module's schema, and with its defaults for what the scenario leaves open. The result has
 * `clients` in any case, so that it is not run without the module by mistake.
 * @throws ScenarioError if the scenario names something that the module does not have
 */
export function withModule(written: Scenario, module: SimModule | undefined): Scenario {
  const given = fitNodes(written, module);
  if (module?.protocol === undefined)
    given.faults.forEach((fault, i) => checkPatinasFault(fault, `faults[${i}]`));
  if (module === undefined) {
    policyWorkloads(given);
    const key = (["clients", "params", "off", "calls"] as const).find(
      (one) => given[one] !== undefined,
    );
    if (key === undefined) return given;
    throw new ScenarioError(key, "requires a module, but none was given: add --use FILE");
  }
  const scenario = module.protocol === undefined ? given : forOwnProtocol(given);
  checkProgramsFit(scenario, module.programs ?? {});
  const clients: Record<string, number> = {};
  for (const [name, client] of Object.entries(module.clients ?? {})) {
    clients[name] = typeof client === "function" ? 1 : client.count;
  }
  const params = (module.params ?? {}) as Readonly<Record<string, unknown>>;
  checkNames(scenario.clients, "clients", clients);
  checkNames(scenario.params, "params", params);
  checkTypes(scenario.params ?? {}, params, "params");
  scenario.off?.forEach((name, i) => readOneOf(name, `off[${i}]`, switchesOf(module)));
  if (module.workload !== undefined)
    readWorkloadOptions(module.workload, { ...params, ...scenario.params });
  else if (scenario.calls !== undefined)
    throw new ScenarioError("calls", "the module has no workload: add --workload NAME");
  const settings = mergeSettings(module.settings, scenario.settings, scenario.profile);
  const isBaseline = module.workload !== undefined && module.protocol === undefined;
  const tables = [...(module.schema ?? []), ...(isBaseline ? [workloadTable] : [])];
  const added = (schema: readonly string[]): readonly string[] => {
    const more = tables.filter((sql) => !schema.includes(sql));
    return more.length === 0 ? schema : readSchema([...schema, ...more], "schema").schema;
  };
  const schema = added(scenario.schema);
  const edits = policyWorkloads({ ...scenario, schema }, module.policies);
  // A scenario with `clients` has been completed before, and perhaps shrunk since.
  const isDriven = (scenario.clients ?? module.clients) !== undefined;
  return {
    ...scenario,
    schema,
    workload: isDriven ? scenario.workload : [...scenario.workload, ...edits],
    // The scenario's own writes are dropped, as they are for a custom protocol, so that both carry the same load.
    ...(isBaseline && { workload: [] }),
    faults: scenario.faults.map((fault) =>
      fault.kind === "schema" ? { ...fault, schema: added(fault.schema) } : fault,
    ),
    ...(settings === undefined ? {} : { settings }),
    params: frozenCopy({ ...params, ...scenario.params }),
    clients: { ...clients, ...scenario.clients },
  };
}

/** What a scenario's `off` may list. */
export function switchesOf({ faults = {}, filters = {} }: SimModule): string[] {
  return [
    ...Object.keys(faults).map((name) => at("faults", name)),
    ...Object.keys(filters).map((name) => at("filters", name)),
  ];
}

function checkNames(given: object | undefined, path: string, known: object): void {
  const [first] = Object.keys(given ?? {});
  if (first === undefined) return;
  const names = Object.keys(known);
  if (names.length === 0) throw new ScenarioError(at(path, first), `the module has no ${path}`);
  readObject(given, path, names);
}

/**
 * Checks that parameters have the types of their defaults, since the string "False", for example, is truthy. Null is
 * accepted for every type, as a value and as a default.
 */
function checkTypes(given: unknown, usual: unknown, path: string): void {
  if ((given ?? null) === null || (usual ?? null) === null) return;
  const type = typeName(usual);
  if (typeName(given) !== type) {
    throw new ScenarioError(
      path,
      `must be ${type} like its default ${show(usual)}, not ${show(given)}; a parameter of several types needs the default null`,
    );
  }
  if (typeof given !== "object") return;
  const isUniform = Array.isArray(usual) && new Set(usual.map(typeName)).size === 1;
  const defaults = new Map(Object.entries(usual as object));
  for (const [key, inner] of Object.entries(given as object)) {
    checkTypes(inner, defaults.get(key) ?? (isUniform ? usual[0] : null), at(path, key));
  }
}

function typeName(value: unknown): string {
  if (Array.isArray(value)) return "a list";
  if (typeof value === "object") return "an object";
  if (typeof value === "boolean") return "true or false";
  return typeof value === "string" ? "text" : `a ${typeof value}`;
}
