/** Points at the place of an error in a statement. The API reports only SQLite's message, which quotes a token. */
import { countBefore } from "../../../core/base/bisect.ts";
import { widthOf } from "../common/table.ts";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { SchemaError, type Token, tokenize } from "../../../core/sql/sql-tokens.ts";
import { prepareError } from "../../base/sqlite/schema-copy.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import { CliError, type ExitCode } from "../common/exit-codes.ts";
import type { Statement } from "./statements.ts";

/** An error whose message already says where it is. */
export class PlacedError extends CliError {}

/** Characters shown on each side of the place. */
const context = 50;

/**
 * @param message SQLite's or the node's, possibly followed by a hint in parentheses
 * @param isEarlier whether the statement is not the one that was just typed
 */
export function errorAt(
  statement: Statement,
  code: ExitCode,
  message: string,
  isEarlier = false,
): PlacedError {
  const { text, source } = statement;
  const found = text.startsWith(".") ? null : offsetOf(text, message);
  const at = found ?? statement.at;
  const lines = text.slice(0, at).split("\n");
  const head =
    source === null ? message : `${source}:${statement.line + lines.length - 1}: ${message}`;
  if (text.startsWith(".") || (source === null && found === null && !isEarlier))
    return new PlacedError(code, head);
  const left = (lines.at(-1) ?? "").trimStart().replaceAll("\t", " ");
  const [right = ""] = text
    .slice(at, at + context + 21)
    .replaceAll("\t", " ")
    .split(/\r?\n/);
  const before = shownLine(left.length > context ? `…${left.slice(-context)}` : left);
  const after = shownLine(right.length > context + 20 ? `${right.slice(0, -1)}…` : right);
  const pointer = found === null ? "" : `\n  ${" ".repeat(widthOf(before))}^`;
  return new PlacedError(code, `${head}\n  ${before}${after}${pointer}`);
}

function offsetOf(sql: string, message: string): number | null {
  if (message.startsWith("incomplete input")) return sql.trimEnd().length;
  let tokens: readonly Token[];
  try {
    tokens = tokenize(sql);
  } catch (error) {
    if (error instanceof SchemaError) return error.at;
    throw error;
  }
  const [syntax, near] =
    /^(?:near "(.*)": syntax error|unrecognized token: ".*")/s.exec(message) ?? [];
  if (syntax !== undefined) {
    const quoted = near ?? syntax.slice(syntax.indexOf('"') + 1, -1);
    const candidates = tokens.filter(({ at }) => sql.startsWith(quoted, at));
    return firstFailing(sql, candidates, quoted.length, syntax);
  }
  const named =
    /(?:no such \w+(?: sequence)?:|ambiguous column name:|has no column named|duplicate column name:|arguments to function) "?(.+?)"?(?:\(\))?(?: \(.*| - should .*)?$/s;
  const parts =
    named
      .exec(message)?.[1]
      ?.replace(/^main\./, "")
      .split(".") ?? [];
  const isAt = (token: Token | undefined, part: string): boolean =>
    token?.kind === "name" && foldCase(token.name) === foldCase(part);
  if (parts.length === 0) return null;
  return tokens.find((_, i) => parts.every((part, n) => isAt(tokens[i + 2 * n], part)))?.at ?? null;
}

/** The token may occur many times. The parser stops at the first one that cannot continue the statement. */
function firstFailing(
  sql: string,
  candidates: readonly Token[],
  length: number,
  message: string,
): number | null {
  const fails = ({ at }: Token): boolean => prepareError(sql.slice(0, at + length)) === message;
  const earlier = countBefore(candidates.slice(0, -1), (token) => !fails(token));
  return candidates[earlier]?.at ?? null;
}
