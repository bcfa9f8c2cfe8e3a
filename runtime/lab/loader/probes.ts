/**
 * Instruments a user's file with probes, so that `watch.ts` can see its state: a scope declares the variables that outlive it, a
 * function reports which of them it uses, and a class exposes its private fields. `variables.ts` receives these calls.
 */
import type { AnyNode, ClassBody, Node } from "acorn";
import { ancestor, simple } from "acorn-walk";
import type { Reference, Scope, Variable } from "eslint-scope";
import type { Edits } from "./edits.ts";
import { defaultVariable } from "./links.ts";
import { nextToken, type Source } from "./source.ts";

export class Probes {
  readonly #source: Source;
  /** The statements with which each scope begins. */
  readonly #statements = new Map<Scope, string[]>();
  /** Identifiers that are only called, or stand after `instanceof`. That reads no state of a function or a class. */
  readonly #inert = new Set<unknown>();
  #topLevel: readonly string[] = [];

  /**
   * @param exported the local names that other files can read
   * @param isWatched whether to probe the scope with an index of `source.scopes`
   */
  constructor(
    source: Source,
    edits: Edits,
    exported: readonly string[],
    isWatched: (scope: number) => boolean,
  ) {
    this.#source = source;
    if (!isWatched(0)) return;
    simple(source.tree, {
      CallExpression: ({ callee }) => void this.#inert.add(callee),
      BinaryExpression: ({ operator, right }) => {
        if (operator === "instanceof") this.#inert.add(right);
      },
      ClassBody: (body) => exposePrivateFields(body, edits),
    });
    for (const [id, scope] of source.scopes.entries())
      if (isWatched(id)) this.#declare(scope, id, id === 0 ? exported : []);
    this.#reportReceivers();
    for (const [scope, statements] of this.#statements)
      if (scope !== source.scopes[0]) beginWith(source, edits, scope, statements);
    holdInstances(source, edits);
  }

  /** The statement that declares the variables of the top level. */
  get prologue(): string {
    return `${this.#statements.get(this.#source.scopes[0])?.[0] ?? ""};`;
  }

  /** The expression by which another file reads an exported variable. */
  read(name: string): string {
    const index = this.#topLevel.indexOf(name);
    return index < 0 ? name : `($patina0.use(${index}),${name})`;
  }

  #declare(scope: Scope, id: number, exported: readonly string[]): void {
    const body = bodyOf(scope);
    if (body === null) return;
    const declared: (readonly [name: string, isAssigned: boolean])[] = [];
    for (const variable of scope.variables.filter(mayHoldState)) {
      const uses = variable.references.filter((one) => isLaterUse(one, scope, body));
      if (uses.length === 0 && !exported.includes(variable.name)) continue;
      const reads = uses.filter(
        ({ identifier }) => !(isCode(variable) && this.#inert.has(identifier)),
      );
      for (const user of new Set(reads.map(({ from }) => from.variableScope)))
        this.#add(user, `$patina${id}?.use(${declared.length})`);
      declared.push([variable.name, uses.some((one) => one.isWrite())]);
    }
    if (exported.includes(defaultVariable)) declared.push([defaultVariable, false]);
    if (id === 0) this.#topLevel = declared.map(([name]) => name);
    else if (declared.length === 0) return;
    const list = declared.map(([name, isAssigned]) => `["${name}",()=>${name},${isAssigned}]`);
    this.#add(scope, `const $patina${id}=$patina.declare(${id},()=>[${list.join()}])`);
  }

  /** A bound method, or an arrow function of an instance, reaches its state without naming a variable. */
  #reportReceivers(): void {
    const { tree, scopes } = this.#source;
    const users = new Set<unknown>();
    /** The functions whose `this` an arrow function may keep. */
    const lenders = new Set<unknown>();
    ancestor(tree, {
      ThisExpression(_node, _state, ancestors) {
        const user = ancestors.findLast((one) => "params" in one);
        users.add(user);
        if (user?.type === "ArrowFunctionExpression")
          lenders.add(ancestors.findLast(({ type }) => type.startsWith("Function")));
      },
      MethodDefinition({ kind, value }) {
        if (kind === "constructor") for (const set of [users, lenders]) set.delete(value);
      },
    });
    for (const scope of scopes) {
      if (scope.type !== "function") continue;
      if (lenders.has(scope.block)) this.#add(scope, "$patina.hold(this)");
      if (!users.has(scope.block)) continue;
      // An arrow function may be called before `super()`, when reading `this` would throw.
      const isArrow = scope.block.type === "ArrowFunctionExpression";
      this.#add(scope, isArrow ? "try{$patina.touch?.(this)}catch{}" : "$patina.touch?.(this)");
    }
  }

