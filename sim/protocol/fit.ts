/** Checks that a scenario can run with a module's own protocol. */
import { ScenarioError } from "../scenario/json-reader.ts";
import { defaultSchema, type Fault, type Scenario } from "../scenario/scenario.ts";

/** The faults that act on Patina's messages or database. */
const patinasKinds: readonly string[] = [
  "hostile",
  "schema",
  "alter",
  "canary",
  "bitrot",
  "forget",
];
const notForOwn = "applies only to Patina's protocol, and the module has its own";

/**
 * The scenario without its schema and workload, so that any scenario's network and faults can be used.
 * @throws ScenarioError for what would silently have no effect
 */
export function forOwnProtocol(scenario: Scenario): Scenario {
  if (scenario.settings !== undefined) {
    throw new ScenarioError("settings", `${notForOwn}; use params`);
  }
  const faults = scenario.faults.map((fault, i): Fault => {
    checkOwnFault(fault, `faults[${i}]`);
    if (fault.kind !== "random") return fault;
    const kinds = fault.kinds.filter((kind) => !patinasKinds.includes(kind));
    if (kinds.length > 0) return { ...fault, kinds };
    throw new ScenarioError(`faults[${i}].kinds`, `"${fault.kinds[0]}" ${notForOwn}`);
  });
  return { ...scenario, schema: defaultSchema, workload: [], faults };
}

/** @throws ScenarioError */
export function checkOwnFault(fault: Fault, path: string): void {
  if (patinasKinds.includes(fault.kind))
    throw new ScenarioError(path, `"${fault.kind}" ${notForOwn}`);
  if (fault.kind === "join" && (fault.address ?? fault.copyOf ?? null) !== null) {
    throw new ScenarioError(path, `a join with address or copyOf ${notForOwn}`);
  }
}

/** @throws ScenarioError for a trigger that Patina's nodes would never fire */
export function checkPatinasFault(fault: Fault, path: string): void {
  if (fault.kind !== "trigger" || ["receive", "send", "write"].includes(fault.on)) return;
  const problem = `"${fault.on}" needs a module's protocol; Patina's steps are receive, send and write`;
  throw new ScenarioError(`${path}.on`, problem);
}

/** @throws ScenarioError if a module has a protocol, and keys that concern Patina's */
export function checkOwnModule(module: Readonly<Record<string, unknown>>): void {
  if (module["protocol"] === undefined) return;
  if (typeof module["protocol"] !== "function") {
    const form = "protocol: (node) => ({ start, message, timer })";
    throw new ScenarioError(
      "protocol",
      `must be a function that makes the handlers, as in ${form}`,
    );
  }
  for (const key of ["schema", "setup", "settings", "dissemination", "detector"]) {
    if (module[key] !== undefined) throw new ScenarioError(key, notForOwn);
  }
}
