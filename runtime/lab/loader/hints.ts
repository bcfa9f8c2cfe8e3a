/** Guesses from its syntax how a user's file behaves, such as whether it reads a clock. This does not affect its evaluation. */
import type { AnyNode, MemberExpression } from "acorn";
import { full, recursive, simple } from "acorn-walk";
import { type Source, usesOfGlobals } from "./source.ts";

const clockNames = new Set([
  "monotonicMs",
  "wallMs",
  "nowMs",
  "Date",
  "performance",
  "hrtime",
  "uptime",
]);

/** Whether the file names the global object, other than to reach a built-in such as `globalThis.crypto`. */
export function usesGlobalObject(source: Source, builtInGlobals: ReadonlySet<string>): boolean {
  const uses = usesOfGlobals(source, "globalThis", "global");
  simple(source.tree, {
    MemberExpression(node) {
      if (builtInGlobals.has(propertyOf(node))) uses.delete(node.object);
    },
  });
  return uses.size > 0;
}

export function readsClock({ tokens, text }: Source): boolean {
  return tokens.some(({ start, end }) => clockNames.has(text.slice(start, end)));
}

/** Whether the file may ask for the class of an object, other than by `instanceof` or for its name. */
export function comparesClasses({ tree }: Source): boolean {
  const found = new Set<AnyNode>();
  // The walk visits a node after those within it.
  full(tree, (node) => {
    if (node.type === "BinaryExpression" && node.left.type === "PrivateIdentifier") found.add(node);
    if (node.type !== "MemberExpression") return;
    const property = propertyOf(node);
    if (["constructor", "getPrototypeOf", "isPrototypeOf"].includes(property)) found.add(node);
    else if (property === "name") found.delete(node.object);
  });
  return found.size > 0;
}

/** Numbers and products such as `20_000` and `5 * 60 * 1000`, in the order of the text. */
export function numbersIn({ tree }: Source): number[] {
  const numbers: number[] = [];
  recursive(tree, null, {
    Literal({ value }) {
      if (typeof value === "number") numbers.push(value);
    },
    BinaryExpression(node, state, visit) {
      const factors = node.operator === "*" ? factorsOf(node) : [];
      const known = factors.flatMap((one) =>
        one.type === "Literal" && typeof one.value === "number" ? one.value : [],
      );
      if (known.length > 0) numbers.push(known.reduce((product, factor) => product * factor));
      const rest = factors.filter(({ type }) => type !== "Literal");
      for (const part of node.operator === "*" ? rest : [node.left, node.right]) visit(part, state);
    },
  });
  return numbers;
}

function factorsOf(node: AnyNode): AnyNode[] {
  const isProduct = node.type === "BinaryExpression" && node.operator === "*";
  return isProduct ? [...factorsOf(node.left), ...factorsOf(node.right)] : [node];
}

function propertyOf({ computed, property }: MemberExpression): string {
  return !computed && property.type === "Identifier" ? property.name : "";
}
