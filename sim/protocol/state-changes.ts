/** Names what has changed in a custom protocol's `state()`, so that faults can strike at a change and reports can describe it. */
import { isPlain, readableJson } from "../scenario/json-values.ts";

export class StateChanges {
  readonly #fields = new Map<string, unknown>();

  /** Names each field changed since the last call, as in `role`, and for a scalar also `role=leader`. Collections compare by size. */
  next(state: unknown): string[] {
    const hasFields = typeof state === "object" && state !== null && isPlain(state);
    const names: string[] = [];
    for (const [key, value] of Object.entries(hasFields ? state : { state })) {
      const isObject = typeof value === "object" && value !== null;
      const mark: unknown = isObject ? (value.length ?? value.size ?? readableJson(value)) : value;
      if (this.#fields.get(key) === mark) continue;
      this.#fields.set(key, mark);
      names.push(key);
      if (!isObject) names.push(`${key}=${String(value)}`);
    }
    return names;
  }
}
