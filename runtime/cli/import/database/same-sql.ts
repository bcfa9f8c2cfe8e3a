/** Tells whether SQL in an imported database equals SQL in the cluster's schema, which an earlier import may have rewritten. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { outlineCreate } from "../../../../core/sql/outline-create.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { keywordAt, nameOf, textOf, wordsOf } from "../../../../core/sql/token-lists.ts";

/** Layout, comments, and the case and quotes of names do not count. */
export function isSameSql(ofSource: string, ofCluster: string): boolean {
  const [theirs, ours] = [comparedWordsOf(ofSource), comparedWordsOf(ofCluster)];
  const isSame = (token: Token, twin: Token): boolean => {
    if (token.kind !== "name")
      return ofSource.slice(token.at, token.end) === ofCluster.slice(twin.at, twin.end);
    if (twin.kind === "string") return token.quote === '"' && token.name === twin.name;
    return twin.kind === "name" && foldCase(token.name) === foldCase(twin.name);
  };
  return (
    theirs.length === ours.length && theirs.every((token, i) => isSame(token, ours[i] as Token))
  );
}

/** Like `isSameSql`, for the parts of two CREATE statements that follow their names. */
export function isSameDefinition(ofSource: string, ofCluster: string): boolean {
  const afterName = (sql: string): string => {
    const tokens = wordsOf(sql);
    return textOf(sql, tokens.slice(outlineCreate(tokens).afterName));
  };
  return isSameSql(afterName(ofSource), afterName(ofCluster));
}

/** Without the collations that only the source's program knows, since an import removes those. */
function comparedWordsOf(sql: string): Token[] {
  const tokens = wordsOf(sql);
  const isUnknownCollation = (at: number): boolean =>
    keywordAt(tokens, at) === "COLLATE" &&
    !/^(?:binary|nocase|rtrim)$/i.test(nameOf(tokens[at + 1]) ?? "");
  return tokens.filter((_, at) => !isUnknownCollation(at) && !isUnknownCollation(at - 1));
}
