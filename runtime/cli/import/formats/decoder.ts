/**
 * Decodes an import in the encoding that the file or the user states, or else guesses one. The guess is not left to a
 * library, because a table has too little prose for one: chardet and jschardet take some Western tables for another
 * script, and a third or more of those in another script for Western.
 */
import { isAscii } from "node:buffer";
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { lineBreaks, StrictDecoder } from "../../../engine/config/read-text.ts";
import { CliError, exitCodes, usageError } from "../../common/exit-codes.ts";
import { shownText } from "./records.ts";

/** Names from Windows and Python that the Encoding Standard lacks. */
const aliases = new Map([
  ["cp874", "windows-874"],
  ["cp932", "shift_jis"],
  ["cp936", "gbk"],
  ["cp949", "euc-kr"],
  ["cp950", "big5"],
  ["latin-1", "latin1"],
  ["macroman", "macintosh"],
  ["utf-8-sig", "utf-8"],
]);
const otherScripts = ["windows-1251", "windows-1253", "gbk", "shift_jis", "euc-kr"];

export class Decoder {
  /** What to tell the user, if the text is not UTF-8 and nothing states its encoding. */
  guess: string | null = null;
  readonly #name: string;
  #decoder: StrictDecoder;
  /** True while all bytes were ASCII, which UTF-8 and Windows-1252 share. */
  #isOpen: boolean;

  /** @throws CliError if the given encoding is unknown. */
  constructor(name: string, head: Buffer, given: string | undefined) {
    this.#name = name;
    const stated =
      getBOMEncoding(head) ??
      aliases.get(given?.toLowerCase() ?? "") ??
      given ??
      dumpEncoding(head);
    const known =
      stated ?? utf16Of(head.subarray(0, 1024)) ?? utf16Of(head.subarray(0, 4)) ?? "utf-8";
    this.#isOpen = stated === undefined && known === "utf-8";
    if (known !== stated && !this.#isOpen)
      this.guess = `read as ${known}; --encoding names another encoding`;
    try {
      this.#decoder = new StrictDecoder(known);
    } catch {
      throw usageError(
        `${given === undefined ? name : "--encoding"}: unknown encoding ${known}; try utf-8 or windows-1252`,
      );
    }
  }

  get encoding(): string {
    return this.#decoder.encoding;
  }

  /** @param chunk null at the end. @throws CliError */
  decode(chunk: Buffer | null): string {
    if (this.#isOpen && chunk !== null && !isAscii(chunk)) {
      this.#isOpen = false;
      // Text in Windows-1252 hardly ever holds a valid UTF-8 sequence; damaged UTF-8 does.
      const loose = new TextDecoder().decode(chunk, { stream: true });
      const isUtf8 = !loose.includes("\ufffd") || /[^\p{ASCII}\ufffd]/u.test(loose);
      if (!isUtf8 && !chunk.includes("\ufffd")) this.#assumeWestern(chunk);
    }
    try {
      return this.#decoder.decode(chunk);
    } catch {
      throw new CliError(
        exitCodes.failure,
        `${this.#name}, line ${this.#decoder.line}: not valid ${this.encoding}; correct it, or name the encoding with --encoding`,
      );
    }
  }

  /** @throws CliError if the text is in another script: Western words have few accented letters in a row. */
  #assumeWestern(chunk: Buffer): void {
    const bytes = chunk.toString("latin1");
    const runs = bytes.match(/[\x80-\xff]+/g) ?? [];
    const words = runs.filter((run) => new Set(run).size >= 4);
    const isWestern = words.length < 2 || 2 * words.join("").length < runs.join("").length;
    const sample =
      (isWestern ? /\w{0,20}[\x80-\xff][\w\x80-\xff]*/.exec(bytes)?.[0] : words[0]) ?? "";
    const line = this.#decoder.line + lineBreaks(bytes.slice(0, bytes.indexOf(sample)));
    const readAs = (encoding: string): string =>
      shownText(new TextDecoder(encoding).decode(Buffer.from(sample, "latin1")));
    if (!isWestern) {
      const readings = [...otherScripts, "windows-1252"].map((one) => `${readAs(one)} in ${one}`);
      throw new CliError(
        exitCodes.failure,
        `${this.#name}, line ${line}: not UTF-8; name the encoding with --encoding. The line has ${readings.filter((one) => !one.includes("\ufffd")).join(", or ")}`,
      );
    }
    this.#decoder = new StrictDecoder("windows-1252", this.#decoder.line);
    this.guess = `read as windows-1252, which gives ${readAs("windows-1252")} on line ${line}; --encoding names another encoding`;
  }
}

/** Without a byte-order mark, UTF-16 shows by its zeros: one in each digit, delimiter and Latin letter. */
function utf16Of(bytes: Buffer): string | undefined {
  const zeros = (side: number): number => bytes.filter((b, i) => !b && i % 2 === side).length;
  const [even, odd] = [zeros(0), zeros(1)];
  if (Math.max(even, odd) < Math.max(2, bytes.length / 8, 8 * Math.min(even, odd))) return;
  return odd > even ? "utf-16le" : "utf-16be";
}

/** The encoding that the output of pg_dump states. SQL_ASCII stands for any. */
function dumpEncoding(head: Buffer): string | undefined {
  const setting =
    /^--\s+-- PostgreSQL database dump.*?\nSET client_encoding = '(?!SQL_ASCII)(\w+)'/s;
  const name = setting.exec(head.toString("latin1", 0, 2048))?.[1];
  return name
    ?.replace("WIN", "windows-")
    .replace("LATIN", "l")
    .replace(/_|(?<=KOI8)/g, "-");
}
