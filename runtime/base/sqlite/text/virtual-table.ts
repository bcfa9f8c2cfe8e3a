/**
 * Virtual tables as declared in the schema files: full-text search and spatial indexes. Each is an index that a node
 * keeps locally over replicated rows, so it must be fed those rows, by triggers or by FTS5's own `content=`.
 */
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { moduleOf } from "../../../../core/schema/shadow-tables.ts";

/** Modules that only expose the contents of another virtual table. */
const showing: ReadonlySet<string> = new Set(["fts5vocab", "fts4aux"]);

export interface VirtualTable {
  readonly module: string;
  /** Whether the table has no rows of its own and only exposes those of another virtual table. */
  readonly shows: boolean;
  /** The FTS5 external content table; null if there is none. */
  readonly content: string | null;
  /** The column of `content` that serves as the rowid here. */
  readonly contentRowid: string;
}

export function readVirtual({ tokens }: SchemaObject): VirtualTable {
  const module = moduleOf(tokens) ?? "";
  const isFts5 = module === "fts5";
  return {
    module,
    shows: showing.has(module),
    content: (isFts5 && option(tokens, "content")) || null,
    contentRowid: (isFts5 && option(tokens, "content_rowid")) || "rowid",
  };
}

/** The value of an FTS5 option. FTS5 reads `name = value`, where the value is a word or quoted in any way. */
function option(tokens: readonly Token[], name: string): string | null {
  const at = tokens.findIndex((token, i) => {
    const isFirst = isPunctuation(tokens[i - 1], "(") || isPunctuation(tokens[i - 1], ",");
    return isFirst && isWord(token, name.toUpperCase()) && isPunctuation(tokens[i + 1], "=");
  });
  const value = at < 0 ? undefined : tokens[at + 2];
  return value?.kind === "name" || value?.kind === "string" ? value.name : null;
}
