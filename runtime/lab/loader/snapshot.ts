/**
 * Records the contents of a variable of a user's module, so that `watch.ts` can tell later whether it has changed. No getter is
 * called, except a collection's `size`.
 */
import { hash } from "node:crypto";
import { inspect, types } from "node:util";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";

/** Bounds the work for each variable and process. The objects nearest to the variable come first. */
const maxObjects = 2000;

type FieldReader = (object: object) => unknown[];

/** By class for static fields, and by prototype for those of instances. */
const privateFields = new WeakMap<object, FieldReader>();

export function exposePrivateFields(
  owner: { readonly prototype: object },
  read: FieldReader,
): void {
  privateFields.set(owner, read).set(owner.prototype, read);
}

/** For a result of `bind`, its receiver and arguments, which JavaScript does not reveal. */
const boundValues = new WeakMap<object, readonly unknown[]>();

/** Runs `work`, and records the receiver and arguments of each function that it creates with `bind`. */
export function exposingBoundValues<T>(work: () => T): T {
  const original: (...values: unknown[]) => object = Reflect.get(Function.prototype, "bind");
  Reflect.set(Function.prototype, "bind", function bind(this: unknown, ...values: unknown[]) {
    const bound = original.apply(this, values);
    boundValues.set(
      bound,
      values.filter((value) => value !== globalThis),
    );
    return bound;
  });
  try {
    return work();
  } finally {
    Reflect.set(Function.prototype, "bind", original);
  }
}

export interface Recorded {
  /** The way from the variable to the object, which is the same in every copy. */
  readonly path: string;
  readonly parts: readonly unknown[];
}

export class Snapshot {
  readonly objects = new Map<object, Recorded>();
  /** How many values were recorded: a measure of the work of a comparison. */
  readonly size: number = 1;
  readonly #root: unknown;

  /** @param isLeftOut says which objects to record only by their identity */
  constructor(root: unknown, isLeftOut: (object: object) => boolean) {
    this.#root = root;
    const isNew = (value: unknown): value is object =>
      isObject(value) &&
      this.objects.size < maxObjects &&
      !this.objects.has(value) &&
      !isLeftOut(value);
    if (isNew(root)) this.objects.set(root, { path: "", parts: partsOf(root) });
    for (const { path, parts } of this.objects.values()) {
      this.size += parts.length;
      parts.forEach((part, i) => {
        if (isNew(part)) this.objects.set(part, { path: `${path}/${i}`, parts: partsOf(part) });
      });
    }
  }

  differsFrom(root: unknown): boolean {
    if (!Object.is(root, this.#root)) return true;
    for (const [object, { parts }] of this.objects) {
      const now = partsOf(object);
      if (now.length !== parts.length || now.some((part, i) => !Object.is(part, parts[i])))
        return true;
    }
    return false;
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "function" || (typeof value === "object" && value !== null);
}

/** The values that an object holds directly, with its keys and its prototype. */
function partsOf(object: object): unknown[] {
  // Node.js shows a proxy's target without calling its traps.
  if (types.isProxy(object) || types.isWeakMap(object) || types.isWeakSet(object))
    return [inspect(object, { showHidden: true, showProxy: true, customInspect: false })];
  if (types.isArrayBufferView(object)) return [hash("sha1", object)];
  if (Array.isArray(object)) return Array.from(object);
  const parts: unknown[] = [Object.getPrototypeOf(object), ...(boundValues.get(object) ?? [])];
  for (const key of Reflect.ownKeys(object)) {
    // `twins.ts` adds this key to classes.
    if (key !== Symbol.hasInstance)
      parts.push(key, Object.getOwnPropertyDescriptor(object, key)?.value);
  }
  for (let owner: object | null = object; owner !== null; owner = Object.getPrototypeOf(owner))
    parts.push(...(privateFields.get(owner)?.(object) ?? []));
  if (types.isMap(object))
    Map.prototype.forEach.call(object, (value, key) => parts.push(key, value));
  else if (types.isSet(object)) Set.prototype.forEach.call(object, (value) => parts.push(value));
  else if (types.isDate(object)) parts.push(object.getTime());
  else if (Symbol.iterator in object) {
    // Of a package's collection that keeps its entries in private fields, only the size can be seen. A prototype has the
    // getter but not the fields, so it throws.
    parts.push(unlessThrown(() => Reflect.get(object, "size"), undefined));
  }
  return parts;
}
