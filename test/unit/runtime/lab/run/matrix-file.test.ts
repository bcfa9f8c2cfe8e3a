/** A latency matrix in a CSV file, as people save it. */
import { writeFileSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { readLatencyMatrix } from "../../../../../runtime/lab/run/matrix-file.ts";
import { temporaryFolder } from "../../../../support/patina-process.ts";

const folder = temporaryFolder();
afterAll(() => folder.remove());

function read(content: string | Buffer) {
  writeFileSync(folder.path("m.csv"), content);
  return readLatencyMatrix(folder.path("m.csv"));
}

const ms = [
  [0, 12.5, 1200],
  [12.5, 0, 30],
  [1200, 30, 0],
];
const plain = ",a,b,c\na,0,12.5,1200\nb,12.5,0,30\nc,1200,30,0\n";

test.each<[string, string | Buffer]>([
  ["names on both sides", plain],
  ["a byte-order mark and CRLF", `\ufeff${plain.replaceAll("\n", "\r\n")}`],
  ["UTF-16 and tabs", Buffer.from(`\ufeff${plain.replaceAll(",", "\t")}`, "utf16le")],
  ["decimal commas", "sep=;\nfrom;a;b;c\na;0;12,5;1.200\nb;12,5;0;30\nc;1.200,0;30;0"],
  ["quotes and units", ',"a","b","c"\na,-,12.5 ms,"1,200 ms"\nb,12.5ms,-,30\nc,1200,30,n/a'],
  ["a title and a note", `Delays of May,,,\n,,,\n${plain}\nSource: ping,,,\n`],
  ["names above only", "a,b,c\n0,12.5,1200\n12.5,0,30\n1200,30,0"],
  ["names on the left only", "a,0,12.5,1200\nb,12.5,0,30\nc,1200,30,0"],
  ["no corner, and spaces", '"a" "b" "c"\n"a" 0 12.5 1200\n"b" 12.5 0 30\n"c" 1200 30 0'],
  ["columns in another order", ",C,A,B\na,1200,0,12.5\nb,30,12.5,0\nc,0,1200,30"],
  ["an upper triangle", ",a,b,c\na,,12.5,1200\nb,,,30\nc,,,0"],
  ["a lower triangle", ",a,b,c\na,0\nb,12.5,0\nc,1200,30,0"],
  ["pairs", "from,to,ms\na,b,12.5\na,c,1200\nB,c,30"],
  ["pairs without a header", "12.5,a,b\n1200,a,c\n30,b,c"],
])("with %s", (_, content) => {
  expect(read(content)).toEqual({ regions: ["a", "b", "c"], ms });
});

test.each([
  "0,12.5,1200\n12.5,0,30\n1200,30,0",
  "# numpy\n0.0e+00 1.25e+01 1.2e+03\n1.25e+01 0 30\n1200 30 0",
  ",0,1,2\n0,0,12.5,1200\n1,12.5,0,30\n2,1200,30,0",
  "0,1,2\n0,12.5,1200\n12.5,0,30\n1200,30,0",
])("without names: %j", (content) => {
  expect(read(content)).toEqual({ ms });
});

test.each(["ms,to,from\n7,b,a\n9,a,b", "src,dst,rtt\n1,0,9\n0,1,7"])(
  "the header of %j says the direction",
  (content) => {
    expect(read(content).ms.flat()).toEqual([0, 7, 9, 0]);
  },
);

test("delays that look like numbered columns are delays", () => {
  expect(read("0,1,2\n1,0,1\n2,1,0").ms).toHaveLength(3);
});

test.each([
  ["", "has no delays"],
  ["PK\x03\x04", "save it as CSV"],
  [plain.replace("30", "-1"), 'line 3: "-1" is not a number of milliseconds'],
  [plain.replace("30", "0.3 s"), 'line 3: "0.3 s" is not'],
  [plain.replace(",30", ""), "line 3: has 2 delays, not 3"],
  [plain.replaceAll("30", ""), "no delay between b and c"],
  [`${plain}Total,1,2,3`, 'line 5: no column is named "Total"'],
  ["0;1,200\n1,200;0", "may mark decimals or thousands"],
  ["0,1,5\n1,0,5", "2 rows of delays from line 1 on, and 3 columns"],
  ["a,b,1\na,b,2", "line 2: a to b is already given in line 1"],
  ["from,to,ms\na,b,inf\nb,a,2", '"inf" is not'],
  ["from,to,min,max\na,b,1,2", "keep only the columns from, to and ms"],
])("%j is refused", (content, message) => {
  expect(() => read(content)).toThrow(message);
});
