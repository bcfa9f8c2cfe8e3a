/** Tells the failure that is being shrunk from others, which a smaller scenario may cause by being too small. */
import type { Violation } from "../world/world.ts";

export function isSameFailure(a: Violation, b: Violation): boolean {
  if (a.check !== b.check || a.kind !== b.kind) return false;
  // These checks fail for many reasons, which only their messages tell apart.
  const isBroad = /^(no-crash$|module$|eventually:)/.test(a.check) && a.kind === undefined;
  return !isBroad || wordsOf(a.detail) === wordsOf(b.detail);
}

/** The message without its numbers, lists and quoted values. */
function wordsOf(detail: string): string {
  return detail.replace(/\[.*\]|\{.*\}|"[^"]*"|[\w-]*\d\w*/g, "#").replace(/#[#,. ]*/g, "#");
}
