/** The client encodings with one byte for each character. Text is converted as it enters and leaves a session. */
import { isAscii } from "node:buffer";
import { notSupported, PgError } from "../errors.ts";

export class Encoding {
  readonly name: string;
  /** The name that TextDecoder knows. */
  readonly label: string;
  #cached: { codes: Uint16Array; bytes: Uint8Array } | undefined;

  constructor(name: string, label: string) {
    this.name = name;
    this.label = label;
  }

  /** From bytes to code points, and back. Zero stands for a missing character. */
  get #tables() {
    if (this.#cached !== undefined) return this.#cached;
    const decoder = new TextDecoder(this.label);
    const [codes, bytes] = [new Uint16Array(256), new Uint8Array(65_536)];
    for (let byte = 1; byte < 256; byte++) {
      // TextDecoder reads some of ISO's encodings as those of Windows, and fills the gaps in those with control characters.
      const isSame = byte < (this.label.startsWith("iso") ? 160 : 128);
      const code = isSame ? byte : decoder.decode(Uint8Array.of(byte)).charCodeAt(0);
      if (isSame || (code >= 160 && code < 0xe000)) [codes[byte], bytes[code]] = [code, byte];
    }
    return (this.#cached = { codes, bytes });
  }

  /** @throws PgError */
  toUtf8(bytes: Buffer): Buffer {
    if (isAscii(bytes)) return bytes;
    const { codes } = this.#tables;
    const text = new Uint16Array(bytes.length);
    for (let i = 0; i < bytes.length; i++) {
      const byte = bytes[i] as number;
      if ((text[i] = codes[byte] as number) === 0 && byte > 0)
        throw untranslatable(byte, this.name, "UTF8");
    }
    return Buffer.from(Buffer.from(text.buffer).toString("utf16le"));
  }

  /** @param substitute the byte for a character that the encoding lacks @throws PgError if there is none */
  encode(given: string | Uint8Array, substitute = 0): Buffer {
    const text = typeof given === "string" ? given : Buffer.from(given).toString();
    const { bytes } = this.#tables;
    const encoded = Buffer.allocUnsafe(text.length);
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if ((encoded[i] = bytes[code] || substitute) === 0 && code > 0)
        throw untranslatable(text.codePointAt(i) as number, "UTF8", this.name);
    }
    return encoded;
  }
}

function untranslatable(code: number, from: string, to: string): PgError {
  const why = `character 0x${code.toString(16)} in encoding "${from}" has no equivalent in encoding "${to}"`;
  return new PgError("22P05", why, { hint: "Set client_encoding to UTF8." });
}

/** TextDecoder's tables for WIN1255 and KOI8U differ from PostgreSQL's. */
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
