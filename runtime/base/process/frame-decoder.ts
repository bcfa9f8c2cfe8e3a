/** Decodes the messages (frames, `frame.ts`) on a pipe between two of a node's processes, from the pieces in which they arrive. */
import { deserialize } from "node:v8";
import { filledArray } from "../../../core/base/arrays.ts";
import { assert } from "../../../core/base/assert.ts";
import { Slab } from "../../../core/base/slab.ts";
import { isShortString, lengthBytes, newShape, type Shape, tags } from "./frame.ts";

const noBytes: Buffer = Buffer.alloc(0);

export class FrameDecoder<T> {
  readonly #take: (value: T) => void;
  readonly #shapes: Shape[] = [];
  readonly #copies = new Slab(8 * 1024);
  readonly #length = Buffer.alloc(lengthBytes);
  /** Gathers the length, and then the value, of a frame that spans pieces. Each piece is copied as it arrives. */
  #gathering = this.#length;
  #gathered = 0;
  /** The bytes that are being decoded. */
  #source = noBytes;
  #at = 0;

  constructor(take: (value: T) => void) {
    this.#take = take;
  }

  /** Reads the piece up to `end`. The caller may overwrite it afterwards. */
  push(piece: Buffer, end = piece.length): void {
    for (let at = 0; at < end; ) {
      const isAtStart = this.#gathering === this.#length && this.#gathered === 0;
      const from = at + lengthBytes;
      const to = isAtStart && from <= end ? from + piece.readUInt32LE(at) : end + 1;
      if (to <= end) {
        this.#take(this.#decode(piece, from, to));
        at = to;
      } else at += this.#gather(piece, at, end);
    }
  }

  /** @returns how many bytes it has taken */
  #gather(piece: Buffer, from: number, to: number): number {
    const target = this.#gathering;
    const taken = piece.copy(target, this.#gathered, from, to);
    this.#gathered += taken;
    if (this.#gathered < target.length) return taken;
    this.#gathered = 0;
    if (target === this.#length) this.#gathering = Buffer.allocUnsafeSlow(target.readUInt32LE(0));
    else {
      const value = this.#decode(target, 0, target.length);
      this.#gathering = this.#length;
      this.#take(value);
    }
    return taken;
  }

  #decode(source: Buffer, from: number, to: number): T {
    this.#source = source;
    this.#at = from;
    const value = this.#value();
    assert(this.#at === to, "a frame holds one value");
    this.#source = noBytes;
    return value as T;
  }

  #value(): unknown {
    const tag = this.#source[this.#at++];
    switch (tag) {
      case tags.int32:
        return this.#int32();
      case tags.object:
        return this.#object();
      case tags.array:
        return this.#array();
      case tags.latin1:
        return this.#string("latin1");
      case tags.float64:
        return this.#source.readDoubleLE(this.#skip(8));
      case tags.undefined:
        return undefined;
      case tags.null:
        return null;
      case tags.false:
        return false;
      case tags.true:
        return true;
      case tags.bytes:
        return this.#bytes();
      case tags.utf16:
        return this.#string("utf16le");
      case tags.int64:
        return this.#source.readBigInt64LE(this.#skip(8));
      case tags.buffer: {
        const { buffer, byteOffset, length } = this.#bytes();
        return Buffer.from(buffer, byteOffset, length);
      }
      case tags.shape: {
        const id = this.#int32();
        this.#shapes[id] = newShape(id, this.#value() as string[]);
        return this.#value();
      }
      default:
        assert(tag === tags.serialized, "a value begins with a tag");
        return deserialize(this.#bytes());
    }
  }

  #array(): unknown[] {
    const length = this.#int32();
    const array = filledArray<unknown>(length, null);
    for (let i = 0; i < length; i++) array[i] = this.#value();
    return array;
  }

  #object(): object {
    const { keys, strings } = this.#shapes[this.#int32()] as Shape;
    const object: Record<string, unknown> = {};
    for (let i = 0; i < keys.length; i++) {
      let value: unknown = strings[i];
      if (this.#source[this.#at] === tags.repeated) this.#at++;
      else {
        value = this.#value();
        if (isShortString(value)) strings[i] = value;
      }
      object[keys[i] as string] = value;
    }
    return object;
  }

  #string(encoding: "latin1" | "utf16le"): string {
    const from = this.#skip(this.#int32());
    return this.#source.toString(encoding, from, this.#at);
  }

  #bytes(): Uint8Array {
    const source = this.#source;
    const length = this.#int32();
    const view = new Uint8Array(source.buffer, source.byteOffset + this.#skip(length), length);
    return source === this.#gathering ? view : this.#copies.copy(view, 0, length);
  }

  #int32(): number {
    const source = this.#source;
    const at = this.#skip(4);
    return (
      (source[at] as number) |
      ((source[at + 1] as number) << 8) |
      ((source[at + 2] as number) << 16) |
      ((source[at + 3] as number) << 24)
    );
  }

  /** @returns the offset of the bytes */
  #skip(bytes: number): number {
    const at = this.#at;
    this.#at += bytes;
    return at;
  }
}
