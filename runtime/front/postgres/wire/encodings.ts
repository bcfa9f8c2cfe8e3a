/**
 * PostgreSQL's single-byte client encodings, such as LATIN1. Text is converted to and from UTF-8 as it enters and leaves a
 * session.
 */
import { isAscii } from "node:buffer";
import { createSinglebyteDecoder, createSinglebyteEncoder } from "@exodus/bytes/single-byte.js";
import { notSupported, PgError } from "../errors.ts";

export class Encoding {
  readonly name: string;
  /** The name that the library knows. */
  readonly label: string;
  #codec: ReturnType<typeof codecOf> | undefined;

  constructor(name: string, label: string) {
    this.name = name;
    this.label = label;
  }

  /** @throws PgError */
  toUtf8(bytes: Buffer): Buffer {
    if (isAscii(bytes)) return bytes;
    const { decode, missing } = (this.#codec ??= codecOf(this.label));
    const text = decode(bytes);
    const at = text.search(missing);
    if (at >= 0) throw untranslatable(bytes[at] as number, this.name, "UTF8");
    return Buffer.from(text);
  }

  /** @param substitute for a character that the encoding lacks @throws PgError if there is none */
  encode(given: string | Uint8Array, substitute?: string): Buffer {
    const { encode, missing } = (this.#codec ??= codecOf(this.label));
    const text = typeof given === "string" ? given : Buffer.from(given).toString();
    const replace = (character: string): string => {
      if (substitute !== undefined) return substitute;
      throw untranslatable(character.codePointAt(0) as number, "UTF8", this.name);
    };
    return Buffer.from(encode(text.replace(missing, replace)));
  }
}

/** `missing` matches the characters that PostgreSQL's encoding lacks. */
function codecOf(label: string) {
  const decode = createSinglebyteDecoder(label, true);
  // The library fills the gaps in Windows's encodings with control characters.
  const gaps = label.startsWith("windows") ? /[\x80-\x9f\ufffd]/g : /\ufffd/g;
  const upperHalf = decode(Uint8Array.from({ length: 128 }, (_, i) => 128 + i)).replace(gaps, "");
  const missing = new RegExp(`[^\\0-\\x7f${upperHalf}]`, "gu");
  return { decode, encode: createSinglebyteEncoder(label), missing };
}

function untranslatable(code: number, from: string, to: string): PgError {
  const why = `character 0x${code.toString(16)} in encoding "${from}" has no equivalent in encoding "${to}"`;
  return new PgError("22P05", why, { hint: "Set client_encoding to UTF8." });
}

/** The library's tables for WIN1255 and KOI8U differ from PostgreSQL's. */
const all = [
  ...[1, 2, 3, 4, 9, 10, 13, 14, 15].map(
    (part, i) => new Encoding(`LATIN${i + 1}`, `iso-8859-${part}`),
  ),
  ...[5, 6, 7, 8].map((part) => new Encoding(`ISO_8859_${part}`, `iso-8859-${part}`)),
  ...[874, 1250, 1251, 1252, 1253, 1254, 1256, 1257, 1258].map(
    (page) => new Encoding(`WIN${page}`, `windows-${page}`),
  ),
  new Encoding("WIN866", "ibm866"),
  new Encoding("KOI8R", "koi8-r"),
];
export const encodings: ReadonlyMap<string, Encoding> = new Map(all.map((one) => [one.name, one]));

const bare = (name: string): string => name.toLowerCase().replace(/[^a-z\d]/g, "");

/** The name that PostgreSQL shows. SQL_ASCII asks for no conversion. @throws PgError */
export function encodingName(spelling: string): string {
  const given = bare(spelling);
  if (given === "utf8" || given === "unicode") return "UTF8";
  if (given === "sqlascii") return "SQL_ASCII";
  const found = all.find(({ name, label }) => given === bare(name) || given === bare(label));
  if (found !== undefined) return found.name;
  throw notSupported(`encoding "${spelling}" is not supported`, "Use UTF8.");
}
