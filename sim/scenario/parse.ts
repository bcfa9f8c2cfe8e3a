/** Parses a scenario file. An error is one line with the file, the key and how to fix it. */
import { describeJsonMistake } from "../../core/base/json-mistake.ts";
import { catalogSchema } from "./catalog-tables.ts";
import { measuredCosts } from "./cpu-costs.ts";
import {
  annotate,
  anyObject,
  choice,
  defaulted,
  flag,
  type Format,
  integer,
  key,
  keysOf,
  list,
  nullable,
  number,
  object,
  optional,
  orNull,
  refine,
  text,
  trueOrAbsent,
} from "./format.ts";
import { at, readInteger, readObject, readString, ScenarioError } from "./json-reader.ts";
import { faults, joinTimes } from "./parse-faults.ts";
import { clocks, network, type NetworkContext, nodes } from "./parse-network.ts";
import { readSchema, statements } from "./parse-schemas.ts";
import { mergeSettings, protocolSettings } from "./parse-settings.ts";
import { checkSpan, node, span, workload } from "./parse-workload.ts";
import type { CpuCosts, Scenario, ScenarioFile } from "./scenario.ts";
import { defaultSchema, maxCopies, maxDurationMs, untestedReasons } from "./scenario.ts";
import { checkLateEntries, checkTimeline } from "./timeline.ts";
import { checkWholeKeys, wholeKeys } from "./whole-nodes.ts";

export type ParsedScenario =
  | { readonly ok: true; readonly scenario: Scenario }
  /** `error` is one line that begins with the file's name. */
  | { readonly ok: false; readonly error: string };

const count = integer(0, 1e9);
const duration = (leastMs: number): Format<number> => number(leastMs, maxDurationMs);

const expectations = object({
  convergeWithinMs: defaulted("time allowed after the last fault is lifted", duration(0), 30_000),
  violations: defaulted("for a scenario that is meant to fail", count, 0),
  allow: refine(
    defaulted("intended ways of testing nothing", list(choice(untestedReasons)), []),
    (reasons) => (reasons.length > 0 ? reasons : undefined),
  ),
  falseDeaths: optional(
    "how often a reachable node may be declared down",
    orNull(count, undefined),
  ),
  falseSilences: optional(
    "how often a reachable node may be taken for silent",
    orNull(count, undefined),
  ),
});

const initialNode: Format<number, { readonly initialNodes: number }> = {
  schema: node.schema,
  read: (json, path, { initialNodes }) => readInteger(json, path, 0, initialNodes - 1),
};

const collect = object({
  everyMs: key("interval between attempts", duration(100)),
  forgetAfterMs: defaulted(
    "how long to wait for a member that is down",
    duration(1),
    maxDurationMs,
  ),
  snapshotBytes: optional("size of the snapshot that a rebuild sends", integer(1, 1_000_000)),
});

const catalog = object({
  reapAfterMs: defaulted("how long a dead node's instances stay", duration(100), 2000),
  ratePerSec: defaulted("registrations and removals a second", number(0.001, 10_000), 5),
});

const fleet = object({
  ratePerSec: defaulted("writes a second", number(0.001, 1000), 8),
  careless: trueOrAbsent("the operator wipes, restores and starts any hosts at any moment"),
});

const costs = Object.fromEntries(
  Object.entries(measuredCosts).map(([name, us]) => [
    name,
    defaulted("microseconds", number(0, 1e9), us),
  ]),
) as Record<keyof CpuCosts, Format<number>>;

const cpu = object({
  cores: defaulted("cores of each machine; may be a fraction", number(0.001, 1024), 1),
  nodesPerMachine: defaulted("consecutive nodes that share a machine", integer(1, 1000), 1),
  costs: defaulted("CPU time of each kind of work", object(costs), {}),
});

const period = refine(object(span), (given, path) => {
  if (given.fromMs !== given.toMs) return checkSpan(given, path);
  throw new ScenarioError(path, `is empty: fromMs and toMs are both ${given.toMs}`);
});

const copies = integer(0, maxCopies);

const clients = refine(
  annotate(anyObject, { additionalProperties: copies.schema }),
  (given, path) =>
    Object.fromEntries(
      Object.entries(given).map(([name, json]) => [name, copies.read(json, at(path, name), null)]),
    ),
);

const request = refine(annotate(anyObject, { required: ["op"] }), (given, path) => ({
  ...given,
  op: readString(given["op"], at(path, "op")),
}));

const call = object({
  atMs: key("when it is made", duration(0)),
  client: key("the client that makes it", text),
  node: key("the node that it goes to", node),
  request: key("what it asks", request),
  timeoutMs: optional("how long the client waits", duration(1)),
});

const seed: Format<string> = { schema: { type: ["string", "number"] }, read: readSeed };

/** The keys on which the meaning of others depends. */
const basicKeys = {
  nodes: key("how many nodes, or a list of them", nodes),
  durationMs: key("how long workload and faults run", duration(1)),
  lateUntilMs: optional(
    "lets faults and writes begin after durationMs, up to this time",
    duration(1),
  ),
  // The default depends on `catalog`, and the statements are parsed only once.
  schema: {
    schema: { description: "CREATE statements, one per entry", ...statements.schema },
    read: (_json: unknown, _path: string, known: { schema: readonly string[] }) => known.schema,
  },
  network: defaulted("delays and losses of all links", network, {}),
};

