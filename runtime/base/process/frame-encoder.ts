/** Encodes values as messages (frames, `frame.ts`) for a pipe between two of a node's processes. */
import { serialize } from "node:v8";
import { isShortString, lengthBytes, newShape, type Shape, tags } from "./frame.ts";

/** Frames are written one after another into buffers of this size, which are never reused: a socket may still hold them. */
const slabBytes = 32 * 1024;
/**
 * Byte strings of at least this length are not copied. With megabytes, that would block the thread that answers peers for
 * tens of milliseconds.
 */
export const longBytes = 256 * 1024;
/**
 * Keys may be data, such as the ids of actors. With more than this many in its shapes (cached key lists), an encoder discards them
 * all.
 */
const maxKnownKeys = 2048;
/** An object with more keys is a dictionary, and gets no shape. */
const maxShapeKeys = 32;
/** A loop copies a string of up to this length faster than a call into Node.js does. */
const maxLoopedUnits = 32;
const beyondLatin1 = /[\u0100-\uffff]/;

/** Whether it is a list of many rows or plain values. V8 decodes those faster, which repays setting it up. */
function isBulk(array: readonly unknown[]): boolean {
  if (array.length < 16) return false;
  return Array.isArray(array[0]) || (array.length >= 128 && typeof array[0] !== "object");
}

/** The shapes that begin with the same keys. */
interface ShapeTree {
  shape: Shape | null;
  readonly byNextKey: Map<string, ShapeTree>;
}

const newTree = (): ShapeTree => ({ shape: null, byNextKey: new Map() });

export class FrameEncoder {
  #slab = Buffer.alloc(0);
  #view = new DataView(this.#slab.buffer);
  /** The part of the slab that is written, but not in `#pieces` yet. */
  #from = 0;
  #at = 0;
  #pieces: Uint8Array[] = [];
  #shapes = newTree();
  #shapeCount = 0;
  #keyCount = 0;

  /**
   * The decoder must get every frame, in order.
   * @returns pieces to write in order. Long byte strings are not copied, so the caller must not change them afterwards.
   */
  encode(value: unknown): readonly Uint8Array[] {
    const pieces = this.#pieces;
    const lengthAt = this.#reserve(lengthBytes);
    const view = this.#view;
    try {
      this.#value(value);
    } catch (error) {
      // The decoder will not see what this frame has added to the shapes.
      this.#discardShapes();
      throw error;
    } finally {
      this.#endPiece();
      this.#pieces = [];
    }
    let bytes = 0;
    for (const { length } of pieces) bytes += length;
    view.setUint32(lengthAt, bytes - lengthBytes, true);
    if (this.#keyCount > maxKnownKeys) this.#discardShapes();
    return pieces;
  }

  #value(value: unknown): void {
    if (typeof value === "number") this.#number(value);
    else if (typeof value === "string") this.#string(value);
    else if (value === undefined) this.#tag(tags.undefined, 0);
    else if (value === null) this.#tag(tags.null, 0);
    else if (typeof value === "boolean") this.#tag(value ? tags.true : tags.false, 0);
    else if (Array.isArray(value)) this.#array(value);
    else if (value.constructor === Object) this.#object(value as Record<string, unknown>);
    else if (value instanceof Uint8Array)
      this.#bytes(value instanceof Buffer ? tags.buffer : tags.bytes, value);
    else if (typeof value === "bigint" && BigInt.asIntN(64, value) === value) {
      const at = this.#tag(tags.int64, 8);
      this.#view.setBigInt64(at, value, true);
    } else this.#serialized(value);
  }

