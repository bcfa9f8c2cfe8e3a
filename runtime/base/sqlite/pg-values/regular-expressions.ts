/**
 * PostgreSQL's regular expressions (its manual, section 9.7.3), translated for RE2, which never backtracks. The two
 * prefer different matches, but agree on whether there is one. Classes of characters follow Unicode.
 */
import { createRequire } from "node:module";
import type { RE2JS } from "re2js";
import { notSupported, PgError } from "./pg-error.ts";
import { changeCase } from "./strings.ts";

/** The limit on a pattern's characters, both as given and with its repetitions written out. */
const maxSize = 4000;
/** The limit on that size times the text's length, which bounds the steps of one match. */
const maxSteps = 100_000_000;
const maxCached = 8;

const invalid = (why: string): PgError =>
  new PgError("2201B", `invalid regular expression: ${why}`);
const tooComplex = (): PgError => new PgError("54000", "regular expression is too complex");
const refused = (what: string): PgError =>
  notSupported(
    `${what} in a regular expression is not supported`,
    "docs/reference/postgres-sql.md lists the syntax.",
  );

/** Maps each of PostgreSQL's character classes to its equivalent inside RE2's brackets. */
const classes: Readonly<Record<string, string>> = {
  "[:alpha:]": "\\p{Alphabetic}",
  "[:alnum:]": "\\p{Alphabetic}0-9",
  "[:word:]": "\\p{Alphabetic}0-9_",
  "[:upper:]": "\\p{Uppercase}",
  "[:lower:]": "\\p{Lowercase}",
  "[:digit:]": "0-9",
  "[:xdigit:]": "0-9a-fA-F",
  "[:space:]": "\\p{White_Space}",
  "[:blank:]": " \\t",
  "[:punct:]": "\\p{P}\\p{S}",
  "[:cntrl:]": "\\p{Cc}",
  "[:ascii:]": "\\x00-\\x7f",
  "\\w": "\\p{Alphabetic}0-9_",
  "\\d": "0-9",
  "\\D": "\\D",
  "\\s": "\\p{White_Space}",
  "\\S": "\\P{White_Space}",
};
/** What matches no character, and so cannot be repeated. */
const markers: Readonly<Record<string, string>> = {
  "|": "|",
  "^": "\\A",
  $: "\\z",
  "\\A": "\\A",
  "\\Z": "\\z",
  "\\y": "\\b",
  "\\Y": "\\B",
};
const escapes: Readonly<Record<string, number>> = {
  a: 7,
  b: 8,
  t: 9,
  n: 10,
  v: 11,
  f: 12,
  r: 13,
  e: 27,
  B: 92,
};
const character = /^(?:\\(?:x[\da-fA-F]+|u[\da-fA-F]{4}|U[\da-fA-F]{8}|.)|.)/su;

function codeOf(token: string): number {
  if (token === "\\") throw invalid("invalid escape \\ sequence");
  if (!/^\\[\p{L}\p{N}]/u.test(token))
    return token.codePointAt(token[0] === "\\" ? 1 : 0) as number;
  const code = escapes[token.slice(1)] ?? Number.parseInt(token.slice(2), 16);
  if (code <= 0x10ffff) return code;
  throw refused(token);
}

const printed = (code: number): string => `\\x{${code.toString(16)}}`;

class Translation {
  readonly source: string;
  readonly size: number;
  readonly #ignoresCase: boolean;
  #rest: string;
  /** How many characters were looked up in the other case. */
  #folded = 0;

  constructor(pattern: string, ignoresCase: boolean) {
    if (pattern.length > maxSize) throw tooComplex();
    if (pattern.startsWith("***")) throw refused("***");
    this.#rest = pattern;
    const option = this.#take(/^\(\?[ic]\)/);
    this.#ignoresCase = option ? option === "(?i)" : ignoresCase;
    [this.source, this.size] = this.#alternatives(0);
  }

  /** Consumes and returns the start of the remaining pattern if it matches; otherwise returns "". */
  #take(start: RegExp): string {
    const [token = ""] = start.exec(this.#rest) ?? [];
    this.#rest = this.#rest.slice(token.length);
    return token;
  }