export const scenarioFormat = object({
  name: defaulted("default: the file's name", text, ({ file }: { file: string }) => baseName(file)),
  summary: defaulted("a description for readers", text, ""),
  ...basicKeys,
  clocks: defaulted("errors of the nodes' wall clocks", clocks, {}),
  workload: defaulted("what is written", list(workload), []),
  faults: defaulted("what goes wrong", faults, []),
  expect: defaulted("what a run must meet to pass", expectations, {}),
  profile: defaulted(
    "timing of membership; default: wan with geo, else lan",
    choice(["lan", "wan", "fast"]),
    (known: NetworkContext) => ("geo" in known.network.latencyMs ? "wan" : "lan"),
  ),
  broadcast: defaulted("how changes spread", choice(["tree", "flood"]), "tree"),
  start: defaulted("warm: every node knows every other", choice(["cold", "warm"]), "cold"),
  seeds: optional("the nodes that all nodes join through", list(initialNode)),
  collect: optional("members purge deleted rows", collect),
  catalog: optional("every node runs the service catalog", catalog),
  fleet: optional("every host is replaced again and again", fleet),
  signed: optional("members act as if versions were signed", flag, false),
  cpu: optional("finite processors", cpu),
  settings: optional("values of the protocol that differ from the profile's", protocolSettings),
  window: optional(
    "a period whose traffic and times are reported separately",
    orNull(period, undefined),
  ),
  syncMs: optional("mean time of a sync in the module's protocol", number(0, 60_000)),
  lateSyncMs: optional(
    "replaces syncMs after a send or reply of the same handler",
    number(0, 60_000),
  ),
  ...wholeKeys,
  // Only the types of the next three are checked. The names are checked against the module later.
  params: optional("parameters of the module", anyObject),
  clients: optional("how many of each of the module's clients run", orNull(clients, {})),
  off: optional(
    'what to leave out of the module: "faults.NAME", "filters.NAME"',
    orNull(list(text), []),
  ),
  calls: optional("the calls of the module's workload, instead of random ones", list(call)),
  salt: optional("gives the same seed other random numbers; set by shrinking", count),
  shrunk: trueOrAbsent("the visualizer opens the trace by steps; set by --shrink"),
  stretchMs: optional(
    "the timeout to which a workload's clients adapt their pace",
    integer(1, 1e9),
  ),
  seed: nullable("used if the run is given no seed", seed),
  $schema: refine(
    defaulted("where editors find this schema; a run ignores it", text, ""),
    () => undefined,
  ),
});

const scenarioKeys = Object.keys(keysOf(scenarioFormat));

export function isScenarioKey(name: string): boolean {
  return scenarioKeys.includes(name);
}

/**
 * Does what `parseScenario` does, for the text of a JSON file. `file` is named in errors; its last part without
 * extension is the default name.
 */
export function parseScenarioText(source: string, file: string): ParsedScenario {
  let json: unknown;
  try {
    json = JSON.parse(source);
  } catch {
    return { ok: false, error: `${file}: not JSON: ${describeJsonMistake(source)}` };
  }
  return parseScenario(json, file);
}

/** Checks a scenario given as parsed JSON. Returns it with its defaults, or an error that names `file`. */
export function parseScenario(json: unknown, file: string): ParsedScenario {
  try {
    return { ok: true, scenario: readScenario(json, file) };
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    return { ok: false, error: `${file}: ${error.message}` };
  }
}

/** Checks a scenario written in code and fills in its defaults. @throws ScenarioError with the key and how to fix it */
export function defineScenario(scenario: ScenarioFile): Scenario {
  return readScenario(scenario, "scenario");
}

/** Reads a seed. A number is equivalent to the string of its digits. */
export function readSeed(json: unknown): string {
  return typeof json === "number" ? String(json) : readString(json, "seed");
}

function readScenario(json: unknown, file: string): Scenario {
  const o = readObject(json, "", scenarioKeys);
  const known = { network: basicKeys.network.read(o["network"], "network", null) };
  const initialNodes = basicKeys.nodes.read(o["nodes"], "nodes", known).length;
  const usualSchema = o["catalog"] === undefined ? defaultSchema : catalogSchema;
  const scenario: Scenario = scenarioFormat.read(o, "", {
    ...known,
    durationMs: basicKeys.durationMs.read(o["durationMs"], "durationMs", null),
    lateUntilMs: basicKeys.lateUntilMs.read(o["lateUntilMs"], "lateUntilMs", null),
    ...readSchema(o["schema"] ?? usualSchema, "schema"),
    initialNodes,
    nodeCount: initialNodes + joinTimes(o["faults"]).length,
    file,
  });
  checkTimeline(scenario.faults, scenario.workload, initialNodes);
  mergeSettings(undefined, scenario.settings, scenario.profile);
  checkLateEntries(scenario);
  checkWholeKeys(scenario);
  checkServices(scenario);
  return scenario;
}

/** Checks that the catalog and a fleet have what they need. */
function checkServices(scenario: Scenario): void {
  const lacks = (tables: readonly string[]) => tables.some((sql) => !scenario.schema.includes(sql));
  if (scenario.catalog !== undefined && lacks(catalogSchema))
    throw new ScenarioError("schema", "lacks the tables of the catalog; leave the key out");
  if (scenario.fleet === undefined) return;
  if (scenario.nodes.length < 2) throw new ScenarioError("nodes", "a fleet needs at least 2");
  if (lacks(defaultSchema))
    throw new ScenarioError("schema", "lacks the table that a fleet writes; leave the key out");
}

function baseName(file: string): string {
  const last = file.split(/[/\\]/).at(-1) ?? file;
  return last.replace(/\.json$/, "");
}
