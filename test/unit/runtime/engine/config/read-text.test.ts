/** Files as editors save them: with a mark or without, in UTF-16, or in a code page that nothing names. */
import { describe, expect, test } from "vitest";
import { NotTextError, textOf } from "../../../../../runtime/engine/config/read-text.ts";

const text = "-- Straße\r\nCREATE TABLE t (k TEXT PRIMARY KEY NOT NULL);\r\n";

function utf16(bigEndian: boolean): Buffer {
  const bytes = Buffer.from(text, "utf16le");
  return bigEndian ? bytes.swap16() : bytes;
}

describe("a text file", () => {
  test.each([
    ["UTF-8", Buffer.from(text)],
    ["UTF-8 with a byte-order mark", Buffer.from(`\ufeff${text}`)],
    ["UTF-16 with a mark", Buffer.concat([Buffer.from([0xff, 0xfe]), utf16(false)])],
    ["big-endian UTF-16 with a mark", Buffer.concat([Buffer.from([0xfe, 0xff]), utf16(true)])],
    ["UTF-16 without a mark", utf16(false)],
    ["big-endian UTF-16 without a mark", utf16(true)],
  ])("is read in %s", (_name, bytes) => {
    expect(textOf(bytes)).toBe(text);
  });

  test.each(["имя,город\nИван,Москва\n1,2\n", `-- ${"日本語".repeat(99)}`])(
    "is read in UTF-16 without a mark, with few Latin letters: %#",
    (other) => expect(textOf(Buffer.from(other, "utf16le"))).toBe(other),
  );

  test("is refused in a code page, with the line", () => {
    const latin = Buffer.from(`CREATE TABLE t (a);\n${text}`, "latin1");
    expect(() => textOf(latin)).toThrow(NotTextError);
    expect(() => textOf(latin)).toThrow("is not UTF-8 (line 2): save it as UTF-8");
  });

  test("is refused if it is truncated within a character", () => {
    expect(() => textOf(Buffer.from("ß").subarray(0, 1))).toThrow("is not UTF-8");
    expect(() => textOf(Buffer.from([0xff, 0xfe, 0x41]))).toThrow("is not UTF-16LE");
  });

  test("has lines where they end with a carriage return alone", () => {
    expect(textOf(Buffer.from("-- a\rCREATE TABLE t (a);\r"))).toBe("-- a\nCREATE TABLE t (a);\n");
  });

  test.each(["a,b\n1,x\0\n", "a,b\n1,xy\0\n"])("is UTF-8 despite a zero byte: %j", (other) =>
    expect(textOf(Buffer.from(other))).toBe(other),
  );

  test("may be empty", () => expect(textOf(Buffer.of())).toBe(""));
});
