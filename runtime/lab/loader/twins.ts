/**
 * Each simulated process has its own copy of a user's classes. This file makes `instanceof` treat the copies as one class, so that
 * the observer (the copy that checks properties) recognizes objects that a node has made.
 */

/** Maps the prototype of a node's class to the prototype of the observer's copy of that class. */
const originals = new WeakMap<object, object>();

const ordinary = Function.prototype[Symbol.hasInstance];
/** The functions that this file has installed as `Symbol.hasInstance`. */
const installed = new WeakSet<object>();

/**
 * @param recognized is called when only the pairing has made `instanceof` true
 * @returns false if the class is frozen, or decides `instanceof` by itself
 */
export function pairClasses(original: Function, copy: Function, recognized: () => void): boolean {
  originals.set(copy.prototype, original.prototype);
  function hasInstance(this: Function, value: unknown): boolean {
    if (ordinary.call(this, value)) return true;
    const isTwin = inheritsFromTwin(value, originals.get(this.prototype) ?? this.prototype);
    if (isTwin) recognized();
    return isTwin;
  }
  installed.add(hasInstance);
  return [original, copy].every((one) => {
    const present = one[Symbol.hasInstance];
    if (present !== ordinary && !installed.has(present)) return false;
    return Reflect.defineProperty(one, Symbol.hasInstance, {
      value: hasInstance,
      configurable: true,
    });
  });
}

function inheritsFromTwin(value: unknown, original: object): boolean {
  if (Object(value) !== value) return false;
  for (let one = Object.getPrototypeOf(value); one !== null; one = Object.getPrototypeOf(one))
    if ((originals.get(one) ?? one) === original) return true;
  return false;
}
