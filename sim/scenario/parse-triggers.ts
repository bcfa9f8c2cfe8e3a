/** Parses the faults that wait for a step of a node: `trigger` and `swarm`. */
import {
  at,
  type JsonObject,
  readArray,
  readBoolean,
  readInteger,
  readNumber,
  readOneOf,
  readString,
  required,
  ScenarioError,
} from "./json-reader.ts";
import { readNodeNumber } from "./parse-workload.ts";
import {
  diskFates,
  messageActions,
  stepKinds,
  type Swarm,
  type Trigger,
  triggerActions,
} from "./scenario.ts";

const dayMs = 86_400_000;

export function readTrigger(o: JsonObject, path: string, atMs: number, nodeCount: number): Trigger {
  const choice = <T extends string>(key: string, choices: readonly T[]): T =>
    readOneOf(required(o[key], at(path, key)), at(path, key), choices);
  const optional = <T>(key: string, read: (json: unknown, path: string) => T) =>
    o[key] === undefined ? {} : { [key]: read(o[key], at(path, key)) };
  const [on, action] = [choice("on", stepKinds), choice("action", triggerActions)];
  if (on !== "receive" && messageActions.includes(action)) {
    throw new ScenarioError(at(path, "on"), `must be "receive" for the action "${action}"`);
  }
  return {
    kind: "trigger",
    atMs,
    on,
    ...optional("name", readString),
    action,
    forMs: readNumber(o["forMs"] ?? 1000, at(path, "forMs"), 0, dayMs),
    ...optional("afterMs", (json, key) => readNumber(json, key, 0, dayMs)),
    ...optional("skip", (json, key) => readInteger(json, key, 0, 1e9)),
    ...optional("times", (json, key) => readInteger(json, key, 1, 1e9)),
    ...optional("disk", (json, key) => readOneOf(json, key, diskFates)),
    ...optional("heals", readBoolean),
    ...optional("lags", readBoolean),
    ...readSpare(o, path, nodeCount),
  };
}

export function readSwarm(
  o: JsonObject,
  path: string,
  nodeCount: number,
): Pick<Swarm, "actions" | "disks" | "spare"> {
  return {
    actions: readChoices(o["actions"] ?? triggerActions, at(path, "actions"), triggerActions),
    disks: readChoices(o["disks"] ?? ["torn"], at(path, "disks"), diskFates),
    ...readSpare(o, path, nodeCount),
  };
}

export function readSpare(o: JsonObject, path: string, nodeCount: number): { spare?: number[] } {
  if (o["spare"] === undefined) return {};
  const key = at(path, "spare");
  const spare = readArray(o["spare"], key).map((n, i) =>
    readNodeNumber(n, `${key}[${i}]`, nodeCount),
  );
  if (new Set(spare).size < nodeCount) return { spare };
  throw new ScenarioError(key, "lists every node, so no fault could begin");
}

export function readChoices<T extends string>(
  json: unknown,
  path: string,
  choices: readonly T[],
): T[] {
  const list = readArray(json, path).map((item, i) => readOneOf(item, `${path}[${i}]`, choices));
  if (list.length === 0) throw new ScenarioError(path, "must not be empty");
  return list;
}
