/** Splits what a client sends into the messages of PostgreSQL's protocol 3.0, and reads their fields. */
import { isUtf8 } from "node:buffer";
import { PgError } from "../errors.ts";
import type { Encoding } from "./encodings.ts";

/** The messages that a client may send once it is authenticated. */
export const frontendTypes = "QPBDECHSFXdcf";

const nothing: Buffer = Buffer.alloc(0);

export function violation(message: string): PgError {
  return new PgError("08P01", message);
}

/** A message and a position in it. Each read throws a PgError if the field is malformed. */
export class Message {
  /** The type letter; empty for a startup packet. */
  readonly type: string;
  /** The encoding of the message's strings; undefined for UTF-8. */
  encoding: Encoding | undefined;
  readonly #body: Buffer;
  #at = 0;

  constructor(type: string, body: Buffer) {
    this.type = type;
    this.#body = body;
  }

  get length(): number {
    return this.#body.length;
  }

  #advance(bytes: number): number {
    if (bytes < 0 || this.#at + bytes > this.#body.length)
      throw violation("insufficient data left in message");
    return (this.#at += bytes) - bytes;
  }

  letter(): string {
    return String.fromCharCode(this.#body.readUInt8(this.#advance(1)));
  }

  uint16(): number {
    return this.#body.readUInt16BE(this.#advance(2));
  }

  int32(): number {
    return this.#body.readInt32BE(this.#advance(4));
  }

  bytes(length = this.#body.length - this.#at): Buffer {
    return this.#body.subarray(this.#advance(length), this.#at);
  }

  /** A value with its length in front; null is SQL's NULL. */
  value(): Buffer | null {
    const length = this.int32();
    return length === -1 ? null : this.bytes(length);
  }

  string(): string {
    const [start, end] = [this.#at, this.#body.indexOf(0, this.#at)];
    if (end < 0) throw violation("invalid string in message");
    this.#at = end + 1;
    if (start === end) return "";
    if (this.encoding) return this.encoding.toUtf8(this.#body.subarray(start, end)).toString();
    const text = this.#body.toString("utf8", start, end);
    if (text.includes("\ufffd") && !isUtf8(this.#body.subarray(start, end)))
      throw new PgError("22021", 'invalid byte sequence for encoding "UTF8"');
    return text;
  }

  /** A list with its count in front. */
  list<T>(read: () => T): T[] {
    const items: T[] = [];
    for (let left = this.uint16(); left > 0; left--) items.push(read());
    return items;
  }

  end(): void {
    if (this.#at !== this.#body.length) throw violation("invalid message format");
  }
}

export class Inbox {
  #head = nothing;
  #at = 0;
  /** Joined only once a message is complete, so that a long one is copied once. */
  #later: Buffer[] = [];
  /** The bytes received and not yet taken. */
  length = 0;

  add(chunk: Buffer): void {
    if (this.length === 0) [this.#head, this.#at] = [chunk, 0];
    else this.#later.push(chunk);
    this.length += chunk.length;
  }

  /**
   * @param types the valid type letters; null for a startup packet, which has none.
   * @returns null until the message is complete.
   * @throws PgError as soon as the header is invalid. The connection cannot continue then.
   */
  take(types: string | null, maxBytes: number): Message | null {
    const typeBytes = types === null ? 0 : 1;
    if (!this.#gather(typeBytes + 4)) return null;
    const code = this.#head.readUInt8(this.#at);
    const type = types === null ? "" : String.fromCharCode(code);
    if (types?.includes(type) === false) throw violation(`invalid frontend message type ${code}`);
    const length = this.#head.readInt32BE(this.#at + typeBytes);
    if (types === null && (length < 8 || length > maxBytes))
      throw violation("invalid length of startup packet");
    if (length < 4) throw violation("invalid message length");
    if (length > maxBytes) {
      throw new PgError(
        "54000",
        `message of ${length} bytes is too long: the limit is ${maxBytes}`,
        {
          hint: "Send the data in smaller statements, or raise api.body_limit_bytes.",
        },
      );
    }
    const size = typeBytes + length;
    if (!this.#gather(size)) return null;
    const body = this.#head.subarray(this.#at + typeBytes + 4, this.#at + size);
    this.#at += size;
    this.length -= size;
    if (this.length === 0) [this.#head, this.#at] = [nothing, 0];
    return new Message(type, body);
  }

  /** Makes the next bytes contiguous. @returns false if they have not all arrived. */
  #gather(bytes: number): boolean {
    if (this.length < bytes) return false;
    if (this.#head.length - this.#at >= bytes) return true;
    this.#head = Buffer.concat([this.#head.subarray(this.#at), ...this.#later]);
    this.#at = 0;
    this.#later = [];
    return true;
  }
}
