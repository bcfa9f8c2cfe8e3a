/**
 * Finds the source files of Patina that have no state, so that all simulated threads can share one evaluation. V8 then compiles
 * their classes once, rather than once for each thread. The test is syntactic, and treats a doubtful file as stateful.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { AnyNode, CallExpression, Expression, NewExpression, Super } from "acorn";
import { base, recursive, simple } from "acorn-walk";
import { programFolder } from "../../../base/program-folder.ts";
import type { Links } from "../../loader/links.ts";
import { type Source, usesOfGlobals } from "../../loader/source.ts";
import { harmlessVariables, statefulInCore } from "./harmless-variables.ts";

const rootUrl = pathToFileURL(join(programFolder, "/")).href;
const mutatingMethods = /^(add|set|delete|clear|push|pop|shift|unshift|splice|sort|fill)$/;
/** Calls that build tables of constants. */
const buildingMethods =
  /^(split|join|keys|values|entries|fromEntries|freeze|raw|repeat|max|min|toUpperCase|slice)$/;

/** @returns the imports whose values the file takes while it is evaluated, which must be constant too; null if it has state */
export function importsOfConstant(source: Source, links: Links): string[] | null {
  if (usesOfGlobals(source, "globalThis").size > 0) return null;
  const path = source.url.replace(rootUrl, "");
  // The files of `core/` are known to be shareable, since all nodes of the simulator in `sim/` share them too.
  const isOfCore = path.startsWith("core/") && !statefulInCore.includes(path);
  const isHarmless = (name: string): boolean =>
    isOfCore || harmlessVariables[path]?.includes(name) === true;
  const taken = new Set(links.stars);
  for (const from of links.exports.values()) if (typeof from !== "string") taken.add(from.url);
  const ofProcess = usesOfGlobals(source, "process");
  let mayHaveState = changesConstant(source, isHarmless);
  // The walk's state, `isExcused`, is true within the initializer of a variable that is known to be safe to share.
  const doubt = (isDoubtful: (node: never) => boolean) =>
    ((node: AnyNode, isExcused: boolean, visit: never) => {
      mayHaveState ||= !isExcused && isDoubtful(node as never);
      (base[node.type] as (...given: unknown[]) => void)(node, isExcused, visit);
    }) as never;
  // Visits only what runs when the file is evaluated.
  recursive(source.tree, isOfCore, {
    Function() {},
    Identifier(node) {
      const from = links.imports.get(node.name);
      if (from !== undefined) taken.add(from.url);
      mayHaveState ||= ofProcess.has(node);
    },
    VariableDeclaration({ kind, declarations }, _isExcused, visit) {
      for (const { id, init } of declarations) {
        const isExcused = id.type === "Identifier" ? isHarmless(id.name) : isOfCore;
        mayHaveState ||= kind !== "const" && !isExcused;
        if (init) visit(init, isExcused);
      }
    },
    PropertyDefinition: (node) => void (mayHaveState ||= node.static),
    StaticBlock: () => void (mayHaveState = true),
    ExpressionStatement: doubt(() => true),
    AwaitExpression: doubt(() => true),
    TaggedTemplateExpression: doubt(({ tag }) => !buildingMethods.test(methodOf(tag))),
    CallExpression: doubt(
      (node: CallExpression) => !buildingMethods.test(methodOf(node.callee)) && !isEmpty(node),
    ),
    NewExpression: doubt((node: NewExpression) => !isConstantObject(node) && !isEmpty(node)),
  });
  return mayHaveState ? null : [...taken];
}

/** Whether `new` makes a set or map with initial contents, a regular expression, or a reusable error. These count as constants. */
function isConstantObject({ callee, arguments: given }: NewExpression): boolean {
  const name = callee.type === "Identifier" ? callee.name : "";
  return given.length > 0 && /^(Set|Map|RegExp|\w*Error)$/.test(name);
}

/** `Buffer.alloc(0)` or `new Uint8Array(0)`. */
function isEmpty({ callee, arguments: [size] }: CallExpression | NewExpression): boolean {
  const name = callee.type === "Identifier" ? callee.name : methodOf(callee);
  return /^(alloc|Uint8Array)$/.test(name) && size?.type === "Literal" && size.value === 0;
}

function methodOf(callee: Expression | Super): string {
  const isNamed = callee.type === "MemberExpression" && callee.property.type === "Identifier";
  return isNamed ? (callee.property as { name: string }).name : "";
}

/** Whether any code of the file changes an object that a name of its top level holds. */
function changesConstant(
  { tree, scopes: [top] }: Source,
  isHarmless: (name: string) => boolean,
): boolean {
  const uses = new Set<unknown>(
    top.variables
      .filter(({ name }) => !isHarmless(name))
      .flatMap(({ references }) => references.map(({ identifier }) => identifier)),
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
