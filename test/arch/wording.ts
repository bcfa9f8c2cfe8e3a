/** Behaviour must not depend on the wording of the project's own messages: errors have codes for that. */
import type { Rule } from "./rules.ts";

/** These match messages of SQLite, PostgreSQL or the JavaScript runtime, which have no code of their own. */
const matchForeignMessages = [
  "runtime/cli/import/database/rewrite-schema.ts",
  "runtime/cli/import/database/run-sql-text.ts",
  "runtime/cli/schema/schema-refusals.ts",
  "runtime/cli/shell/error-place.ts",
  "runtime/client/unreachable.ts",
  "runtime/front/postgres/errors.ts",
  "runtime/front/postgres/system-catalogs/database.ts",
  "runtime/engine/rights/sql-inspector.ts",
  "runtime/engine/service/permissions.ts",
  "runtime/base/sqlite/db.ts",
  "runtime/engine/store/local/aside-writes.ts",
  "runtime/engine/store/schema/add-columns.ts",
  "runtime/engine/store/schema/apply-schema.ts",
  "runtime/engine/store/schema/dead-references.ts",
];

const text = "(?:message|why|reason)";
/** The code before a literal that is searched for in a message, with a space after each token. */
const searches = [
  new RegExp(`${text}(?: \\?)? \\. (?:includes|startsWith|endsWith|match|replace) \\( $`),
  new RegExp(`${text} [!=] = = $`),
];
const tested = new RegExp(`^\\. (?:test|exec) \\( [^;,]*?\\b${text} \\)`);

export const wordingRule: Rule = ({ path, tokens }) => {
  if (!/^(core|runtime)\//.test(path) || matchForeignMessages.includes(path)) return [];
  const code = (from: number, to: number): string =>
    tokens
      .slice(Math.max(0, from), to)
      .map((token) => `${token.text} `)
      .join("");
  return tokens.flatMap(({ kind, text: literal, line }, i) => {
    if ((kind !== "string" && kind !== "regex") || !/[a-z] [a-z]/.test(literal)) return [];
    const isMatched =
      searches.some((search) => search.test(code(i - 6, i))) || tested.test(code(i + 1, i + 13));
    return isMatched
      ? [`${path}:${line} matches the text of a message; give the error a code`]
      : [];
  });
};
