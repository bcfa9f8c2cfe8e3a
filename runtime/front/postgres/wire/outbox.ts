/** Encodes the server's messages of PostgreSQL's protocol 3.0 into a buffer, from which the connection sends them. */
import type { PgError } from "../errors.ts";
import type { Encoding } from "./encodings.ts";

/** The messages without fields. */
export const plain = {
  parseComplete: "1",
  bindComplete: "2",
  closeComplete: "3",
  noData: "n",
  portalSuspended: "s",
  emptyQuery: "I",
  copyDone: "c",
} as const;

/** A column as the protocol describes it. */
export interface Field {
  readonly name: string;
  readonly type: { readonly oid: number; readonly length: number };
  readonly typmod?: number | undefined;
}

/** A value in text or binary format; null is SQL's NULL. */
export type Cell = string | Uint8Array | null;

/** Format codes as Bind lists them: none (all text), one for all, or one each. */
export function isBinary(formats: readonly number[], i: number): boolean {
  return formats[formats.length === 1 ? 0 : i] === 1;
}

const firstBytes = 256;
/** Text up to this length is copied faster by a loop than by a call into Node.js. */
const shortLength = 32;
const nothing: Buffer = Buffer.alloc(0);

export class Outbox {
  #buffer = nothing;
  #start = 0;
  length = 0;
  /** The client's encoding, for names and messages. Rows arrive here already converted. */
  encoding: () => Encoding | undefined = () => undefined;
  /** Whether it has more than the answers to Parse, Bind and Describe, which are not worth a packet of their own. */
  hasResults = false;

  /** Removes and returns everything collected. */
  take(): Buffer {
    const taken = this.#buffer.subarray(0, this.length);
    this.#buffer = nothing;
    this.length = 0;
    this.hasResults = false;
    return taken;
  }

  /** Complete messages that were encoded elsewhere. */
  raw(bytes: string | Uint8Array): this {
    if (typeof bytes === "string" && bytes.length <= shortLength && this.#ascii(bytes)) return this;
    const length = typeof bytes === "string" ? Buffer.byteLength(bytes) : bytes.length;
    const at = this.#reserve(length);
    if (typeof bytes === "string") this.#buffer.write(bytes, at);
    else this.#buffer.set(bytes, at);
    return this;
  }

  plain(type: (typeof plain)[keyof typeof plain]): void {
    this.#begin(type).#end();
  }

  /** @param code 0: done, 3: send the password, 10 to 12: the steps of SASL. */
  authentication(code: number, data = ""): void {
    this.#begin("R").#int32(code).raw(data).#end();
  }

  /** Tells a client that asked for more that the server speaks 3.0, without these options. */
  negotiateVersion(options: readonly string[]): void {
    this.#begin("v").#int32(0x3_0000).#int32(options.length);
    for (const option of options) this.#string(option);
    this.#end();
  }

  parameterStatus(name: string, value: string): void {
    this.#begin("S").#string(name).#string(value).#end();
  }

  backendKey(processId: number, secret: number): void {
    this.#begin("K").#int32(processId).#int32(secret).#end();
  }

  /** @param status idle, in a transaction block, or in a failed one. */
  ready(status: "I" | "T" | "E"): void {
    this.#begin("Z").raw(status).#end();
  }

  parameterDescription(oids: readonly number[]): void {
    this.#begin("t").#uint16(oids.length);
    for (const oid of oids) this.#int32(oid);
    this.#end();
  }

  /** @param fields null if the statement returns no rows. */
  rowDescription(fields: readonly Field[] | null, formats: readonly number[]): void {
    if (fields === null) return this.plain(plain.noData);
    this.#begin("T").#uint16(fields.length);
    for (const [i, { name, type, typmod = -1 }] of fields.entries()) {
      this.#string(name).#int32(0).#uint16(0).#int32(type.oid);
      this.#uint16(type.length & 0xffff).#int32(typmod);
      this.#uint16(isBinary(formats, i) ? 1 : 0);
    }
    this.#end();
  }

  dataRow(cells: readonly Cell[]): void {
    this.#begin("D").#uint16(cells.length);
    for (const cell of cells) {
      const at = this.#int32(-1).length;
      if (cell === null) continue;
      this.raw(cell);
      this.#buffer.writeInt32BE(this.length - at, at - 4);
    }
    this.#end();
  }

  commandComplete(tag: string): void {
    this.#begin("C").#string(tag).#end();
  }

  copyResponse(direction: "in" | "out", binary: boolean, columns: number): void {
    this.#begin(direction === "in" ? "G" : "H").raw(binary ? "\u0001" : "\0");
    this.#uint16(columns);
    for (let i = 0; i < columns; i++) this.#uint16(binary ? 1 : 0);
    this.#end();
  }

  copyData(data: string | Uint8Array): void {
    this.#begin("d").raw(data).#end();
  }

  notification(processId: number, channel: string, payload: string): void {
    this.#begin("A").#int32(processId).#string(channel).#string(payload).#end();
  }

  report(severity: "NOTICE" | "WARNING" | "ERROR" | "FATAL", error: PgError): void {
    const { code, message, fields } = error;
    const letters = {
      S: severity,
      V: severity,
      C: code,
      M: message,
      D: fields.detail,
      H: fields.hint,
      P: fields.position,
      W: fields.where,
      s: fields.table === undefined ? undefined : "public",
      t: fields.table,
      c: fields.column,
      n: fields.constraint,
      R: fields.routine,
    };
    this.#begin(severity === "NOTICE" || severity === "WARNING" ? "N" : "E");
    for (const [letter, value] of Object.entries(letters))
      if (value !== undefined && value !== null) this.#string(`${letter}${value}`);
    this.raw("\0").#end();
  }

  /** @returns false, and adds nothing, if the text is not ASCII. */
  #ascii(text: string): boolean {
    const at = this.#reserve(text.length);
    let bits = 0;
    for (let i = 0; i < text.length; i++) bits |= this.#buffer[at + i] = text.charCodeAt(i);
    if (bits > 127) this.length = at;
    return bits <= 127;
  }

  #reserve(bytes: number): number {
    const at = this.length;
    this.length += bytes;
    if (this.length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(firstBytes, this.length, 2 * at));
      this.#buffer.copy(larger, 0, 0, at);
      this.#buffer = larger;
    }
    return at;
  }

  #begin(type: string): this {
    this.hasResults ||= !"12tTn".includes(type);
    this.#start = this.#reserve(5) + 1;
    this.#buffer[this.#start - 1] = type.charCodeAt(0);
    return this;
  }

  #end(): void {
    this.#buffer.writeInt32BE(this.length - this.#start, this.#start);
  }

  #uint16(value: number): this {
    const at = this.#reserve(2);
    this.#buffer.writeUInt16BE(value, at);
    return this;
  }

  #int32(value: number): this {
    const at = this.#reserve(4);
    this.#buffer.writeInt32BE(value | 0, at);
    return this;
  }

  /** A zero byte in the text, as a message may quote from a row, would end the field early. */
  #string(text: string): this {
    const safe = text.includes("\0") ? text.replaceAll("\0", "\\0") : text;
    return this.raw(this.encoding()?.encode(safe, "?") ?? safe).raw("\0");
  }
}
