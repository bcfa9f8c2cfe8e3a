/**
 * Frames on the pipe between two processes of a node: four bytes of length, then one value, which begins with a tag. Both
 * ends are the same program on the same machine, so a malformed frame is a broken invariant.
 *
 * Values arrive as from `structuredClone`, except that they must have no cycles, and that an object which occurs twice
 * may arrive as two. V8's serializer is used only for rare types and long lists: setting it up costs more than a small
 * frame does in all. A transaction's frame takes 1 µs to write and read here, and 10 µs with `v8.serialize`.
 */

export const lengthBytes = 4;

export const tags = {
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  int32: 4,
  float64: 5,
  int64: 6,
  // A length in bytes follows each of these five.
  latin1: 7,
  utf16: 8,
  bytes: 9,
  buffer: 10,
  /** Any other value, as V8 serializes it. */
  serialized: 11,
  /** The number of elements, then the elements. */
  array: 12,
  /** The number of a shape, then a value for each of its keys. */
  object: 13,
  /** A number and an array of keys, which it stands for from now on. An object follows. */
  shape: 14,
  /** A property has the same short string as the last time that it had one. */
  repeated: 15,
} as const;

/** The list of keys that objects of one kind share. It is sent once, and later objects refer to it by `id`. */
export interface Shape {
  readonly id: number;
  readonly keys: readonly string[];
  /** The last short string sent for each key. If the next object has the same string, only `tags.repeated` is sent. */
  readonly strings: string[];
}

export function newShape(id: number, keys: readonly string[]): Shape {
  return { id, keys, strings: keys.map(() => "") };
}

/** Whether a value is a string short enough to cache, such as the types of messages, the names of tables and the ids of actors. */
export function isShortString(value: unknown): value is string {
  return typeof value === "string" && value.length <= 64;
}
