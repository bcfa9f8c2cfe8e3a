/** Files as people save them, read for a new table. */
import { gzipSync } from "node:zlib";
import Database from "better-sqlite3";
import { afterAll, expect, test } from "vitest";
import { hashOf } from "../../../../../runtime/cli/import/journal.ts";
import type { ImportFlags } from "../../../../../runtime/cli/import/source.ts";
import { readImport } from "../../../../support/import-file.ts";
import { temporaryFolder } from "../../../../support/patina-process.ts";

const folder = temporaryFolder();
afterAll(() => folder.remove());

const read = (content: string | Buffer, flags?: ImportFlags, db?: Database.Database) =>
  readImport(folder.path("t"), content, flags, db);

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

test("rows have the hash that a journal of release 0.3.0 has for them", async () => {
  const { items } = await read(german);
  expect(hashOf(items.map((row) => [row]))).toBe("6139f0d70d03526d6e6b7ec87c427c01");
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

const beside = (cells: readonly string[], other: string, delimiter = ","): string =>
  `a${delimiter}b\n${cells.map((cell) => `${cell.includes(delimiter) ? `"${cell}"` : cell}${delimiter}${other}\n`).join("")}`;

test.each<[string[], string, string?]>([
  [["255.255.255.128", "10.100.100.101"], "x"],
  [["192.168.100.101"], "1,5", ";"],
  [["612 345 678", "698765432"], "x"],
  [["1.100.200"], "4.5"],
  [["1,2", "3,4"], "4.5"],
  [["2,10", "2,1"], "x", ";"],
  [["2", "2,2", "0"], "x"],
  [["80,443", "8080,443"], "x"],
  [["3.1", "3.10"], "x"],
  [["10.1", "10.05", "10.100"], "x"],
  [["2024.09", "2024.10", "2024.11"], "x"],
  [["3.9", "3.10", "3.11"], "x"],
  [["2024.1.2", "2024.10.12"], "x"],
  [["1.5", "2.5", "99999999999999.99"], "x"],
  [["1", "2", "12e345"], "x"],
])("a column of %j stays text, with a note", async (cells, other, delimiter) => {
  const { rows, notes } = await read(beside(cells, other, delimiter));
  expect(rows.map(([value]) => value)).toEqual(cells);
  expect(notes).toContain("a is TEXT because");
});

test.each<[string[], unknown[], string]>([
  [["12,50", "3,99"], [12.5, 3.99], "decimal comma"],
  [["3.645.000", "620.523"], [3645000, 620523], "decimal comma"],
  [["612 345 678", "1 200"], [612345678, 1200], "thousands separators"],
  [["5.50", "3.5"], [5.5, 3.5], "formatting"],
  [["1.000000000000000056e-01"], [0.1], "formatting"],
  [["TRUE", "false"], [1, 0], "booleans"],
  [["2024.01.02"], ["2024-01-02"], "ISO 8601"],
])("a column of %j is converted, with one example", async (cells, values, kind) => {
  const { rows, notes } = await read(beside(cells, "x"));
  expect(rows.map(([value]) => value)).toEqual(values);
  expect(notes).toMatch(new RegExp(`^.*line 2, column a: "${cells[0]}" is stored as .*${kind}.*$`));
});

test("--dates rewrites a TEXT column only if all its cells are dates", async () => {
  const row = "01/02/2024,01/02/2024,20-11-43\n";
  const text = `a,b,c\n${row.repeat(12_000)}03/04/2024,soon,10-10-10\n`;
  const db = new Database(":memory:").exec("CREATE TABLE t (a TEXT, b TEXT, c TEXT)");
  for (const table of [undefined, db]) {
    const { rows } = await read(text, { dates: "dmy" }, table);
    expect(rows[0]).toEqual(["2024-02-01", "01/02/2024", "20-11-43"]);
  }
  const { rows } = await read(`a,b,c\n${row}`, { dates: "dmy", type: ["a=TEXT", "c=DATE"] }, db);
  expect(rows).toEqual([["01/02/2024", "2024-02-01", "2043-11-20"]]);
  await expect(read("a\n1\n", { type: ["a=REAL"] }, db)).rejects.toThrow("a is TEXT, not REAL");
  db.close();
});

test("--type and --all-text state the types", async () => {
  const flags = { allText: true, type: ["B=integer,c=DATE"] } as const;
  for (const text of ["a,b,c\n1.50,007,2024.1.2\n", '{"a":1.50,"b":"007","c":"2024.1.2"}']) {
    expect(await read(text, flags)).toMatchObject({
      columns: "a TEXT, b INTEGER, c DATE",
      rows: [["1.50", 7, "2024-01-02"]],
    });
  }
  await expect(read("a\n1\n", { type: ["b=TEXT"] })).rejects.toThrow("no such column: b");
  await expect(read("a\n1\n", { type: ["a"] })).rejects.toThrow("expected COLUMN=TYPE");
  await expect(read("a\nx\n", { type: ["a=REAL"] })).rejects.toThrow("No rows were written");
});

test("an apostrophe is removed only where an export may have added it", async () => {
  const cell = "'@ada', '@bob'";
  for (const text of [`a,b\n"${cell}",x\n`, `a,b\n"${cell}",x`, `a,b\r\n"${cell}",1\r\n`])
    expect((await read(text)).rows[0]?.[0]).toBe(cell);
  expect((await read(`"a;b",c\n"'-1,5",1\n`)).rows).toEqual([["-1,5", 1]]);
});

test("a header whose first name is empty is the header", async () => {
  expect((await read(",city\nAda,London\nBob,7\n")).columns).toBe("column1 TEXT, city TEXT");
});

test.each([
  "address\n1 Main St, Springfield, IL\n2 Oak Ave, Salem, OR",
  "Street address\nOak House, Springfield, IL\n2 Oak Ave, Salem, OR",
  "tags\na;b;c\nd;e;f\ng;h;i",
  "all tags\na;b;c\nd;1;f\ng;h;i",
])("the first row of the single column %j is not taken for a header", async (text) => {
  await expect(read(text)).rejects.toThrow(/ambiguous: .* with --header-line 1, or/);
  expect((await read(text, { headerLine: 1 })).rows.flat()).toEqual(text.split("\n").slice(1));
});

test("digits that a DATE column converts are not said to be stored as written", async () => {
  const db = new Database(":memory:").exec("CREATE TABLE t (d DATE)");
  const { notes } = await read('{"d":"01022024"}', {}, db);
  expect(notes).toMatch(/is no ISO date.*\n.*is stored as 1022024/);
  expect(notes).not.toContain("as written");
  db.close();
});

test("options read what is otherwise refused", async () => {
  expect((await read('a\tb\n"x\t1\n', { quotes: false })).rows).toEqual([['"x', 1]]);
  expect((await read("c\na|b\nd|e\n", { headerLine: 1 })).rows).toEqual([["a|b"], ["d|e"]]);
  expect((await read(Buffer.of(97, 10, 0x93, 0x8c), { encoding: "cp932" })).rows).toEqual([["東"]]);
});

test.each<[string | Buffer, string]>([
  [Buffer.from("a\n\xa3\xf3d\x9f\n", "latin1"), 'windows-1252, which gives "£ódŸ" on line 2'],
  ["People\nname,city,job\nAda,London,none\n", "line 1 is skipped"],
  ["Staff list\nName,City,Job\nAda,London,Poet\n", "line 1 is skipped"],
  ["Towns\ntown,county,land\nLeeds,Yorkshire,England\n", "line 1 is skipped"],
  ["Sales\nRegion,2023,2024\nNorth,5,6\n", "line 1 is skipped"],
  ['{"a":1e-400}\n{"a":1e400}', '"1e400" is stored as 1e999 (numbers too large'],
  [utf16(clean), "read as utf-16le"],
  [`People\n\n${clean}`, "lines 1 to 2 are skipped"],
  ["a,b\n1,2\n\n,\n3,4\n", "skipped 2 empty lines: 3, 4"],
  ['a,b\n1,"x\n2,y\n3,z"\n', "line 2: quotes join 3 lines"],
  ['{"a":{"b":1}}\n{"a":1,"a":2}', "line 2: a key is repeated"],
  ['{"a":0.12345678901234567891}', "numbers are rounded"],
])("file %# gets a note", async (content, note) => {
  expect((await read(content)).notes).toContain(note);
});

test.each<[string | Buffer, string]>([
  [Buffer.from("610acceef1eae2e00acae0e7e0edfc", "hex"), '"Москва" in windows-1251'],
  ["town,people\nLeeds,5\n\nSource: census, England, rounded\n", "line 4: 3 cells"],
  ["colours\nred\nred|blue\ngreen|red\nblue|grey\n", '"colours" with --header-line 1'],
  ["-- dump\nSET client_encoding = 'UTF8';", "SQL for PostgreSQL"],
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

test("a first line that looks like the rows below it is reported as a guess", async () => {
  const rows = "Ann,London\nBob,Paris\n";
  expect((await read(rows)).notes).toContain("line 1 is taken for the column names");
  expect((await read(rows, { headerLine: 1 })).notes).toBe("");
  expect((await read(`person,city\n${rows}`)).notes).toBe("");
});
