/**
 * Detects variables that a user's module expects to be shared, although each simulated node has its own copy of the module. The
 * observer, the copy that runs the properties, clients and other functions outside the nodes, would miss changes to them.
 */
import { types } from "node:util";
import { getOrAdd } from "../../../core/base/get-or-add.ts";
import { Snapshot } from "./snapshot.ts";
import { pairClasses } from "./twins.ts";
import { type Variable, Variables } from "./variables.ts";

/**
 * - `channel`: one side (the nodes or the observer) changes the variable, and the other only reads it, as with a monitor.
 * - `both`: each side changes its own. It may be a common log, or only a cache.
 * - `identity`: a node shows an object of the variable, which the observer may compare with its own.
 * - `unseen`: both sides use the variable, and it has not changed visibly. But it holds state that cannot be seen, or it might
 *   have changed if the nodes had shared their other variables.
 */
export type CrossingKind = "channel" | "both" | "identity" | "unseen";

export interface Crossing {
  readonly kind: CrossingKind;
  readonly variable: Variable;
}

interface Watched {
  readonly variable: Variable;
  readonly snapshot: Snapshot;
  hasChanged: boolean;
}

/** One variable in all copies. */
interface Family {
  observer?: Watched;
  readonly nodes: Watched[];
  /** Whether a node has shown one of the variable's objects. */
  isShown: boolean;
  /** The budget for comparing values. Each use adds to it, and uses go unchecked while it is spent. */
  credit: number;
}

/**
 * A change may be undone before the run ends, so variables are compared whenever they are used. Large ones are compared less
 * often. Their budget counts work and not time, so that a run stays deterministic.
 */
const firstCredit = 2000;
const creditPerUse = 4;

export interface WatchOptions {
  /** Collects the objects that no copy owns, such as those of packages. */
  readonly common: WeakSet<object>;
  /** Whether the files may tell classes apart by other means than `instanceof`. */
  readonly comparesClasses: boolean;
  /** Whether a function or class is a package's, so that its closure and private fields cannot be seen. */
  readonly isForeign: (code: Function) => boolean;
  /** If false, the watch only pairs classes, and finds no crossing. */
  readonly keepsNodes: boolean;
}

export class Watch {
  /** What the nodes show to the observer: their states, and the ghost state (kept only for checking properties). */
  shown: () => unknown = () => null;
  /** The classes whose instances on nodes the observer has recognized with `instanceof`. */
  readonly recognized = new Set<string>();
  readonly #options: WatchOptions;
  readonly #families = new Map<string, Family>();
  readonly #observersObjects = new Map<object, { variable: Variable; path: string }>();
  /** By variable and path. */
  readonly #observersClasses = new Map<string, Function>();
  readonly #nodesObjects = new Map<object, Family[]>();
  readonly #pairedPrototypes = new WeakSet<object>();
  #shownCredit = firstCredit;

  constructor(options: WatchOptions) {
    this.#options = options;
  }

  observerVariables(): Variables {
    return new Variables({
      loaded: (variables) => {
        for (const one of variables) if (!one.isUnnamed) this.#addOfObserver(one);
        // An object is complete after its parts, so the last one covers the most.
        for (const one of variables.toReversed())
          if (one.isUnnamed && !this.#observersObjects.has(one.read() as object))
            this.#addOfObserver(one);
      },
      holders: this.#observersObjects,
      used: (variable) => this.#used(this.#familyOf(variable)),
    });
  }

  nodeVariables(): Variables {
    return new Variables({
      loaded: (variables) => variables.forEach((one) => this.#addOfNode(one)),
    });
  }

  /** The variables that seem meant to carry state between the nodes and the observer. Call when the run is over. */
  crossings(): Crossing[] {
    const used = [...this.#families.values()].filter(({ observer }) => observer?.variable.isUsed);
    if (used.length > 0) this.#findShown();
    return used.flatMap((family) => {
      compare(family);
      const kind = kindOf(family) ?? (this.#mayHideChange(family) ? "unseen" : null);
      return kind === null ? [] : { kind, variable: (family.observer as Watched).variable };
    });
  }

  /** The variables that nodes have changed, and that the observer has not used. */
  ownOfNodes(): Variable[] {
    return [...this.#families.values()].flatMap(({ observer, nodes }) =>
      observer?.variable.isUsed ? [] : (nodes.find(hasChanged)?.variable ?? []),
    );
  }

  /** The variables that the observer has read and not changed, although they are assigned to somewhere, or empty. */
  awaited(): Variable[] {
    return [...this.#families.values()].flatMap(({ observer }) =>
      observer?.variable.isUsed && isAwaited(observer) ? observer.variable : [],
    );
  }

  #mayHideChange({ observer, nodes }: Family): boolean {
    if (observer === undefined || !nodes.some(({ variable }) => variable.isUsed)) return false;
    if (isAwaited(observer) && this.ownOfNodes().length > 0) return true;
    return [...observer.snapshot.objects.keys()].some((object) => this.#isOpaque(object));
  }

  #isOpaque(object: object): boolean {
    if (types.isGeneratorObject(object)) return true;
    const code: unknown =
      typeof object === "function" ? object : Object.getPrototypeOf(object)?.constructor;
    return typeof code === "function" && this.#options.isForeign(code);
  }

  #familyOf({ key }: Variable): Family {
    return getOrAdd(this.#families, key, () => ({
      nodes: [],
      isShown: false,
      credit: firstCredit,
    }));
  }