  /** Reads up to the end of the pattern or group. */
  #alternatives(depth: number): [source: string, size: number] {
    if (depth > 100) throw tooComplex();
    let [source, size] = ["", 1];
    for (;;) {
      if (this.#take(/^([*+?]|\{\d)/)) throw invalid("quantifier operand invalid");
      const token = this.#take(/^\(\?.?/) || this.#take(character);
      if (token === (depth === 0 ? "" : ")")) return [source, size];
      if (token === "" || token === ")") throw invalid("parentheses () not balanced");
      const marker = markers[token];
      const isGroup = token === "(" || token === "(?:";
      const [atom, atomSize] = isGroup
        ? this.#alternatives(depth + 1)
        : [marker ?? this.#atom(token), 1];
      const [quantifier, copies] = marker ? ["", 1] : this.#quantifier();
      source += (isGroup ? `(?:${atom})` : atom) + quantifier;
      if ((size += atomSize * copies) > maxSize) throw tooComplex();
    }
  }

  #quantifier(): [source: string, copies: number] {
    const token = this.#take(/^([*+?]|\{\d+(,\d*)?\})\??/);
    if (token[0] !== "{") return [token, 1];
    const [least = 0, most = least] = (token.match(/\d+/g) ?? []).map(Number);
    if (least > most || most > 255) throw invalid("invalid repetition count(s)");
    return [`{${least},${token.includes(",}") ? "" : most}}`, Math.max(most, 1)];
  }

  #atom(token: string): string {
    if (token[0] === "(") throw refused(token);
    if (token === ".") return "(?s:.)";
    if (token === "[") return this.#brackets();
    if (token === "\\W") return `[^${classes["\\w"]}]`;
    return `[${classes[token] ?? this.#range(codeOf(token))}]`;
  }

  #brackets(): string {
    const item = (): string => {
      const token = this.#take(/^\[[:.=][^\]]*\]?/) || this.#take(character);
      if (token === "") throw invalid("brackets [] not balanced");
      if (/^\[./.test(token) && !classes[token]) throw refused(token);
      return this.#ignoresCase ? token.replace(/upper|lower/, "alpha") : token;
    };
    const dash = /^-(?!\])/;
    let source = this.#take(/^\^/);
    do {
      const first = item();
      const last = !classes[first] && this.#take(dash) ? item() : null;
      if (dash.test(this.#rest) || classes[last ?? ""]) throw invalid("invalid character range");
      source += classes[first] ?? this.#range(codeOf(first), codeOf(last ?? first));
    } while (!this.#take(/^\]/));
    return `[${source}]`;
  }

  /** RE2's own folding would match more, such as the Kelvin sign for `k`. */
  #range(from: number, to = from): string {
    if (from > to) throw invalid("invalid character range");
    let source = `${printed(from)}-${printed(to)}`;
    if (!this.#ignoresCase) return source;
    if ((this.#folded += to - from) > 0x10000) throw tooComplex();
    for (let code = from; code <= to; code++) {
      for (const method of ["toLowerCase", "toUpperCase"] as const) {
        const other = changeCase(String.fromCodePoint(code), method).codePointAt(0) as number;
        if (other < from || other > to) source += printed(other);
      }
    }
    return source;
  }
}

function compile(pattern: string, ignoresCase: boolean) {
  const { source, size } = new Translation(pattern, ignoresCase);
  // Every process of a node has the pg_ functions, and few need this library.
  const library = createRequire(import.meta.url)("re2js") as { RE2JS: typeof RE2JS };
  try {
    return { program: library.RE2JS.compile(source), size, hasBoundary: /\\b/i.test(source) };
  } catch {
    // RE2 allows 1,000 copies in nested repetitions.
    throw tooComplex();
  }
}

const cache = new Map<string, ReturnType<typeof compile>>();

/** Whether the pattern matches anywhere in the text. @throws PgError */
export function matches(text: string, pattern: string, ignoresCase: boolean): boolean {
  const key = `${ignoresCase} ${pattern}`;
  const compiled = cache.get(key) ?? compile(pattern, ignoresCase);
  if (cache.set(key, compiled).size > maxCached) cache.clear();
  if (compiled.size * text.length > maxSteps)
    throw new PgError("54000", "regular expression is too complex for a text of this length");
  // For RE2, only ASCII has letters.
  if (compiled.hasBoundary && /[^\0-\x7f\P{Alphabetic}]/u.test(text))
    throw notSupported(
      "\\y and \\Y are not supported for text with letters beyond ASCII",
      "Use (^|\\W) or (\\W|$).",
    );
  return compiled.program.test(text);
}
