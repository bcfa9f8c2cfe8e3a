/** Compiles Consul's `filter=` into a test of an answer's items. Selectors and values are checked even if there are no items. */
import { RE2JS } from "re2js";
import { badFilter, type Expression, type Match, parseFilter } from "./parse-filter.ts";

/** The type of an item or a field: a list has one element, and a map the one field `*`. */
export type Shape = "string" | "number" | "boolean" | readonly [Shape] | Fields;
export interface Fields {
  readonly [name: string]: Shape;
}

export type Test = (value: unknown) => boolean;

/** The compiled size of all of a filter's regular expressions. Matching takes at most this many steps for each character. */
const maxInstructions = 2500;
/** Compiling expands repetitions, so patterns that are far too large are refused before that. */
const maxEstimate = 20_000;

/** The limit on matching steps for one item, over all patterns. No other client is served meanwhile. */
const maxSteps = 4_000_000;

interface Patterns {
  /** The matching steps taken for the current item. */
  steps: number;
  instructions: number;
}

/** @param text "" lets everything pass. @throws Refusal */
export function compileFilter(text: string, fields: Fields): Test {
  if (text === "") return () => true;
  const patterns = { instructions: 0, steps: 0 };
  const test = compile(parseFilter(text), fields, patterns);
  return (item) => {
    patterns.steps = 0;
    return test(item);
  };
}

function compile(expression: Expression, fields: Fields, patterns: Patterns): Test {
  if (expression.type === "match") return select(expression, 0, fields, patterns);
  if (expression.type === "not") {
    const test = compile(expression.operand, fields, patterns);
    return (item) => !test(item);
  }
  const tests = expression.operands.map((operand) => compile(operand, fields, patterns));
  return expression.type === "and"
    ? (item) => tests.every((test) => test(item))
    : (item) => tests.some((test) => test(item));
}

const zeroValues = { string: "", number: 0, boolean: false };

const isList = (shape: Shape): shape is readonly [Shape] => Array.isArray(shape);

/** Compiles the rest of a selector such as `Service.Tags`, for the value that its first `depth` names lead to. */
function select(match: Match, depth: number, shape: Shape, patterns: Patterns): Test {
  const name = match.selector[depth];
  if (name === undefined) {
    const test = compare(match, shape, patterns);
    // All checks of an instance have the same list of tags, which is searched once.
    let last: unknown;
    let passes = false;
    return (value) => {
      if (!Array.isArray(value) || value !== last) passes = test(value) !== match.isNegated;
      last = value;
      return passes;
    };
  }
  if (isList(shape)) {
    const test = select(match, depth, shape[0], patterns);
    return (list) => (list as unknown[]).some(test);
  }
  const fields = typeof shape === "string" ? {} : shape;
  const inner = Object.hasOwn(fields, name) ? fields[name] : fields["*"];
  if (inner === undefined) {
    const known = Object.keys(fields).join(", ");
    const hint = known === "" ? "" : `; instead of ${name}, use one of ${known}`;
    throw badFilter(`no such selector: ${match.selector.join(".")}${hint}`);
  }
  const test = select(match, depth + 1, inner, patterns);
  // A missing key equals nothing. A field that the answer leaves out is empty.
  const ifMissing =
    "*" in fields
      ? (match.operator === "is empty") !== match.isNegated
      : test(typeof inner === "string" ? zeroValues[inner] : []);
  return (value) => {
    const object = value as Record<string, unknown>;
    return Object.hasOwn(object, name) ? test(object[name]) : ifMissing;
  };
}

function compare({ selector, operator, value }: Match, shape: Shape, patterns: Patterns): Test {
  const name = selector.join(".");
  if (shape === "string") {
    if (operator === "contains") return (text) => (text as string).includes(value);
    if (operator !== "matches") return (text) => text === value;
    const pattern = compilePattern(value, patterns);
    return (text) => {
      if ((patterns.steps += (text as string).length * pattern.programSize()) > maxSteps)
        throw badFilter(
          `the patterns are too large for the length of ${name}; use fewer repetitions`,
        );
      // `test` would keep up to 8 MB of states for each pattern.
      return pattern.matcher(text as string).find();
    };
  }
  if (typeof shape === "string") {
    if (operator !== "==") throw badFilter(`${name} is a ${shape}; compare it with == or !=`);
    const wanted = shape === "number" ? numberOf(value) : booleanOf(value);
    if (wanted === null) throw badFilter(`${name} is a ${shape}, and "${value}" is not`);
    return (found) => found === wanted;
  }
  if (!isList(shape) && !("*" in shape)) throw badFilter(`${name} has fields; select one of them`);
  if (operator === "is empty") return (all) => Object.keys(all as object).length === 0;
  if (operator === "contains" && !isList(shape))
    return (map) => Object.hasOwn(map as object, value);
  if (operator === "contains" && isList(shape) && shape[0] === "string")
    return (list) => (list as string[]).includes(value);
  throw badFilter(`${operator} does not apply to ${name}, which is a list or a map`);
}

function numberOf(text: string): number | null {
  return /^-?\d+$/.test(text) ? Number(text) : null;
}

/** The spellings that Go accepts. */
export function booleanOf(text: string): boolean | null {
  if (/^(1|t|true)$/i.test(text)) return true;
  return /^(0|f|false)$/i.test(text) ? false : null;
}

function compilePattern(source: string, patterns: Patterns): RE2JS {
  const tooLarge = "the patterns are too large; use fewer repetitions";
  if (estimate(source) > maxEstimate) throw badFilter(tooLarge);
  let pattern: RE2JS;
  try {
    pattern = RE2JS.compile(source);
  } catch (error) {
    throw badFilter((error as Error).message);
  }
  patterns.instructions += pattern.programSize();
  if (patterns.instructions > maxInstructions) throw badFilter(tooLarge);
  return pattern;
}

/** An upper bound of the pattern's length with its repetitions written out. RE2 refuses more than 1,000 copies. */
function estimate(source: string): number {
  let [length, copies] = [source.length, 1];
  for (const [, group, least, most] of source.matchAll(/(\)?)\{(\d+),?(\d*)\}/g)) {
    const count = Math.max(1, Number(least), Number(most));
    if (group === "") length += count;
    else copies *= count;
  }
  return length * Math.min(copies, 1000);
}
