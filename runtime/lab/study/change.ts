/** Builds a simulator scenario from a file and from overrides, such as the values that a study (a parameter sweep) varies. */
import { resolve } from "node:path";
import { profileConfig } from "../../../core/node/config.ts";
import { allUnquoted, removeQuotes, unquoted } from "../../base/quoted-values.ts";
import { at, type JsonObject, ScenarioError, show } from "../../../sim/scenario/json-reader.ts";
import { isScenarioKey, parseScenario } from "../../../sim/scenario/parse.ts";
import { resized } from "../../../sim/scenario/resize.ts";
import { type LatencyMatrix, maxNodes, type Scenario } from "../../../sim/scenario/scenario.ts";
import { readLatencyMatrix } from "../run/matrix-file.ts";

/** The overriding values by key, such as `network.loss`, `faults.0.untilMs` or `faults[0].untilMs`. */
export type Changes = Readonly<Record<string, unknown>>;

export function pathOf(key: string): string[] {
  const path = key.replaceAll(/\[(\d+)\]/g, ".$1").split(".");
  if (path.includes(""))
    throw new ScenarioError(show(key), "is not a key such as network.loss or faults.0.atMs");
  return path;
}

/**
 * A valid scenario file, whose paths are relative to `folder`. Paths in overrides are relative to
 * the working folder.
 */
export class ScenarioBase {
  readonly scenario: Scenario;
  readonly #file: JsonObject;
  readonly #title: string;
  readonly #matrices = new Map<string, LatencyMatrix>();

  /** @throws ScenarioError that begins with the title */
  constructor(json: unknown, title: string, folder = ".") {
    this.#title = title;
    this.#file = this.#withMatrix(json as JsonObject, folder);
    this.scenario = this.#parse(this.#file);
  }

  /** @throws ScenarioError */
  with(changes: Changes): Scenario {
    if (Object.keys(changes).length === 0) return this.scenario;
    const { nodes } = changes;
    let file = this.#file;
    if (Number.isInteger(nodes) && (nodes as number) > 0 && (nodes as number) <= maxNodes) {
      file = resized(file, nodes as number);
      changes = Object.fromEntries(Object.entries(changes).filter(([key]) => key !== "nodes"));
    }
    for (const [key, value] of Object.entries(changes)) {
      const path = pathOf(key);
      if (key === "seed")
        throw new ScenarioError(key, "is an option of the run, not a value to set");
      const meant = isScenarioKey(path[0] as string) ? undefined : fullKeyOf(key, this.scenario);
      if (meant !== undefined) throw new ScenarioError(key, `unknown key; did you mean ${meant}?`);
      file = withValue(file, this.scenario, path, 0, value) as JsonObject;
    }
    return this.#parse(this.#withMatrix(file, "."));
  }

  #parse(file: JsonObject): Scenario {
    const parsed = parseScenario(file, this.#title);
    if (parsed.ok) return parsed.scenario;
    const remedy = this.#isForQuotes(file, parsed.error) ? removeQuotes : "";
    throw new ScenarioError("", parsed.error + remedy);
  }

  /** Whether the error is about a string, and its key would be valid if that were written without quotes. */
  #isForQuotes(file: JsonObject, error: string): boolean {
    const given = /, not "([^"]*)"/.exec(error)?.[1];
    if (given === undefined || unquoted(given) === given) return false;
    const titleAndKey = error.slice(0, error.indexOf(": ", `${this.#title}: `.length) + 1);
    const parsed = parseScenario(allUnquoted(file), this.#title);
    return parsed.ok || !parsed.error.startsWith(titleAndKey);
  }

  #withMatrix(file: JsonObject, folder: string): JsonObject {
    const network = (file as JsonObject | null)?.["network"] as JsonObject | undefined;
    const given = network?.["latencyMatrix"] ?? {};
    const matrix = (typeof given === "string" ? { file: given } : given) as JsonObject;
    const { file: name, ms: _ms, regions: _regions, ...rest } = matrix;
    if (typeof name !== "string") return file;
    const path = resolve(folder, name);
    if (!this.#matrices.has(path)) this.#matrices.set(path, readLatencyMatrix(path));
    const latencyMatrix = { ...this.#matrices.get(path), ...rest };
    return { ...file, network: { ...network, latencyMatrix } };
  }
}

/** The first key that ends in `key`, such as `network.loss` for `loss`. */
function fullKeyOf(
  key: string,
  { network, faults, workload, clocks, expect }: Scenario,
): string | undefined {
  const keysIn = (value: unknown, path: string): string[] =>
    Object.entries(typeof value === "object" ? (value ?? {}) : {}).flatMap(([name, inner]) => [
      at(path, name),
      ...(Array.isArray(inner) && path !== "" ? [] : keysIn(inner, at(path, name))),
    ]);
  const { swim, gossip, sync } = profileConfig("lan");
  const all = { network, faults, workload, clocks, expect, settings: { swim, gossip, sync } };
  return keysIn(all, "").find((full) => full.endsWith(`.${key}`));
}

/** A copy of `json` with the value at `path`. `usual` is the same place of the scenario, with its defaults. */
function withValue(
  json: unknown,
  usual: unknown,
  path: readonly string[],
  depth: number,
  value: unknown,
): unknown {
  const key = path[depth];
  if (key === undefined) return value;
  const here = path.slice(0, depth).join(".");
  const usualOfKey = (usual as JsonObject | null | undefined)?.[key];
  const below = (inner: unknown) => withValue(inner, usualOfKey, path, depth + 1, value);
  const refuse = (why: string) => new ScenarioError(path.join("."), `${here} ${why}`);
  if (Array.isArray(json ?? usual)) {
    const list = (json ?? usual) as readonly unknown[];
    if (/^\d+$/.test(key) && Number(key) < list.length)
      return list.with(Number(key), below(list[Number(key)]));
    if (list.length === 0) throw refuse("is an empty list");
    throw refuse(`is a list: name an entry from ${here}.0 to ${here}.${list.length - 1}`);
  }
  // The module's default is not known here, and would lose its other keys.
  if (json === undefined && depth > 1 && path[0] === "params")
    throw refuse("is not in the scenario: set the entire object, as JSON");
  // `network.latencyMs.max` needs the default of `min`, whereas the keys of `network` have defaults of their own.
  const object = json ?? (depth > 1 && usualOfKey !== undefined ? usual : {});
  if (typeof object !== "object") throw refuse(`is ${show(object)}, which has no keys`);
  const inner = Object.hasOwn(object as object, key) ? (object as JsonObject)[key] : undefined;
  return { ...object, [key]: below(inner) };
}
