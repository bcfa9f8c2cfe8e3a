/** A `Map` or a `WeakMap`. */
interface Entries<K, V> {
  get(key: K): V | undefined;
  set(key: K, value: V): unknown;
}

/** The value of `key`, which is made and added if the map has none. Node.js 24 lacks `Map.getOrInsertComputed`. */
export function getOrAdd<K, V>(map: Entries<K, V>, key: NoInfer<K>, make: () => NoInfer<V>): V {
  let value = map.get(key);
  if (value === undefined) map.set(key, (value = make()));
  return value;
}
