/** Looks up the results (joins) of a custom merge policy in a trace's `merge` lines, since the page never runs a module's code. */
import type { Value } from "../../core/crdt/value.ts";
import { tagValue, untagValue } from "../../core/trace/tagged-value.ts";
import { cut, formatValue } from "./format.ts";
import { Kind } from "./kinds.ts";
import { sideObject, type Trace } from "./trace.ts";

const keyOf = (value: Value): string => JSON.stringify(tagValue(value));

export class Joins {
  /** For each value, the values that it was joined with and the results, all as tagged JSON. */
  readonly #results = new Map<string, Map<string, string>>();
  /** For each value, the others that are known to include it, meaning that joining them with it changes nothing. */
  readonly #above = new Map<string, Set<string>>();
  readonly #shown = new Map<string, string>();

  constructor(trace: Trace, policy: string) {
    for (let i = 0; i < trace.count; i++) {
      if (trace.kind[i] !== Kind.merge) continue;
      const line = sideObject(trace, trace.ref[i] as number);
      if (line["policy"] !== policy) continue;
      const [a = "", b = "", value = "null"] = ["a", "b", "value"].map((key) =>
        JSON.stringify(line[key]),
      );
      this.#results.set(a, (this.#results.get(a) ?? new Map()).set(b, value));
      for (const part of [a, b]) this.#noteIncludes(value, part);
      const { equals, shown } = line;
      for (const side of Array.isArray(equals) ? equals : [])
        this.#noteIncludes(side === "a" ? a : b, value);
      if (typeof shown === "string") this.#shown.set(value, shown);
    }
  }

  #noteIncludes(whole: string, part: string): void {
    this.#above.set(part, (this.#above.get(part) ?? new Set<string>()).add(whole));
  }

  /** The value as the policy shows it, or else as SQL would write it. */
  text(value: Value): string {
    return cut(this.#shown.get(keyOf(value)) ?? formatValue(value));
  }

  /** Undefined if the trace does not have this join. */
  join(a: Value, b: Value): Value | undefined {
    const [x, y] = [keyOf(a), keyOf(b)];
    const found = this.#results.get(x)?.get(y) ?? this.#results.get(y)?.get(x);
    const read = found === undefined ? null : untagValue(JSON.parse(found));
    return read?.ok ? read.value : undefined;
  }

  /** Whether some chain of joins leads from `part` to `whole`. */
  includes(whole: Value, part: Value): boolean {
    const [goal, reached] = [keyOf(whole), new Set([keyOf(part)])];
    for (const key of reached) {
      if (key === goal) return true;
      for (const result of this.#above.get(key) ?? []) reached.add(result);
    }
    return part === null;
  }
}
