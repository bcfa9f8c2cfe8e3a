/**
 * Finds the files that have no state, so that all simulated threads can share one evaluation. V8 compiles their classes
 * once, whereas each copy of a class is new to it. The test is by syntax, and takes a file for stateful when in doubt.
 */
import type { AnyNode, Expression, Super } from "acorn";
import { base, recursive, simple } from "acorn-walk";
import type { Links } from "../../loader/links.ts";
import { type Source, usesOfGlobals } from "../../loader/source.ts";

const mutatingMethods = /^(add|set|delete|clear|push|pop|shift|unshift|splice|sort|fill)$/;
/** Calls that build tables of constants. */
const buildingMethods = /^(split|join|keys|values|entries|freeze|raw|repeat|max|min)$/;

/**
 * @param isPure whether the file's constants are known to hold at most caches that nobody can observe, as in `core/`
 * @returns the imports whose values the file takes while it is evaluated, which must be constant too; null if it has state
 */
export function importsOfConstant(source: Source, links: Links, isPure: boolean): string[] | null {
  if (usesOfGlobals(source, "process", "globalThis").size > 0) return null;
  const taken = new Set(links.stars);
  for (const from of links.exports.values()) if (typeof from !== "string") taken.add(from.url);
  let hasVariables = false;
  let mayHaveState = changesConstant(source);
  const doubt = (isDoubtful: (node: never) => boolean) =>
    ((node: AnyNode, state: null, visit: never) => {
      mayHaveState ||= isDoubtful(node as never);
      (base[node.type] as (...given: unknown[]) => void)(node, state, visit);
    }) as never;
  // Visits only what runs when the file is evaluated.
  recursive(source.tree, null, {
    Function() {},
    Identifier({ name }) {
      const from = links.imports.get(name);
      if (from !== undefined) taken.add(from.url);
    },
    VariableDeclaration({ kind, declarations }, state, visit) {
      hasVariables ||= kind !== "const";
      for (const { init } of declarations) if (init) visit(init, state);
    },
    PropertyDefinition: (node) => void (hasVariables ||= node.static),
    StaticBlock: () => void (hasVariables = true),
    ExpressionStatement: doubt(() => true),
    AwaitExpression: doubt(() => true),
    TaggedTemplateExpression: doubt(({ tag }) => !buildingMethods.test(methodOf(tag))),
    CallExpression: doubt(({ callee }) => !buildingMethods.test(methodOf(callee))),
    NewExpression: doubt(
      (node: { callee: { name?: string }; arguments: unknown[] }) =>
        node.arguments.length === 0 || !/^(Set|Map|RegExp)$/.test(node.callee.name ?? ""),
    ),
  });
  return hasVariables || (mayHaveState && !isPure) ? null : [...taken];
}

function methodOf(callee: Expression | Super): string {
  const isNamed = callee.type === "MemberExpression" && callee.property.type === "Identifier";
  return isNamed ? (callee.property as { name: string }).name : "";
}

/** Whether any code of the file changes an object that a name of its top level holds. */
function changesConstant({ tree, scopes: [top] }: Source): boolean {
  const uses = new Set<unknown>(
    top.variables.flatMap(({ references }) => references.map(({ identifier }) => identifier)),
  );
  const isOfTop = (node: AnyNode): boolean =>
    node.type === "MemberExpression" ? isOfTop(node.object) : uses.has(node);
  let isFound = false;
  simple(tree, {
    AssignmentExpression: ({ left }) => void (isFound ||= isOfTop(left)),
    UpdateExpression: ({ argument }) => void (isFound ||= isOfTop(argument)),
    CallExpression({ callee }) {
      isFound ||= mutatingMethods.test(methodOf(callee)) && isOfTop(callee);
    },
  });
  return isFound;
}
