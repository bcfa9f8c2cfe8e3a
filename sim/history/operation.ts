/** What the checkers take and return. `docs/reference/checkers.md` is the reference. */
import type { Any } from "../protocol/api.ts";

/** One call of a client, as the checkers see it. */
export interface Operation {
  /** Names the call in a verdict: its position in `Sim.history`, or its line in a file. */
  readonly id: number;
  readonly client: string;
  /** The node that was asked. */
  readonly node?: number | string;
  /** What was asked, such as `read`. */
  readonly op: string;
  readonly key?: Any;
  /** The argument: what a `write` writes, or `[from, to]` for a `cas`. */
  readonly value?: Any;
  /** What the call returned, if its outcome is `ok`. */
  readonly result?: Any;
  /** When the call began, in any unit. */
  readonly start: number;
  /** When the call ended; null if it never did. */
  readonly end: number | null;
  /** `fail`: it had no effect. `unknown`: it may take effect at any time after `start`, even after `end`, or never. */
  readonly outcome: "ok" | "fail" | "unknown";
}

/** What a checker found. `unknown` is not a pass: the budget ran out, or the history has nothing to check. */
export type Verdict =
  | { readonly verdict: "ok" }
  | { readonly verdict: "unknown"; readonly text: string }
  | ({ readonly verdict: "violation" } & Required<Finding>);

/** Why a history is wrong. */
export interface Finding {
  readonly text: string;
  /** The ids of the calls that conflict. */
  readonly calls?: readonly number[];
  /** The sort of failure, without values or times. Shrinking keeps it the same. */
  readonly kind?: string;
}

/** A value as text. Equal values have equal texts, whatever the order of their keys. */
export function textOf(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value !== "object" || value === null) return String((value as number | null) ?? null);
  if (Array.isArray(value)) return `[${value.map(textOf).join(", ")}]`;
  if (value instanceof Set || value instanceof Map)
    return `{${Array.from<unknown, string>(value, textOf).sort().join(", ")}}`;
  if ("toISOString" in value) return JSON.stringify(value);
  const entries = Object.entries(value).filter(([, inner]) => inner !== undefined);
  const texts = entries.map(([key, inner]) => `${JSON.stringify(key)}: ${textOf(inner)}`);
  return `{${texts.sort().join(", ")}}`;
}

export function isEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  return (typeof a !== typeof b || typeof a === "object") && textOf(a) === textOf(b);
}

/** Keeps both ends of a long value, since lists and logs tend to differ at the end. */
export function brief(value: unknown): string {
  const text = textOf(value);
  return text.length <= 70 ? text : `${text.slice(0, 25)}…${text.slice(-44)}`;
}

/** A call in a few words, such as `read "x" → 3`. */
export function operationText({ op, key, value, result, outcome }: Operation): string {
  const given = [key, value].filter((part) => (part ?? null) !== null);
  const asked = [op, ...given.map(brief)].join(" ");
  if (outcome !== "ok") return `${asked} (${outcome === "fail" ? "failed" : "outcome unknown"})`;
  // Jepsen repeats the argument of a write. The same number from an `append` or `add` may be a position or a sum.
  const isEcho = ["write", "put", "cas"].includes(op) && isEqual(result, value);
  const isAck = (value ?? null) !== null && (result === null || isEcho);
  return result === undefined || isAck ? asked : `${asked} → ${brief(result)}`;
}

/** A violation whose text lists the calls below the reason, in the order in which they began. */
export function violation(kind: string, reason: string, named: readonly Operation[]): Verdict {
  const calls = [...new Set(named)].sort((a, b) => a.start - b.start || a.id - b.id);
  const lines = calls.map((call) => {
    const until = call.outcome === "unknown" ? "" : ` to ${call.end}`;
    const by = call.client === "" ? "" : ` by ${call.client}`;
    return `  call ${call.id}${by}, from ${call.start}${until}: ${operationText(call)}`;
  });
  const text = [reason, ...lines].join("\n");
  return { verdict: "violation", kind, text, calls: calls.map(({ id }) => id) };
}

export function groupBy<T>(items: readonly T[], by: (item: T) => unknown): Map<string, T[]> {
  return Map.groupBy(items, (item) => textOf(by(item)));
}
