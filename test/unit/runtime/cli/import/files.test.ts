/** Files as people save them, read for a new table. */
import { writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import { afterAll, expect, test } from "vitest";
import { Input } from "../../../../../runtime/cli/import/input.ts";
import { formatOf, openSource } from "../../../../../runtime/cli/import/open-source.ts";
import type { ImportFlags } from "../../../../../runtime/cli/import/source.ts";
import { temporaryFolder } from "../../../../support/patina-process.ts";

const folder = temporaryFolder();
afterAll(() => folder.remove());

async function read(content: string | Buffer, given: ImportFlags = {}) {
  writeFileSync(folder.path("t"), content);
  const input = await Input.open(folder.path("t"), given.encoding);
  try {
    const flags = { ...given, dryRun: true } as const;
    const source = await openSource(formatOf(input, flags.format), { input, flags, client: null });
    const items = [];
    for await (const groups of source.read()) items.push(...groups.flat());
    const { columns, key } = Object.fromEntries(source.facts);
    return {
      columns,
      key,
      rows: items.map(({ values }) => values),
      notes: source.notes.join("\n"),
    };
  } finally {
    await input.close();
  }
}

const clean = "id,name,zip,price,born\n1,Zoë,01067,1234.5,1990-03-25\n2,,10001,-2.25,1985-12-01\n";
const german =
  "id;name;zip;price;born\n1;Zoë;01067;1.234,5;25.03.1990\n2;;10001;-2,25;01.12.1985\n";
const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");

test.each<[string, string | Buffer]>([
  ["nothing unusual", clean],
  ["a byte-order mark", `\ufeff${clean}`],
  ["UTF-16 and tabs", utf16(`\ufeff${clean.replaceAll(",", "\t")}`)],
  ["big-endian UTF-16 without a mark", utf16(clean).swap16()],
  ["Windows-1252", Buffer.from(clean, "latin1")],
  ["gzip", gzipSync(clean)],
  ["CRLF", clean.replaceAll("\n", "\r\n")],
  ["CR and no last line end", clean.trim().replaceAll("\n", "\r")],
  ["semicolons, decimal commas and the day first", german],
  ["a sep= line", `sep=;\r\n${german}`],
  ["a title", `People, as of today\n\n${clean}`],
  ["a padded title and details", `People;;;;\nExported;2024-01-01;by me;;\n;;;;\n${german}`],
  ["empty rows", `${clean.replace("\n2", "\n\n  \n,,,,\n2")}\n,,,,\n`],
  ["quotes everywhere", clean.replace(/^.+$/gm, (line) => `"${line.replaceAll(",", '","')}"`)],
  ["spaces after the delimiter", clean.replaceAll(",", ", ")],
  ["a delimiter at the end", clean.replaceAll("\n", ",\n")],
  ["thousands commas", clean.replace("1234.5", '"1,234.5"')],
  ["named months", clean.replace("1990-03-25", "25 Mar 1990")],
])("a CSV file with %s gives the same rows", async (_, content) => {
  expect(await read(content)).toMatchObject({
    columns: "id INTEGER, name TEXT, zip TEXT, price REAL, born DATE",
    key: "id",
    rows: [
      [1, "Zoë", "01067", 1234.5, "1990-03-25"],
      [2, null, "10001", -2.25, "1985-12-01"],
    ],
  });
});

test("a value far down decides the type and the encoding", async () => {
  const rows = Array.from({ length: 9000 }, (_, i) => `${i + 1},1,1,1,a`);
  const text = `id,a,b,c,d\n${rows.join("\n")}\n9001,007,1.5,123456789012345678901,\x80\n`;
  const result = await read(Buffer.from(text, "latin1"));
  expect(result.columns).toBe("id INTEGER, a TEXT, b REAL, c TEXT, d TEXT");
  expect(result.rows.at(-1)).toEqual([9001, "007", 1.5, "123456789012345678901", "€"]);
  expect(result.notes).toContain('a is TEXT because of "007" on line 9002');
});

test("NULL, empty text, blobs, whole REALs, long integers and quoted text stay apart", async () => {
  const values = [null, "", Buffer.of(0, 255), { real: 1 }, 2n ** 63n - 1n, "12", 'a\r\n"b"'];
  const csv = `a,b,c,d,e,f,g\n,"",x'00ff',1.0,9223372036854775807,"12","a\r\n""b"""\n`;
  const json = String.raw`{"a":null,"b":"","c":{"$blob":"00ff"},"d":1.0,"e":9223372036854775807,"f":"12","g":"a\r\n\"b\""}`;
  expect((await read(csv)).rows).toEqual([values]);
  expect((await read(json)).rows).toEqual([values]);
});

test("a JSON array is read across chunks, with late keys and nested values", async () => {
  const rows = Array.from({ length: 4000 }, (_, i) => ({ id: i, text: '}\\"{ é' }));
  const text = JSON.stringify(rows, null, 1).replace(/\]$/, ',{"ID":4000,"more":{"n":1.50}}]');
  const result = await read(text);
  expect(result.rows).toHaveLength(4001);
  expect(result.rows.slice(-2)).toEqual([
    [3999, '}\\"{ é', null],
    [4000, null, '{"n":1.50}'],
  ]);
});

test("an export's text stays text, and loses the apostrophe before a formula", async () => {
  expect((await read(`a,b,c\n"'=1+1","1,5","''-x"\n`)).rows).toEqual([["=1+1", "1,5", "'-x"]]);
  expect((await read('a;b\n"x";"1,5"\n')).rows).toEqual([["x", 1.5]]);
});

