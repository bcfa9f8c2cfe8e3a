/**
 * Copies a real node's protocol state for the process that checks its properties. A structured clone leaves out getters and fields
 * that are not enumerable, so a property that reads one would pass without having checked anything.
 */
import { isPlain } from "../../../sim/scenario/json-values.ts";

/** Limits the recursion, since a getter may make a new object with the same getter each time. */
const maxNestedGetters = 4;

/** A deep copy in which all that can be read without a call is a field. */
export function copyOfState(
  value: unknown,
  copies = new Map<object, unknown>(),
  getters = 0,
): unknown {
  // Elsewhere a function is refused when the state is sent.
  if (getters > 0 && /function|symbol/.test(typeof value)) return undefined;
  if (typeof value !== "object" || value === null) return value;
  if (copies.has(value)) return copies.get(value);
  const inner = (part: unknown): unknown => copyOfState(part, copies, getters);
  const begin = <Copy>(copy: Copy): Copy => {
    copies.set(value, copy);
    return copy;
  };
  if (value instanceof Map)
    return value
      .entries()
      .reduce((map, [k, part]) => map.set(inner(k), inner(part)), begin(new Map()));
  if (value instanceof Set)
    return value
      .values()
      .reduce((set: Set<unknown>, part) => set.add(inner(part)), begin(new Set()));
  if (isClonedWhole(value)) return value;
  const copy = begin((Array.isArray(value) ? Array(value.length) : {}) as Record<string, unknown>);
  for (const [key, part] of Object.entries(value)) copy[key] = inner(part);
  for (const key of getters < maxNestedGetters ? hiddenKeysOf(value) : []) {
    try {
      const part = copyOfState(Reflect.get(value, key), copies, getters + 1);
      if (part !== undefined) copy[key] = part;
    } catch {
      // A getter may be valid in only some states, and a property that read it in others would fail in the simulator.
    }
  }
  return copy;
}

function isClonedWhole(value: object): boolean {
  return (
    ArrayBuffer.isView(value) ||
    [ArrayBuffer, Date, RegExp, Error].some((type) => value instanceof type)
  );
}

/** The names that `Object.keys` leaves out, but not those of `Object` and `Array` themselves. */
function hiddenKeysOf(value: object): string[] {
  const keys: string[] = [];
  for (let holder = value; holder !== Array.prototype; holder = Object.getPrototypeOf(holder)) {
    for (const key of Object.getOwnPropertyNames(holder))
      if (!Object.prototype.propertyIsEnumerable.call(value, key)) keys.push(key);
    if (isPlain(holder)) break;
  }
  return keys;
}