  #add(scope: Scope, statement: string): void {
    this.#statements.set(scope, [...(this.#statements.get(scope) ?? []), statement]);
  }
}

/** eslint-scope describes acorn's nodes by the types of another package. */
function nodeOf(scope: Scope): AnyNode {
  return scope.block as AnyNode;
}

/** The part of a scope that can begin with a declaration; null if there is none. */
function bodyOf(scope: Scope): AnyNode | null {
  const node = nodeOf(scope);
  if (node.type === "Program" || scope.type === "block") return node;
  if (scope.type === "function") return "params" in node ? node.body : null;
  const isLoop = scope.type === "for" && "body" in node && "type" in node.body;
  return isLoop && (node.body as Node).type === "BlockStatement" ? (node.body as AnyNode) : null;
}

/** Whether the reference is in a function within `body`, which may run when the file has long been loaded. */
function isLaterUse({ from }: Reference, scope: Scope, body: Node): boolean {
  return from.variableScope !== scope.variableScope && nodeOf(from).start >= body.start;
}

function isCode({ defs }: Variable): boolean {
  return defs.every(({ type }) => type === "FunctionName" || type === "ClassName");
}

function mayHoldState({ defs: [first] }: Variable): boolean {
  if (first === undefined || first.type === "ImportBinding") return false;
  const isConstant = first.type === "Variable" && first.parent.kind === "const";
  return !(isConstant && first.node.init?.type === "Literal");
}

function beginWith(
  source: Source,
  edits: Edits,
  scope: Scope,
  statements: readonly string[],
): void {
  const node = nodeOf(scope);
  const body = bodyOf(scope);
  const code = `;${statements.join(";")};`;
  if (scope.type === "class-field-initializer") edits.wrap(node, `(${statements.join()},`, ")");
  else if (body?.type === "BlockStatement") {
    const directive = body.body.findLast((one) => "directive" in one);
    edits.insert(directive?.end ?? body.start + 1, code);
  } else if (node.type === "ArrowFunctionExpression") {
    const arrow = nextToken(source, node.params.at(-1)?.end ?? node.start, "=>");
    edits.wrap({ start: arrow.end, end: node.end }, `{${code}return(`, ")}");
  }
}

/** An instance may live on only as the `this` of its arrow functions, as after `const { add } = new Monitor()`. */
function holdInstances({ tree, scopes: [top] }: Source, edits: Edits): void {
  const globals = new Set<unknown>(top.through.map(({ identifier }) => identifier));
  ancestor(tree, {
    NewExpression(node, _state, ancestors) {
      const isCallee = ancestors.some(
        (outer) => outer.type === "NewExpression" && outer.callee.start === node.start,
      );
      if (!isCallee && !globals.has(node.callee)) edits.wrap(node, "$patina.hold(", ")");
    },
  });
}

function exposePrivateFields({ body, end }: ClassBody, edits: Edits): void {
  const reads = body.flatMap((member) =>
    member.type === "PropertyDefinition" && member.key.type === "PrivateIdentifier"
      ? `#${member.key.name} in o&&o.#${member.key.name}`
      : [],
  );
  if (reads.length > 0) edits.insert(end - 1, `;static{$patina.expose(this,o=>[${reads.join()}])}`);
}