  #addOfObserver(variable: Variable): void {
    const snapshot = new Snapshot(variable.read(), (object) => this.#options.common.has(object));
    this.#familyOf(variable).observer = { variable, snapshot, hasChanged: false };
    for (const [object, { path }] of snapshot.objects) {
      if (path.length < (this.#observersObjects.get(object)?.path.length ?? Infinity))
        this.#observersObjects.set(object, { variable, path });
      if (isClass(object)) this.#observersClasses.set(variable.key + path, object);
    }
  }

  #addOfNode(variable: Variable): void {
    const family = this.#familyOf(variable);
    if (variable.isUnnamed && family.observer === undefined) return;
    const snapshot = new Snapshot(variable.read(), (object) => {
      if (this.#observersObjects.has(object)) this.#options.common.add(object);
      return this.#options.common.has(object);
    });
    if (this.#options.keepsNodes) family.nodes.push({ variable, snapshot, hasChanged: false });
    for (const [object, { path }] of snapshot.objects) {
      if (this.#options.keepsNodes) getOrAdd(this.#nodesObjects, object, () => []).push(family);
      if (!isClass(object) || this.#pairedPrototypes.has(object.prototype)) continue;
      const original = this.#observersClasses.get(variable.key + path);
      if (original === undefined) continue;
      if (pairClasses(original, object, () => this.recognized.add(original.name)))
        this.#pairedPrototypes.add(object.prototype);
      // `instanceof` reports no use, so one must be assumed.
      else if (family.observer) family.observer.variable.isUsed = true;
    }
  }

  #used(family: Family): void {
    family.credit += creditPerUse;
    if (family.credit > 0) family.credit -= compare(family);
    if (family.observer?.snapshot.objects.size === 0) return;
    this.#shownCredit += creditPerUse;
    if (this.#shownCredit > 0) this.#shownCredit -= this.#findShown();
  }

  /** @returns the work done */
  #findShown(): number {
    const snapshot = new Snapshot(this.shown(), (object) => {
      if (this.#pairedPrototypes.has(object) && !this.#options.comparesClasses) return true;
      for (const family of this.#nodesObjects.get(object) ?? []) family.isShown = true;
      return this.#options.common.has(object) || object === Object.prototype;
    });
    return snapshot.size;
  }
}

function hasChanged(watched: Watched): boolean {
  watched.hasChanged ||= watched.snapshot.differsFrom(watched.variable.read());
  return watched.hasChanged;
}

function isAwaited(observer: Watched): boolean {
  const { variable } = observer;
  return !hasChanged(observer) && (variable.isAssigned || isEmptyCollection(variable.read()));
}

/** Notes whether each side has changed its variable. @returns the work done, at most */
function compare({ observer, nodes }: Family): number {
  if (observer === undefined || nodes.length === 0) return 0;
  hasChanged(observer);
  nodes.some(hasChanged);
  return observer.snapshot.size * (nodes.length + 1);
}

function kindOf({ observer, nodes, isShown }: Family): CrossingKind | null {
  if (nodes.some((node) => node.hasChanged)) return observer?.hasChanged ? "both" : "channel";
  if (observer?.hasChanged && nodes.some(({ variable }) => variable.isUsed)) return "channel";
  return isShown ? "identity" : null;
}

function isClass(object: object): object is Function {
  return typeof object === "function" && Object(object.prototype) === object.prototype;
}

function isEmptyCollection(value: unknown): boolean {
  if (value instanceof Set || value instanceof Map) return value.size === 0;
  return Array.isArray(value) && value.length === 0 && !Object.isFrozen(value);
}
