/** What PostgreSQL cannot be asked about: values stored by other front ends, limits, broken input, and COPY's formats. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Value } from "../../../../../../core/crdt/value.ts";
import { PgError } from "../../../../../../runtime/front/postgres/errors.ts";
import {
  type CopyOptions,
  CopyReader,
  CopyWriter,
} from "../../../../../../runtime/front/postgres/types/copy.ts";
import {
  decodeValue,
  encodeValue,
  type TypeName,
  typeOfDeclared,
  types,
} from "../../../../../../runtime/front/postgres/types/types.ts";
import { deep } from "../../../../../depth.ts";

function failureOf(run: () => unknown): PgError | null {
  try {
    run();
    return null;
  } catch (error) {
    if (error instanceof PgError) return error;
    throw error;
  }
}

describe("types", () => {
  test("a declared type decides a column's", () => {
    const declared = [
      "INTEGER COUNTER",
      "double",
      "VARCHAR(9)",
      "",
      "JSONB TEXT",
      "DECIMAL(9,2)",
      "DATETIME",
      "INTERVAL",
    ];
    expect(declared.map((one) => typeOfDeclared(one).name).join(" ")).toBe(
      "int8 float8 varchar text jsonb numeric timestamp interval",
    );
  });

  test.each<[TypeName, Value, string]>([
    ["int8", " 12", "12"],
    ["int8", { real: 3 }, "3"],
    ["bool", "true", "t"],
    ["text", 1.5, "1.5"],
    ["numeric", 0.1 + 0.2, "0.30000000000000004"],
    ["bytea", "a", "\\x61"],
    ["timestamptz", "2024-02-01T09:00:00.120+01:00", "2024-02-01 08:00:00.12+00"],
    ["timestamp", 1_700_000_000, "2023-11-14 22:13:20"],
    ["date", 2_460_311.25, "2024-01-01"],
    ["jsonb", '{"b":1,"a":2}', '{"a": 2, "b": 1}'],
    ["json", 1, "1"],
    ["uuid", new Uint8Array(16), "00000000-0000-0000-0000-000000000000"],
  ])("a column of type %s may hold %o", (name, value, text) => {
    const type = types[name];
    expect(encodeValue(type, value, false, "c")).toBe(text);
    expect(type.toText(type.fromBinary(type.toBinary(value!))!)).toBe(text);
  });

  test.each<[TypeName, Value, string]>([
    ["int8", 2.5, "22P02"],
    ["int8", { real: 2 ** 63 }, "22003"],
    ["text", Uint8Array.of(0xff), "22021"],
    ["text", "a\0", "22021"],
    ["timestamp", "noon", "22007"],
    ["timestamp", 1_700_000_000_000, "22008"],
    ["json", "{", "22P02"],
  ])("a column of type %s that holds %o is named in the error", (name, value, code) => {
    for (const binary of [false, true]) {
      const failure = failureOf(() => encodeValue(types[name], value, binary, "odd"));
      expect(failure).toMatchObject({ code, fields: { column: "odd" } });
      expect(failure?.message).toContain('column "odd"');
    }
  });

  test.each<[TypeName, string, string]>([
    ["float8", "NaN", "0A000"],
    ["numeric", "0.1234567890123456789", "22003"],
    ["numeric", "1e999999999999", "22003"],
    ["timestamptz", "infinity", "0A000"],
    ["date", "10000-01-01", "22008"],
    ["int4[]", "{{1},{2,3}}", "22P02"],
    ["jsonb", "1e100000", "22003"],
    ["jsonb", `${"[".repeat(5000)}${"]".repeat(5000)}`, "54001"],
  ])("a %s that cannot be stored exactly is refused (%#)", (name, text, code) => {
    expect(failureOf(() => types[name].fromText(text))?.code).toBe(code);
  });

  test("any bytes give a value that can be sent back, or an error with a SQLSTATE", () => {
    const words = fc.array(fc.constantFrom(0, 0, 0, 1, 2, 20, 48, 127, 255), {
      maxLength: 32,
      size: "max",
    });
    const property = fc.property(words, fc.boolean(), (bytes, binary) => {
      for (const type of Object.values(types)) {
        let value: Value = null;
        const failure = failureOf(() => (value = decodeValue(type, Buffer.from(bytes), binary)));
        expect(failure?.code ?? "22").toMatch(/^(?:22|0A000|42804)/);
        encodeValue(type, value, binary, "c");
      }
    });
    fc.assert(property, { numRuns: deep(105) });
  });
});

test("jsonb accepts exactly the texts that JSON.parse does, with the same value", () => {
  const outcome = (read: () => string): string => {
    try {
      return JSON.stringify(JSON.parse(read()), ["a", "b"]);
    } catch (error) {
      return error instanceof SyntaxError ? "22P02" : (error as { code: string }).code;
    }
  };
  const valid = ' {"b": [-1.5e2, true, [], "\\n\\""], "a": {"a": null, "b": {}}} ';
  const texts = [
    JSON.stringify(Array.from({ length: 3000 }, (_, i) => (i % 2 ? i : [i]))),
    "[".repeat(1000) + "]".repeat(1000),
  ];
  for (let at = 0; at < valid.length; at++) {
    for (const sign of ["", ...Array.from('[]{},:"\\0.-e \n\u00a0')])
      texts.push(
        ...[at, at + 1, Infinity].map((end) => valid.slice(0, at) + sign + valid.slice(end)),
      );
  }
  for (const text of texts) {
    const read = () => types.jsonb.fromText(text) as string;
    const expected = outcome(() => text);
    expect(expected === "22P02" ? failureOf(read)?.code : outcome(read), text).toBe(expected);
  }
});

describe("COPY", () => {
  const columns = [
    { name: "n", type: types.int8 },
    { name: "s", type: types.text },
  ];
  function read(options: CopyOptions, data: string | Buffer, step = 1): unknown[] {
    const [reader, bytes, rows] = [
      new CopyReader(options, columns, 100),
      Buffer.from(data),
      [] as unknown[],
    ];
    for (let at = 0; at < bytes.length; at += step)
      rows.push(...reader.push(bytes.subarray(at, at + step)));
    return [...rows, ...reader.end()];
  }
  function write(options: CopyOptions, rows: readonly Value[][]): Buffer {
    const writer = new CopyWriter(options, columns);
    return Buffer.concat(
      [writer.start(), ...rows.map((row) => writer.row(row)), writer.end()].filter(
        (part) => part !== null,
      ),
    );
  }

  test("writes what PostgreSQL writes", () => {
    const rows = [
      [1, 'a\t"b",\\\n'],
      [null, ""],
    ];
    expect(String(write({ format: "text" }, rows))).toBe('1\ta\\t"b",\\\\\\n\n\\N\t\n');
    expect(String(write({ format: "csv", header: true }, rows))).toBe(
      'n,s\n1,"a\t""b"",\\\n"\n,""\n',
    );
    expect(write({ format: "binary" }, [[null, "a"]]).toString("hex")).toBe(
      "5047434f50590aff0d0a0000000000000000000002ffffffff0000000161ffff",
    );
  });

  test("reads escapes, CRLF, a last line without a newline, and the end marker", () => {
    expect(read({ format: "text" }, "1\t\\303\\xa9\\q\r\n2\t\\N")).toEqual([
      [1, "éq"],
      [2, null],
    ]);
    expect(read({ format: "csv" }, '1,a"b,\r\n"c\r\n\\.\nignored')).toEqual([[1, "ab,\r\nc"]]);
  });

  test("reads lines that end with a carriage return, unless others end with a newline", () => {
    expect(read({ format: "csv" }, "1,a\r2,b\r3,c\r").flat()).toEqual([1, "a", 2, "b", 3, "c"]);
    expect(() => read({ format: "csv" }, "1,a\r2,b\n")).toThrow("literal newline");
    expect(() => read({ format: "csv" }, "1,a\n2,b\r3,c")).toThrow("literal carriage return");
  });

  test("reads back what it wrote, however the data is cut", () => {
    const text = fc.string({ unit: fc.constantFrom(...Array.from("N.é😀\\\"',|\t\r\n")) });
    const rows = fc.array(fc.tuple(fc.option(fc.integer()), fc.option(text)));
    const options = fc.constantFrom<CopyOptions[]>(
      { format: "text" },
      { format: "text", delimiter: "|", header: true },
      { format: "csv", header: true },
      { format: "csv", quote: "'", escape: "\\", null: "N" },
      { format: "binary" },
    );
    const property = fc.property(
      options,
      rows,
      fc.integer({ min: 1, max: 40 }),
      (how, all, step) => {
        expect(read(how, write(how, all), step)).toEqual(all);
      },
    );
    fc.assert(property, { numRuns: deep(175) });
  });

  test.each<[CopyOptions["format"], string | Buffer, string, string]>([
    ["text", "1\ta\n2\n", "22P04", "line 2"],
    ["text", "1\ta\tb\n", "22P04", "line 1"],
    ["text", "x\ta\n", "22P02", "line 1, column n"],
    ["text", `1\t${"a".repeat(200)}`, "54000", "line 1"],
    ["csv", '1,"a', "22P04", "line 1"],
    ["binary", "not the signature of COPY", "22P04", "line 1"],
    ["binary", write({ format: "binary" }, [[1, "abc"]]).subarray(0, -3), "22P04", "line 1"],
    ["binary", write({ format: "binary" }, [[1, "a".repeat(200)]]), "54000", "line 1"],
  ])("bad %s data is refused with its line (%#)", (format, data, code, where) => {
    expect(failureOf(() => read({ format }, data))).toMatchObject({
      code,
      fields: { where: `COPY, ${where}` },
    });
  });
});
