/** Parses a scenario's keys for whole nodes (which run all of `patina agent`), and refuses what would have no effect on them. */
import { applicationEvents, isHostFault, isProgramFault } from "./host-faults.ts";
import {
  anyObject,
  choice,
  defaulted,
  either,
  flag,
  integer,
  nonEmptyList,
  object,
  optional,
  refine,
  text,
  trueOrAbsent,
} from "./format.ts";
import { at, type JsonObject, readOneOf, ScenarioError } from "./json-reader.ts";
import type { Fault, Scenario } from "./scenario.ts";
import { usualWorkloads, workloadNames, workloadOf } from "./workloads.ts";

/** The limit is low because each whole node has several threads, each with its own copy of the program and SQLite connections. */
export const maxWholeNodes = 32;
export const migrationTools = ["django", "golang-migrate", "script"] as const;

const needsWhole = "needs whole nodes: add --whole-nodes, or set wholeNodes to true";
const needsLight =
  "is not available with whole nodes; use a scenario without it, or the light simulator";

/** The faults that reach into a replica, a store or single messages. */
const lightKinds: readonly string[] =
  "block unblock hostile schema alter canary bitrot trigger swarm".split(" ");

/** These are fixed because the simulator must find each node's files, ports and log, and has neither QUIC nor API workers. */
const fixedSettings =
  /^(name|db\.(path|schema_paths)|gossip\.(bootstrap|transport|region)|api\.(workers|tokens|pg)|log\.(format|level))$|addr$|\.tls\./i;

const lockPrefixes = ["locks/"];

const voters = either(
  {
    whether: refine(flag, (isSet) => isSet && { prefixes: lockPrefixes }),
    group: object({ prefixes: defaulted("of the agreed keys", nonEmptyList(text), lockPrefixes) }),
  },
  (json) => (typeof json === "object" ? "group" : "whether"),
);

export const wholeKeys = {
  wholeNodes: trueOrAbsent("each node runs the whole of patina agent"),
  nodeSettings: optional(
    "for whole nodes: values of their configuration",
    refine(anyObject, (json) => readSettings(json, "")),
  ),
  voters: optional("for whole nodes: the first three are voters", voters),
  application: optional(
    "for whole nodes: a service, its clients and its migration tool run on every host",
    object({
      workloads: optional(
        `what runs on each host; by default ${usualWorkloads.join(" and ")}`,
        nonEmptyList(choice(workloadNames)),
      ),
      tool: defaulted("whose statements the tool sends", choice(migrationTools), migrationTools[0]),
      allowAbsent: defaulted("the tool sets patina.allow_absent to minority", flag, false),
      declares: defaulted(
        "the tool connects as the user migrate; the script always does",
        flag,
        false,
      ),
      sizes: optional(
        "what the cluster has besides the workloads' own data",
        object({
          rows: defaulted("further rows of the table items", integer(0, 100_000), 0),
          tables: defaulted("further tables", integer(0, 500), 0),
          instances: defaulted("further instances of services", integer(0, 100_000), 0),
          liveQueries: defaulted("on each host, with the workload live", integer(0, 500), 0),
        }),
      ),
    }),
  ),
};

/** @throws ScenarioError */
export function checkWholeKeys(
  scenario: Scenario,
  keys: readonly (keyof Scenario)[] = ["application"],
): void {
  const given = keys.find((key) => scenario[key] !== undefined);
  if (scenario.wholeNodes !== true && given !== undefined)
    throw new ScenarioError(given, needsWhole);
}

/** The keys of a module that ask for whole nodes. */
interface WholeModule {
  readonly programs?: object;
  readonly nodeSettings?: object;
  readonly voters?: unknown;
}

/** Returns the module's defaults for the scenario keys that concern whole nodes. @throws ScenarioError */
export function wholeDefaultsOf(
  module: WholeModule = {},
): Pick<Scenario, "wholeNodes" | "nodeSettings" | "voters"> {
  const nodeSettings = wholeKeys.nodeSettings.read(module.nodeSettings, "nodeSettings", null);
  const group = wholeKeys.voters.read(module.voters, "voters", null);
  if ((module.programs ?? nodeSettings ?? group) === undefined) return {};
  return {
    wholeNodes: true,
    ...(nodeSettings && { nodeSettings }),
    ...(group !== undefined && { voters: group }),
  };
}

function withWholeDefaults(scenario: Scenario, module: WholeModule): Scenario {
  const usual = wholeDefaultsOf(module);
  if (usual.wholeNodes !== true) return scenario;
  const nodeSettings = { ...usual.nodeSettings, ...scenario.nodeSettings };
  const all = { ...usual, ...scenario, wholeNodes: true, nodeSettings };
  // The built-in application starts its own voters.
  const takesLocks = module.programs !== undefined && scenario.application === undefined;
  const hasVoters = takesLocks && all.voters === undefined && hasCatalog(all, true);
  return hasVoters ? { ...all, voters: { prefixes: lockPrefixes } } : all;
}

