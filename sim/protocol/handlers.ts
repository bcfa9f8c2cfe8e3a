/** Checks the handlers that a module's protocol returns. */
import { at, readObject, ScenarioError, show } from "../scenario/json-reader.ts";
import { isPlain } from "../scenario/json-values.ts";
import type { Protocol } from "./api.ts";

const handlerNames = ["start", "message", "timer", "request", "unreachable", "leave", "state"];

export function missing(when: string): ScenarioError {
  return new ScenarioError("", `is missing, and ${when}`);
}

export function readHandlers(given: unknown): Protocol {
  if (typeof given !== "object" || given === null) {
    const problem = `must return handlers such as { start, message, timer }, not ${show(given)}`;
    throw new ScenarioError("protocol", problem);
  }
  // Only a plain object is checked for unknown keys: a class instance may have fields of its own, even `answer`.
  if (isPlain(given)) readObject(given, "protocol", [...handlerNames, "answer"]);
  for (const name of handlerNames) {
    const handler = (given as Record<string, unknown>)[name];
    if (handler === undefined) continue;
    if (typeof handler !== "function") {
      throw new ScenarioError(at("protocol", name), `must be a function, not ${show(handler)}`);
    }
    const form = handler.constructor.name;
    if (form.includes("Generator")) {
      throw new ScenarioError(at("protocol", name), "must not be a generator: to wait, use await");
    }
    if (name === "state" && form.startsWith("Async")) {
      throw new ScenarioError("protocol.state", "must not be async");
    }
  }
  return given;
}
