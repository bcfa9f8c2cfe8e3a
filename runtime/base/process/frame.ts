/**
 * Frames on the pipe between two processes of a node: any value that V8 can serialize. Both ends are
 * the same program on the same machine, so a malformed frame is a broken invariant.
 *
 *     4 bytes  length of what follows
 *     4 bytes  length of the serialized value
 *     …        the value, then its long byte strings, in order
 *
 * Byte strings of megabytes are neither copied into a frame nor out of it in one go: that would block
 * the thread that answers peers for tens of milliseconds.
 */
import { DefaultDeserializer, DefaultSerializer } from "node:v8";
import { assert } from "../../../core/base/assert.ts";

const lengthBytes = 4;
const prefixBytes = 2 * lengthBytes;
const prefix = Buffer.alloc(prefixBytes);
/** Byte strings of at least this length are sent after the serialized value, not inside it. */
export const longBytes = 256 * 1024;

/** Tags that say how a byte string is encoded. */
const plain = 0;
const aside = 1;
/** Flag added for a Buffer. */
const isBuffer = 2;

class FrameSerializer extends DefaultSerializer {
  readonly asides: Uint8Array[] = [];

  /** Node.js calls this for each typed array. */
  _writeHostObject(bytes: Uint8Array): void {
    assert(bytes instanceof Uint8Array, "the only typed arrays in a frame are byte arrays");
    const long = bytes.length >= longBytes;
    this.writeUint32((long ? aside : plain) + (Buffer.isBuffer(bytes) ? isBuffer : 0));
    this.writeUint32(bytes.length);
    if (long) this.asides.push(bytes);
    else this.writeRawBytes(bytes);
  }
}

class FrameDeserializer extends DefaultDeserializer {
  readonly #frame: Buffer;
  #asideAt: number;

  /** @param frame the frame without its length prefix */
  constructor(frame: Buffer, valueBytes: number) {
    super(frame.subarray(0, valueBytes));
    this.#frame = frame;
    this.#asideAt = valueBytes;
  }

  _readHostObject(): Uint8Array {
    const how = this.readUint32();
    const length = this.readUint32();
    const bytes = (how & aside) === 0 ? this.readRawBytes(length) : this.#aside(length);
    return (how & isBuffer) === 0 ? new Uint8Array(bytes.buffer, bytes.byteOffset, length) : bytes;
  }

  #aside(length: number): Buffer {
    const at = this.#asideAt;
    this.#asideAt += length;
    return this.#frame.subarray(at, this.#asideAt);
  }
}

/**
 * @returns pieces to write in order. Long byte strings are not copied, so the caller must not change them afterwards.
 */
export function encodeFrame(value: unknown): readonly Uint8Array[] {
  const serializer = new FrameSerializer();
  // Reserve space for the lengths, to avoid a copy later.
  serializer.writeRawBytes(prefix);
  serializer.writeHeader();
  serializer.writeValue(value);
  const { asides } = serializer;
  const first = serializer.releaseBuffer();
  const all = asides.reduce((sum, { length }) => sum + length, first.length);
  first.writeUInt32LE(all - lengthBytes, 0);
  first.writeUInt32LE(first.length - prefixBytes, lengthBytes);
  return asides.length === 0 ? [first] : [first, ...asides];
}

/** Reassembles frames from the pieces in which a pipe delivers them. */
export class FrameDecoder<T> {
  readonly #take: (value: T) => void;
  #pieces: Buffer[] = [];
  #bytes = 0;
  #wanted = lengthBytes;
  /** The buffer of a long frame that is still arriving. */
  #long: Buffer | null = null;

  constructor(take: (value: T) => void) {
    this.#take = take;
  }

  push(piece: Buffer): void {
    const rest = this.#long === null ? piece : this.#fill(this.#long, piece);
    if (rest.length === 0) return;
    this.#pieces.push(rest);
    this.#bytes += rest.length;
    if (this.#bytes < this.#wanted) return;
    let buffer = this.#pieces.length === 1 ? rest : Buffer.concat(this.#pieces, this.#bytes);
    for (;;) {
      this.#wanted =
        buffer.length < lengthBytes ? lengthBytes : lengthBytes + buffer.readUInt32LE(0);
      if (buffer.length < this.#wanted) break;
      this.#frame(buffer.subarray(0, this.#wanted));
      buffer = buffer.subarray(this.#wanted);
    }
    this.#pieces = buffer.length === 0 ? [] : [buffer];
    this.#bytes = buffer.length;
    if (this.#wanted >= longBytes) this.#beginLong(buffer);
  }

  /** Allocates the whole frame at once, so that each piece is copied as it arrives. */
  #beginLong(begun: Buffer): void {
    this.#long = Buffer.allocUnsafeSlow(this.#wanted);
    begun.copy(this.#long);
    this.#pieces = [];
  }

  /** @returns what is left of the piece. */
  #fill(long: Buffer, piece: Buffer): Buffer {
    const taken = Math.min(piece.length, this.#wanted - this.#bytes);
    piece.copy(long, this.#bytes, 0, taken);
    this.#bytes += taken;
    if (this.#bytes === this.#wanted) {
      this.#long = null;
      this.#bytes = 0;
      this.#wanted = lengthBytes;
      this.#frame(long);
    }
    return piece.subarray(taken);
  }

  #frame(frame: Buffer): void {
    assert(frame.length > prefixBytes, "a frame is not empty");
    const value = new FrameDeserializer(
      frame.subarray(prefixBytes),
      frame.readUInt32LE(lengthBytes),
    );
    value.readHeader();
    this.#take(value.readValue() as T);
  }
}
