/** Decides whether a shrunk scenario still has the original failure, and not another that it causes by being too small. */
import type { Violation } from "../world/world.ts";

export function isSameFailure(a: Violation, b: Violation): boolean {
  return failureName(a) === failureName(b);
}

/** The name by which failures are compared, such as "finally:kv (stale-read)". */
export function failureName({
  check,
  kind,
  detail,
}: Pick<Violation, "check" | "kind" | "detail">): string {
  // These checks fail for many reasons, which only their messages tell apart.
  const isBroad = /^(no-crash$|module$|eventually:)/.test(check);
  const more = kind ?? (isBroad ? wordsOf(detail) : null);
  return more === null || check.endsWith(`:${more}`) ? check : `${check} (${more})`;
}

/** The message without its numbers, lists and quoted values. */
function wordsOf(detail: string): string {
  return detail.replace(/\[.*\]|\{.*\}|"[^"]*"|[\w-]*\d\w*/g, "#").replace(/#[#,. ]*/g, "#");
}