  #number(value: number): void {
    if (Object.is(value | 0, value)) {
      this.#head(tags.int32, value);
      return;
    }
    const at = this.#tag(tags.float64, 8);
    this.#view.setFloat64(at, value, true);
  }

  #string(text: string): void {
    const isWide = beyondLatin1.test(text);
    const encoding = isWide ? "utf16le" : "latin1";
    const bytes = isWide ? 2 * text.length : text.length;
    this.#head(isWide ? tags.utf16 : tags.latin1, bytes);
    if (bytes > slabBytes / 4) {
      this.#addPiece(Buffer.from(text, encoding));
      return;
    }
    const at = this.#reserve(bytes);
    const slab = this.#slab;
    if (isWide || bytes > maxLoopedUnits) slab.write(text, at, bytes, encoding);
    else for (let i = 0; i < bytes; i++) slab[at + i] = text.charCodeAt(i);
  }

  #bytes(tag: number, bytes: Uint8Array): void {
    this.#head(tag, bytes.length);
    if (bytes.length > slabBytes / 4) {
      this.#addPiece(bytes.length >= longBytes ? bytes : Buffer.from(bytes));
      return;
    }
    const at = this.#reserve(bytes.length);
    this.#slab.set(bytes, at);
  }

  #serialized(value: unknown): void {
    const bytes = serialize(value);
    this.#head(tags.serialized, bytes.length);
    this.#addPiece(bytes);
  }

  #array(array: readonly unknown[]): void {
    if (isBulk(array)) {
      this.#serialized(array);
      return;
    }
    this.#head(tags.array, array.length);
    for (let i = 0; i < array.length; i++) this.#value(array[i]);
  }

  #object(object: Record<string, unknown>): void {
    const shape = this.#shapeOf(object);
    if (shape === null) {
      this.#serialized(object);
      return;
    }
    this.#head(tags.object, shape.id);
    const { strings } = shape;
    let i = 0;
    // V8 reads the properties of such a loop by their positions.
    for (const key in object) {
      const value = object[key];
      if (!isShortString(value)) this.#value(value);
      else if (value === strings[i]) this.#tag(tags.repeated, 0);
      else {
        strings[i] = value;
        this.#string(value);
      }
      i++;
    }
  }

  #shapeOf(object: object): Shape | null {
    let tree: ShapeTree | undefined = this.#shapes;
    for (const key in object) tree = tree?.byNextKey.get(key);
    return tree?.shape ?? this.#announceShape(object);
  }

  /** Null for an object that cannot have a shape. */
  #announceShape(object: object): Shape | null {
    const keys: string[] = [];
    for (const key in object) {
      // The decoder's assignment to `__proto__` would set the prototype.
      if (keys.length === maxShapeKeys || key === "__proto__" || !isShortString(key)) return null;
      keys.push(key);
    }
    let tree = this.#shapes;
    for (const key of keys) {
      const next = tree.byNextKey.get(key) ?? newTree();
      tree.byNextKey.set(key, next);
      tree = next;
    }
    tree.shape = newShape(this.#shapeCount++, keys);
    this.#keyCount += keys.length;
    this.#head(tags.shape, tree.shape.id);
    this.#value(keys);
    return tree.shape;
  }

  #discardShapes(): void {
    this.#shapes = newTree();
    this.#shapeCount = 0;
    this.#keyCount = 0;
  }

  #head(tag: number, integer: number): void {
    const at = this.#tag(tag, 4);
    this.#view.setInt32(at, integer, true);
  }

  /** Writes a tag, and reserves the bytes after it. @returns their offset */
  #tag(tag: number, bytes: number): number {
    const at = this.#reserve(1 + bytes);
    this.#slab[at] = tag;
    return at + 1;
  }

  /** May replace the slab. @returns the offset of the bytes */
  #reserve(bytes: number): number {
    if (this.#at + bytes > this.#slab.length) this.#nextSlab();
    const at = this.#at;
    this.#at += bytes;
    return at;
  }

  #nextSlab(): void {
    this.#endPiece();
    this.#slab = Buffer.allocUnsafeSlow(slabBytes);
    this.#view = new DataView(this.#slab.buffer, this.#slab.byteOffset, slabBytes);
    this.#from = 0;
    this.#at = 0;
  }

  #addPiece(piece: Uint8Array): void {
    this.#endPiece();
    this.#pieces.push(piece);
  }

  #endPiece(): void {
    if (this.#at > this.#from) this.#pieces.push(this.#slab.subarray(this.#from, this.#at));
    this.#from = this.#at;
  }
}
