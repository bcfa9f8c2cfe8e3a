/** Completes dot commands, keywords, tables and columns at the prompt of `patina sql`. */
import { readdirSync } from "node:fs";
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { keywords, nameInSql } from "../../../core/schema/schema-text.ts";
import { lexemes } from "../../../core/sql/sql-text.ts";
import { modes } from "./command.ts";
import { dotCommands } from "./dot-commands.ts";
import type { SchemaDraft } from "../../base/sqlite/schema-draft.ts";

type Names = Pick<SchemaDraft, "tables" | "columnsOf">;
/** The candidates, and the text that they replace. */
export type Completion = [candidates: string[], typed: string];

const name = String.raw`[\p{L}\p{N}_$]+|"[^"]*"`;
const beforeTable =
  /(?:\b(?:FROM|JOIN|INTO|UPDATE|TABLE|VIEW|REFERENCES)|^\s*\.(?:schema|tables|indexes|import\s+\S+))\s+$/i;

/** @param before the statement up to the cursor @param after the rest of the line */
export function complete(before: string, after: string, schema: Names): Completion {
  const [, command, argument] = /^\s*(\.\w*)(?:\s+(\S*))?$/.exec(before) ?? [];
  if (command !== undefined && argument === undefined)
    return matching(Object.keys(dotCommands), command);
  if (argument !== undefined) {
    if (command === ".mode") return matching(modes, argument);
    if (command === ".timer" || command === ".headers") return matching(["on", "off"], argument);
    if (command === ".read" || command === ".import") return [filesBeginning(argument), argument];
  }
  const last = [...lexemes(before, true)].at(-1);
  const typed =
    last?.to === before.length && /^(['"\p{L}\p{N}_$]|--)/u.test(last.text) ? last.text : "";
  if (/^('|--)/.test(typed)) return [[], typed];
  const head = before.slice(0, before.length - typed.length);
  const { tables } = schema;
  if (beforeTable.test(head.slice(-200))) return matchingNames(tables, typed);
  const words = ((before + after).match(new RegExp(name, "gu")) ?? []).map(unquoted);
  const tableCalled = (word = ""): string | undefined =>
    tables.find((one) => foldCase(one) === word);
  const qualifier = new RegExp(`(${name})\\.$`, "u").exec(head.slice(-200))?.[1];
  const mentioned = words.flatMap((word) => tableCalled(word) ?? []);
  const columnsOf = (some: readonly string[]): string[] =>
    some.flatMap((one) => schema.columnsOf(one));
  if (qualifier !== undefined) {
    const alias = unquoted(qualifier);
    const aliased = words.flatMap((word, i) =>
      word === alias
        ? (tableCalled(word) ?? tableCalled(words[words[i - 1] === "as" ? i - 2 : i - 1]) ?? [])
        : [],
    );
    return matchingNames(columnsOf(aliased.length > 0 ? aliased : tables), typed);
  }
  const isFirst = /(^|;)\s*$/.test(head.slice(-200));
  const [names] = matchingNames(
    isFirst ? [] : [...columnsOf(mentioned.length > 0 ? mentioned : tables), ...tables],
    typed,
  );
  const isLower = /^[a-z]/.test(typed);
  const spelt = [...(isFirst ? verbs : keywords)].map((word) =>
    isLower ? word.toLowerCase() : word,
  );
  return [[...names, ...(typed === "" && !isFirst ? [] : matching(spelt, typed)[0])], typed];
}

const verbs =
  "ALTER BEGIN COMMIT CREATE DELETE DROP EXPLAIN INSERT PRAGMA REPLACE ROLLBACK SELECT UPDATE WITH".split(
    " ",
  );

function matching(words: readonly string[], typed: string): Completion {
  return [words.filter((word) => foldCase(word).startsWith(foldCase(typed))), typed];
}

function matchingNames(names: readonly string[], typed: string): Completion {
  // Readline prints candidates as they are, so names with control characters are left out.
  const found = names.filter(
    (one) => foldCase(one).startsWith(unquoted(typed)) && !/\p{C}/u.test(one),
  );
  return [[...new Set(found)].map(nameInSql), typed];
}

function unquoted(word: string): string {
  return foldCase(word.replaceAll('"', ""));
}

function filesBeginning(typed: string): string[] {
  const folder = typed.slice(0, typed.lastIndexOf("/") + 1);
  try {
    return readdirSync(folder || ".", { withFileTypes: true })
      .map((entry) => `${folder}${entry.name}${entry.isDirectory() ? "/" : ""}`)
      .filter((path) => path.startsWith(typed) && !/\p{C}/u.test(path));
  } catch {
    return [];
  }
}
