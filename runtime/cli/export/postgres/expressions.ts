/**
 * Rewrites SQLite's expressions and queries for PostgreSQL, token by token. PostgreSQL itself checks the syntax and the
 * types afterwards, so this refuses only what it would accept with another meaning.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { unsupported } from "../../../front/postgres/sql/tree.ts";
import { clockIn } from "../../../front/postgres/marked-expressions.ts";

/** The tables and columns that an expression may name, by their folded names. */
export type Names = ReadonlyMap<string, { readonly name: string; readonly type?: string }>;

const keywords =
  /^(?:all|and|as|between|by|case|cast|distinct|else|end|except|exists|filter|from|having|in|intersect|is|join|not|null|on|or|select|then|union|using|values|when|where|group|order|limit)$/;
const sameFunctions =
  /^(?:abs|avg|ceil|coalesce|count|floor|length|lower|[lr]trim|max|min|nullif|octet_length|replace|round|sum|upper)$/;
const renamedFunctions = new Map([
  ["ifnull", "coalesce"],
  ["instr", "strpos"],
  ["trim", "btrim"],
  ["json_array_length", "jsonb_array_length"],
  ["json_array", "jsonb_build_array"],
  ["json_object", "jsonb_build_object"],
]);

/**
 * @param foldsAscii whether only ASCII letters have a case, as in SQLite
 * @throws PgError that names what has no translation
 */
export function translate(sql: string, names: Names, foldsAscii = false): string {
  const tokens = wordsOf(sql);
  const words = tokens.map(({ at, end }) => foldCase(sql.slice(at, end)));
  const whole = words.join(" ");
  // SQLite sorts NULL first, truncates in a cast to an integer, and reads JSON paths after an arrow.
  if (/ order by (?!.* nulls ).* limit /.test(whole))
    throw unsupported("LIMIT without NULLS FIRST or LAST");
  if (/\bcast \( (?!round \().* as (?!text|float)\w+ \)/.test(whole))
    throw unsupported("this CAST");
  if (/- > (?:> )?'\$/.test(whole)) throw unsupported("a JSON path");
  const rewritten = (token: Token, i: number): string => {
    const [before, word = "", rest] = [words[i - 1], words[i], words.slice(i + 1, i + 6).join(" ")];
    if (token.kind === "number")
      return token.text.replace(/^0x.*/i, (hex) => `${BigInt.asIntN(64, BigInt(hex))}`);
    if (token.kind === "blob") return `'\\x${Buffer.from(token.bytes).toString("hex")}'::bytea`;
    if (token.kind === "string") {
      if (before === "glob") return quoteText(globPattern(token.name));
      return (
        quoteText(token.name) +
        (before === "like" && !rest.startsWith("escape") ? " ESCAPE ''" : "")
      );
    }
    // SQLite adds booleans, as in the importer's num_nulls.
    if (
      word === ")" &&
      /^(?:is|not) null$/.test(`${words[i - 2]} ${before}`) &&
      /null \) \+/.test(whole)
    )
      return ")::int";
    if (token.kind !== "name") return word === "=" && before === "=" ? "" : word;
    if (word === "like" || word === "glob") {
      if (tokens[i + 1]?.kind !== "string" || words[i + 2] === "|")
        throw unsupported("a computed pattern");
      return word === "like" ? "ILIKE" : "SIMILAR TO";
    }
    const isTest = word === "is" || (word === "not" && before === "is");
    if (isTest && !/^(?:not|null|true|false|distinct)\b/.test(rest))
      return word === "is" ? "IS NOT DISTINCT FROM" : "DISTINCT FROM";
    if (keywords.test(word)) return word.toUpperCase();
    if (before === "as" && word === "integer") return "bigint";
    if (rest.startsWith("(")) {
      // `substr` needs a positive position, since only in SQLite does a negative one count from the end.
      if (sameFunctions.test(word) || (word === "substr" && /^\( \S+ , [1-9]/.test(rest)))
        return word;
      const renamed = renamedFunctions.get(word);
      if (renamed === undefined) throw unsupported(`function ${word}`);
      return renamed;
    }
    const known = names.get(foldCase(token.name));
    if (known === undefined) return token.quote === "" ? word : quoteName(foldCase(token.name));
    if (foldsAscii && /^(?:text|\w+char)$/.test(known.type ?? ""))
      return `${quoteName(known.name)} COLLATE "C"`;
    const isNumber =
      known.type === "bool" && /^(?:[-+*<>=! ]+|(?:not )?in \( |between )\d/.test(rest);
    return quoteName(known.name) + (isNumber ? "::int" : "");
  };
  const isJoined = (i: number): boolean =>
    /^(?:[<>=!]=|<[<>]|[->]>|\|\||[(.]\D.*|.*[),.])$/.test(`${words[i - 1]}${words[i]}`);
  return tokens
    .map((token, i) => (i === 0 || isJoined(i) ? "" : " ") + rewritten(token, i))
    .join("");
}

function globPattern(glob: string): string {
  return glob.replace(/\[\^?.[^\]]*\]|[*?%_|+(){}[\\]/gs, (part) => {
    if (part.length > 1) return part.replace(/(?!^)[[\\]/g, "\\$&");
    return part === "*" ? "%" : part === "?" ? "_" : `\\${part}`;
  });
}

const clockFormats: Readonly<Record<string, string>> = { date: "YYYY-MM-DD", time: "HH24:MI:SS" };

/** A default that is random or reads the clock, as users and the importer write it. @returns null for any other */
export function varyingDefault(sql: string, type: string): string | null {
  const clock = clockIn(`(${sql})`);
  if (clock !== undefined) return clock;
  if (foldCase(sql) === "lower(hex(randomblob(16)))") return "md5(gen_random_uuid()::text)";
  if (/^\(random\(\) & 9007199254740991\) \/ 9007199254740992\.0$/.test(sql)) return "random()";
  if (/^(?:unixepoch\((?:'now')?\)|strftime\('%s', *'now'\))$/i.test(sql))
    return "floor(extract(epoch FROM now()))";
  const call = foldCase(sql)
    .replace(/^rtrim\(rtrim\((?:substr\((.*), 1, \d+\)|(.*)), '0'\), '\.'\)$/, "$1$2")
    .replace(/^current_(\w+)$/, "$1('now')");
  const [, name, modifiers = ""] =
    /^(date|time|datetime|timestamp)\('now'((?:, *'[^']*')*)\)$/.exec(call) ?? [];
  if (name === undefined) return null;
  // SQLite's functions give the time in UTC, whatever the session's zone.
  const now = /^(?:date|time|timestamp)$/.test(type) ? "timezone('UTC', now())" : "now()";
  let time = name === "date" && type.startsWith("timestamp") ? "current_date" : now;
  for (const [modifier] of modifiers.matchAll(/'[^']*'/g)) {
    if (modifier === "'start of day'") time = `date_trunc('day', ${time})`;
    else if (/^'[-+]?[\d.]+ \w+'$/.test(modifier)) time = `(${time} + interval ${modifier})`;
    else if (modifier !== "'subsec'" && modifier !== "'floor'") return null;
  }
  if (/^(?:date|time)/.test(type)) return /^current_/i.test(sql) ? sql : time;
  const format =
    (clockFormats[name] ?? "YYYY-MM-DD HH24:MI:SS") + (modifiers.includes("subsec") ? ".MS" : "");
  return `to_char(${time} AT TIME ZONE 'UTC', '${format}')`;
}
