/**
 * Filters out of a schema the tables that SQLite creates itself: the shadow tables of virtual tables, and its internal ones.
 * `.schema` in the sqlite3 shell lists them with the others, so they appear in schema files made that way.
 */
import { ownValue } from "../base/own-value.ts";
import { foldCase } from "./parse-schema.ts";
import type { Token } from "../sql/sql-tokens.ts";
import { isPunctuation, isWord } from "../sql/quoting.ts";

interface Made {
  readonly kind: string;
  readonly name: string;
  readonly tokens: readonly Token[];
}

/** Shadow table suffixes by module. They follow the virtual table's name and an underscore. */
const endings: Readonly<Record<string, readonly string[]>> = {
  fts5: ["data", "idx", "content", "docsize", "config"],
  fts4: ["content", "segments", "segdir", "docsize", "stat"],
  fts3: ["content", "segments", "segdir"],
  rtree: ["node", "rowid", "parent"],
  rtree_i32: ["node", "rowid", "parent"],
  geopoly: ["node", "rowid", "parent"],
};

/** The module name after USING, in lower case; null if there is none. */
export function moduleOf(words: readonly Token[]): string | null {
  const at = words.findIndex((token) => isWord(token, "USING"));
  const token = words[at + 1];
  return at < 0 || token?.kind !== "name" ? null : foldCase(token.name);
}

export function withoutShadows<T extends Made>(objects: readonly T[]): readonly T[] {
  const own = new Set(["sqlite_sequence", "sqlite_stat1", "sqlite_stat3", "sqlite_stat4"]);
  for (const { kind, name, tokens } of objects) {
    if (kind !== "virtual") continue;
    for (const ending of ownValue(endings, moduleOf(tokens) ?? "") ?? []) {
      // With `content=`, a table of this name may be the user's own content table.
      if (ending !== "content" || !hasContent(tokens)) own.add(`${foldCase(name)}_${ending}`);
    }
  }
  return objects.filter(({ kind, name }) => kind !== "table" || !own.has(foldCase(name)));
}

function hasContent(tokens: readonly Token[]): boolean {
  return tokens.some((token, i) => isWord(token, "CONTENT") && isPunctuation(tokens[i + 1], "="));
}
