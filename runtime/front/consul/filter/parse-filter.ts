/** Parses the expression in the `filter=` parameter of Consul's API, such as `"web" in Service.Tags`. */
import { Refusal } from "../reply.ts";

const maxLength = 4096;
const maxDepth = 32;

export type Operator = "==" | "contains" | "is empty" | "matches";

export interface Match {
  readonly type: "match";
  readonly selector: readonly string[];
  readonly operator: Operator;
  /** Not the same as `not` before the match: through a list, one element that differs is enough. */
  readonly isNegated: boolean;
  readonly value: string;
}

export type Expression =
  | Match
  | { readonly type: "not"; readonly operand: Expression }
  | { readonly type: "and" | "or"; readonly operands: readonly Expression[] };

interface Token {
  /** As written. Empty at the end of the filter. */
  readonly text: string;
  readonly at: number;
}

/** Consul answers a bad filter with 500. */
export function badFilter(why: string): Refusal {
  return new Refusal(500, `invalid filter: ${why}`);
}

/** @throws Refusal */
export function parseFilter(text: string): Expression {
  if (text.length > maxLength) throw badFilter(`longer than ${maxLength} characters`);
  const found = text.matchAll(/"(?:[^"\\]|\\.)*"|`[^`]*`|[=!]=|[\w./-]+|\S/gs);
  const tokens = Array.from(found, ({ 0: word, index }) => ({ text: word, at: index }));
  return new Parser(tokens, text.length).whole();
}

const isWord = ({ text }: Token): boolean => /^[\w./-]/.test(text);
const isString = ({ text }: Token): boolean => text.length > 1 && /^["`]/.test(text);

class Parser {
  readonly #tokens: readonly Token[];
  readonly #end: Token;
  #at = 0;

  constructor(tokens: readonly Token[], length: number) {
    this.#tokens = tokens;
    this.#end = { text: "", at: length };
  }

  whole(): Expression {
    const expression = this.#joined("or", 0);
    if (this.#peek() !== this.#end) this.#expected("and, or, or the end");
    return expression;
  }

  #joined(type: "and" | "or", depth: number): Expression {
    const operands: Expression[] = [];
    do operands.push(type === "or" ? this.#joined("and", depth) : this.#operand(depth));
    while (this.#take(type));
    return { type, operands };
  }

  #operand(depth: number): Expression {
    if (depth > maxDepth) throw badFilter(`nested more than ${maxDepth} deep`);
    if (this.#take("not")) return { type: "not", operand: this.#operand(depth + 1) };
    if (!this.#take("(")) return this.#match();
    const inner = this.#joined("or", depth + 1);
    if (!this.#take(")")) this.#expected(")");
    return inner;
  }

  #match(): Match {
    const type = "match";
    if (this.#peek(this.#peek(1).text === "not" ? 2 : 1).text === "in") {
      const value = this.#value();
      const isNegated = this.#take("not");
      this.#take("in");
      return { type, selector: this.#selector(), operator: "contains", isNegated, value };
    }
    const selector = this.#selector();
    if (this.#take("is")) {
      const isNegated = this.#take("not");
      if (!this.#take("empty")) this.#expected("empty");
      return { type, selector, operator: "is empty", isNegated, value: "" };
    }
    const differs = this.#take("!=");
    if (differs || this.#take("=="))
      return { type, selector, operator: "==", isNegated: differs, value: this.#value() };
    const isNegated = this.#take("not");
    for (const operator of ["contains", "matches"] as const) {
      if (this.#take(operator))
        return { type, selector, operator, isNegated, value: this.#value() };
    }
    return this.#expected("==, !=, in, contains, matches or is empty");
  }

  #selector(): string[] {
    if (!/^[a-z]/i.test(this.#peek().text)) this.#expected("a selector");
    const names = this.#next().text.split(".");
    while (this.#take("[")) {
      names.push(this.#value());
      if (!this.#take("]")) this.#expected("]");
      if (this.#peek().text.startsWith(".")) names.push(...this.#next().text.slice(1).split("."));
    }
    return names;
  }

  #value(): string {
    if (isWord(this.#peek())) return this.#next().text;
    if (!isString(this.#peek())) this.#expected("a value");
    const { text } = this.#next();
    if (text.startsWith("`")) return text.slice(1, -1);
    try {
      return JSON.parse(text) as string;
    } catch {
      throw badFilter(`invalid escape in ${text}; double the backslash, or use back quotes`);
    }
  }

  #peek(ahead = 0): Token {
    return this.#tokens[this.#at + ahead] ?? this.#end;
  }

  #next(): Token {
    return this.#tokens[this.#at++] ?? this.#end;
  }

  #take(text: string): boolean {
    if (this.#peek().text !== text) return false;
    this.#at++;
    return true;
  }

  #expected(what: string): never {
    const { text, at } = this.#peek();
    throw badFilter(`expected ${what} at character ${at + 1}, found ${text || "the end"}`);
  }
}
