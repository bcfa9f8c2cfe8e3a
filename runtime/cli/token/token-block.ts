/** Removes an `[[api.tokens]]` block from a configuration file, and keeps the rest of its layout and comments. */
import { parse } from "smol-toml";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";

const lists = ["tokens", "host_tokens"];

interface Tokens {
  readonly api?: Readonly<Record<string, readonly { readonly name?: unknown }[] | undefined>>;
}

/**
 * Returns `text` without the blocks of the tokens with this name. Returns null if removing whole lines cannot do that,
 * as with an inline list. Comments directly above a block are removed with it.
 */
export function withoutToken(text: string, name: string): string | null {
  let rest = text;
  for (let next = withoutFirst(rest, name); next !== null; next = withoutFirst(rest, name)) {
    rest = next;
  }
  return rest !== text && isWithout(text, rest, name) ? rest : null;
}

function withoutFirst(text: string, name: string): string | null {
  const lines = text.split("\n");
  const starts = lines.flatMap((line, i) =>
    /^\s*\[\[\s*api\s*\.\s*(host_)?tokens\s*\]\]/.test(line) ? [i] : [],
  );
  for (const start of starts) {
    const next = lines.findIndex((line, i) => i > start && /^\s*\[/.test(line));
    const end = next < 0 ? lines.length : commentsAbove(lines, next);
    const block = lines.slice(start, end).join("\n");
    if (nameIn(block) !== name) continue;
    const from = commentsAbove(lines, start);
    return `${[...lines.slice(0, from), ...lines.slice(end)].join("\n").trimEnd()}\n`;
  }
  return null;
}

/** The index of the first line of the comment directly above line `at`. */
function commentsAbove(lines: readonly string[], at: number): number {
  let first = at;
  while (first > 0 && /^\s*#/.test(lines[first - 1] as string)) first--;
  return first;
}

function nameIn(block: string): unknown {
  return unlessThrown(() => Object.values((parse(block) as Tokens).api ?? {})[0]?.[0]?.name, null);
}

/** Whether both texts parse as TOML and differ only by the tokens with that name. */
function isWithout(before: string, after: string, name: string): boolean {
  try {
    const was = parse(before) as Tokens & Record<string, unknown>;
    const is = parse(after) as Tokens & Record<string, unknown>;
    const api: Record<string, unknown> = { ...was.api };
    for (const list of lists) {
      const kept = (was.api?.[list] ?? []).filter((token) => token.name !== name);
      if (kept.length > 0 || was.api?.[list]?.length === 0) api[list] = kept;
      else delete api[list];
    }
    const wanted: Record<string, unknown> = { ...was, api };
    if (Object.keys(api).length === 0) delete wanted["api"];
    return sorted(wanted) === sorted(is);
  } catch {
    return false;
  }
}

function sorted(value: unknown): string {
  return JSON.stringify(value, (_key, inner: unknown) =>
    typeof inner === "object" && inner !== null && !Array.isArray(inner)
      ? Object.fromEntries(Object.entries(inner).sort(([a], [b]) => (a < b ? -1 : 1)))
      : inner,
  );
}