/** Whether whole nodes keep the service catalog. Voters need it, and programs may. */
export function hasCatalog(
  { nodeSettings, voters: group }: Scenario,
  hasPrograms: boolean,
): boolean {
  return String(nodeSettings?.["catalog.enabled"] ?? (hasPrograms || Boolean(group))) === "true";
}

/** Takes nested sections as well as dotted keys. The node itself checks names and values. */
function readSettings(json: unknown, section: string): NonNullable<Scenario["nodeSettings"]> {
  const path = section === "" ? "nodeSettings" : at("nodeSettings", section);
  const entries = Object.entries(anyObject.read(json, path, null));
  return Object.fromEntries(
    entries.flatMap(([key, value]) =>
      typeof value === "object" && !Array.isArray(value)
        ? Object.entries(readSettings(value, at(section, key)))
        : [[at(section, key), readSetting(at(section, key), value)]],
    ),
  );
}

/** A list becomes text, as in an environment variable. */
function readSetting(key: string, value: unknown): string {
  if (fixedSettings.test(key))
    throw new ScenarioError(at("nodeSettings", key), "is chosen by the simulator; remove it");
  if (!Array.isArray(value)) return value as string;
  return value.every((item) => typeof item === "string") ? value.join() : JSON.stringify(value);
}

/** @throws ScenarioError for a fault that the scenario's kind of node cannot have */
export function checkFaultFits(fault: Fault, path: string, scenario: Scenario): void {
  const { kind } = fault;
  if (scenario.wholeNodes !== true) {
    if (isHostFault(fault)) throw new ScenarioError(path, `"${kind}" ${needsWhole}`);
    return;
  }
  if (lightKinds.includes(kind)) throw new ScenarioError(path, `"${kind}" ${needsLight}`);
  if (kind === "join" && (fault.address ?? fault.copyOf ?? null) !== null)
    throw new ScenarioError(path, `a join with address or copyOf ${needsLight}`);
  const readsCatalog = kind === "idle-migration" && fault.variant === "catalog";
  if ((kind in applicationEvents || readsCatalog) && scenario.application === undefined)
    throw new ScenarioError(path, `this "${kind}" needs the key application, which may be {}`);
  if (!isHostFault(fault) || !(kind in applicationEvents)) return;
  const needed = workloadOf(kind, fault.variant);
  if (needed !== undefined && !(scenario.application?.workloads ?? usualWorkloads).includes(needed))
    throw new ScenarioError(path, `this "${kind}" needs "${needed}" in application.workloads`);
}

/** @throws ScenarioError for a fault of a program that the module does not have */
export function checkProgramExists(
  fault: Fault,
  path: string,
  { programs = {} }: WholeModule,
): void {
  if (!isHostFault(fault) || !isProgramFault(fault.kind)) return;
  if (fault.program === undefined) return;
  const names = Object.keys(programs);
  if (names.length === 0)
    throw new ScenarioError(path, `"${fault.kind}" needs a module with programs`);
  readOneOf(fault.program, at(path, "program"), names);
}

/**
 * Returns the scenario with its nemesis limited to the faults that its nodes can have.
 * @throws ScenarioError
 */
export function fitNodes(given: Scenario, module: WholeModule = {}): Scenario {
  const scenario = withWholeDefaults(given, module);
  // Only now is it known whether a module has asked for whole nodes.
  checkWholeKeys(scenario, ["nodeSettings", "voters"]);
  scenario.faults.forEach((fault, i) => {
    checkFaultFits(fault, `faults[${i}]`, scenario);
    checkProgramExists(fault, `faults[${i}]`, module);
  });
  if (scenario.wholeNodes !== true) return scenario;
  if (scenario.nodes.length > maxWholeNodes)
    throw new ScenarioError("nodes", `a run has at most ${maxWholeNodes} whole nodes`);
  refuseKeys(scenario, "", "collect catalog fleet cpu settings seeds window");
  refuseKeys(scenario.network, "network", "bandwidthBytesPerSec nodeBandwidthBytesPerSec");
  refuseKeys(scenario.expect, "expect", "falseDeaths falseSilences");
  refuseKeys(module, "", "protocol filters dissemination detector policies settings");
  scenario.nodes.forEach((node, n) => refuseKeys(node, `nodes[${n}]`, "bandwidthBytesPerSec"));
  const faults = scenario.faults.map((fault, i): Fault => {
    if (fault.kind !== "random") return fault;
    const kinds = fault.kinds.filter((kind) => !lightKinds.includes(kind));
    if (kinds.length > 0) return { ...fault, kinds };
    throw new ScenarioError(`faults[${i}].kinds`, `"${fault.kinds[0]}" ${needsLight}`);
  });
  return { ...scenario, faults };
}

function refuseKeys(object: object, path: string, keys: string): void {
  const given = keys.split(" ").find((key) => (object as JsonObject)[key] != null);
  if (given !== undefined) throw new ScenarioError(at(path, given), needsLight);
}
