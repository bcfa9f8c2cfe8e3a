/** Tracks the state of one process's copy of a user's module: the top-level and closure variables made while its files loaded. */
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import { defaultVariable } from "./links.ts";
import { exposingBoundValues } from "./snapshot.ts";

export type Declaration = readonly [name: string, read: () => unknown, isAssigned: boolean];

export interface Variable {
  /** Identifies the variable across all processes' copies of the module. */
  readonly key: string;
  readonly name: string;
  /** The file whose evaluation has made it. For a closure, that need not be the file with its code. */
  readonly url: string;
  /** Whether a function assigns to it. */
  readonly isAssigned: boolean;
  readonly read: () => unknown;
  /** This entry stands for an object that perhaps no variable holds. It is watched only if none does. */
  readonly isUnnamed?: true;
  /** Whether a function that names it has run since the files were loaded. */
  isUsed: boolean;
}

export interface VariableListener {
  loaded(variables: readonly Variable[]): void;
  used?(variable: Variable): void;
  /** For each object that the files have made, the variable that holds it most directly. */
  readonly holders?: ReadonlyMap<unknown, { readonly variable: Variable }>;
}

/** A function that a file calls more often while it loads is a computation, whose variables are not worth keeping. */
const maxClosuresOfScope = 100;

export class Variables {
  /** By file, the scopes that were entered while files loaded. */
  readonly entered = new Map<string, Set<number>>();
  /** Called by a method with its `this`. Absent if nobody listens, so that it costs a node nothing. */
  readonly touch: ((receiver: unknown) => void) | undefined;
  readonly #listener: VariableListener | undefined;
  readonly #counts = new Map<string, number>();
  readonly #new: Variable[] = [];
  #loadingUrl: string | null = null;

  constructor(listener?: VariableListener) {
    this.#listener = listener;
    const holders = listener?.holders;
    if (holders === undefined) return;
    this.touch = (receiver) => {
      const holder = holders.get(receiver);
      if (holder !== undefined) this.#use(holder.variable);
    };
  }

  loading<T>(url: string, work: () => T): T {
    const outer = this.#loadingUrl;
    this.#loadingUrl = url;
    try {
      return outer === null ? exposingBoundValues(work) : work();
    } finally {
      this.#loadingUrl = outer;
      if (outer === null && this.#new.length > 0) this.#listener?.loaded(this.#new.splice(0));
    }
  }

  /** Names the next thing of a kind that a file makes, alike in every copy. Null unless a file is loading. */
  nextKey(kind: string, limit = Infinity): string | null {
    if (this.#loadingUrl === null) return null;
    const series = `${this.#loadingUrl} ${kind}`;
    const count = (this.#counts.get(series) ?? 0) + 1;
    this.#counts.set(series, count);
    return count > limit ? null : `${series} ${count}`;
  }

  /** Registers a scope's variables when it is entered. Its functions call `use` on the result. Null if it is not tracked. */
  declare(
    list: () => readonly Declaration[],
    scope?: { readonly url: string; readonly id: number },
  ): { use(index: number): void } | null {
    const url = this.#loadingUrl;
    if (url === null) return null;
    const key = this.nextKey(scope ? `${scope.url} ${scope.id}` : "exports", maxClosuresOfScope);
    if (key === null) return null;
    if (scope) getOrAdd(this.entered, scope.url, () => new Set()).add(scope.id);
    const variables = list().map(([name, read, isAssigned]) => ({
      key: `${key} ${name}`,
      name: name === defaultVariable ? "default" : name,
      url,
      isAssigned,
      // It throws if the scope was left before the variable's declaration.
      read: () => unlessThrown(read, undefined),
      isUsed: false,
    }));
    this.#new.push(...variables);
    return { use: (index) => this.#use(variables[index] as Variable) };
  }

  /** Called with an object that may be reachable only as `this`. Returns it. */
  hold(object: unknown): unknown {
    const url = this.#loadingUrl;
    if (url === null || typeof object !== "object" || object === null || object === globalThis)
      return object;
    const name = `an instance of ${Object.getPrototypeOf(object)?.constructor?.name ?? "Object"}`;
    const key = this.nextKey(name, maxClosuresOfScope);
    const read = (): object => object;
    if (key !== null)
      this.#new.push({ key, name, url, read, isAssigned: false, isUsed: false, isUnnamed: true });
    return object;
  }

  #use(variable: Variable): void {
    if (this.#loadingUrl !== null) return;
    variable.isUsed = true;
    this.#listener?.used?.(variable);
  }
}