test("an export's column of mixed types keeps them", async () => {
  expect((await read('a\n1\n"x"\n"y,z"\n')).rows).toEqual([[1], ["x"], ["y,z"]]);
});

test("an empty quoted cell among numbers is NULL", async () => {
  expect((await read('"a","n"\n"",1\n"x",""\n')).rows).toEqual([
    ["", 1],
    ["x", null],
  ]);
});

const two = '[{"id":1},\n{"id":2}]';
const long = `"${"x".repeat(200_000)}"`;

test.each<[string, ImportFlags]>([
  [`{"data":${two}}`, {}],
  [`{"users":${two},"total":2,"has_more":false}`, {}],
  [`{"q":"\\"[{","tags":["a"],"errors":[],"hits":{"n":2,"hits":${two}},"next":{"id":3}}`, {}],
  [`{"id":7,"included":[{"x":[{}]}],"data":${two}}`, { rows: "data" }],
  ['{"data":[{"id":1}]}\n{"data":[{"id":2}]}', { rows: "data" }],
])("the rows of enclosing object %# are found", async (content, flags) => {
  expect((await read(content, flags)).rows).toEqual([[1], [2]]);
});

test("objects that have arrays of their own stay rows", async () => {
  expect((await read(`{"id":7,"lines":${two}}`)).columns).toBe("id INTEGER, lines TEXT");
  expect((await read(`{"a":${two}}\n{"a":[]}`)).columns).toContain("a TEXT");
  expect((await read(`{"a":${two}}`, { format: "ndjson" })).rows).toHaveLength(1);
  await expect(read(`{"a":${two}}`, { rows: "b" })).rejects.toThrow(
    "no such array: b; the file has a",
  );
});

test("an id that repeats is not the key", async () => {
  expect((await read("id,v\n1,a\n1,b\n")).key).toBe("rownum");
  expect((await read("id,v\n1,a\n1,b\n", { key: "ID,v" })).key).toBe("id, v");
});

test("options decide what is ambiguous", async () => {
  const text = "n;d\n1,234;01/02/2024\n";
  const rowsWith = async (flags: ImportFlags) => (await read(text, flags)).rows;
  expect(await rowsWith({ decimal: "point", dates: "mdy" })).toEqual([[1234, "2024-01-02"]]);
  expect(await rowsWith({ decimal: "comma", dates: "dmy" })).toEqual([[1.234, "2024-02-01"]]);
  expect(await rowsWith({ decimal: "comma", dates: "text" })).toEqual([[1.234, "01/02/2024"]]);
  expect((await read("1,a\n2,b\n", { headerLine: 0 })).rows).toHaveLength(2);
});

test("one column of decimal commas is not split", async () => {
  expect((await read("price\n1,5\n2,25\n")).rows).toEqual([[1.5], [2.25]]);
});

test.each<[string | Buffer, string]>([
  [
    'a,n\n"x\r\ny",1\nz,"1,234"\n',
    'line 4, column n: "1,234" is ambiguous: 1234 with --decimal point, or 1.234',
  ],
  ["a;n\nx;1.234\n", "1.234 with --decimal point, or 1234 with --decimal comma"],
  ["a,d\nx,01/02/2024\n", "2024-02-01 with --dates dmy, or 2024-01-02 with --dates mdy"],
  ["a,b\n1,2\n1,2,3\n4,5\n", "line 3: 3 cells, but the header has 2"],
  ["a,b\n1,2,3\n", "line 2: 3 cells, but the header has 2"],
  ["a,b\n1,2\n3,4\n1", "line 4: 1 cell, but the header has 2"],
  ['a,b\n1,2\n3,"x\n4,y\n', "line 3: a quote is opened and never closed"],
  ['a,b\n1,"x\n2,"y"\n', "line 2, column b: misplaced quote"],
  ["a,A\n1,2\n", "two columns are named A"],
  ["1,a\n2,b\n", "--header-line 0"],
  [Buffer.concat([Buffer.from("a\né\n"), Buffer.of(0xe9, 10)]), "line 3: not valid utf-8"],
  [gzipSync(clean).subarray(0, 40), "damaged gzip data"],
  ['{"a":1}\n{"a":2,}\n', "line 2: not valid JSON"],
  ['[{"a":1},{"a":2,}]', "line 1, row 2: not valid JSON"],
  ['[{"a":1},{"a":2,\n}]', "line 2: not valid JSON"],
  ['{"data":[{"a":1},{"a":2},3]}', "line 1, row 3: expected an object"],
  ['[{"a":1},{"a":2},{"a":', "line 1, row 3: this object is not closed"],
  ['[{"a":1},\n{"a":2}', "line 2: the file ends before its array does"],
  [`{"a":${two},"b":${two}}`, "choose with --rows a or --rows b"],
  [`{"a":[{"t":${long}}],"b":${two}}`, "choose with --rows a or --rows b"],
  [`{"a":[{"t":${long}}]}\n{"a":[]}`, "line 2: a second object"],
  ['{"a":[{"id":1},2]}', "expected an object"],
  [`{"a":${two}`, "the file ends before its object does"],
  [`{"name":"Ann","phones":${two}}`, "the object may be one row; --rows phones"],
  ["[[1,2]]", "expected an object"],
  ["PK\x03\x04....[Content_Types].xml", "is a spreadsheet"],
  [Buffer.alloc(100), "is a binary file"],
  ["", "is empty"],
])("bad file %# is refused", async (content, message) => {
  await expect(read(content)).rejects.toThrow(message);
});
