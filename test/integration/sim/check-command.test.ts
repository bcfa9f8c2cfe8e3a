import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, test } from "vitest";
import { testFolder } from "../../support/folders.ts";
import { patina, printedJson } from "../../support/patina-process.ts";

const reading = (value: string) =>
  `0 :invoke :write "<b>"\r\n0 :ok :write "<b>"\r\n1 :invoke :read nil\r\n1 :ok :read ${value}\r\n`;
const right = reading('"<b>"');

async function check(content: string | Buffer, ...flags: string[]) {
  const cwd = testFolder();
  writeFileSync(join(cwd, "h.txt"), content);
  return { cwd, ...(await patina(["check", "h.txt", "--model", "register", ...flags], { cwd })) };
}

test("a violation exits 1, with its calls and a picture in which values stay text", async () => {
  const finished = await check(reading("nil"), "--json");
  expect(finished.status).toBe(1);
  expect(printedJson(finished)).toMatchObject({ calls: [1, 3], picture: "h.violation.svg" });
  expect(readFileSync(join(finished.cwd, "h.violation.svg"), "utf8")).toContain("&lt;b");
});

test.each<[number, string, string | Buffer, string[]]>([
  [0, "✓ linearizable", gzipSync(`\ufeff${right}`), []],
  [0, "warning: no call succeeded", "{:process 0 :type :invoke :f :read :value nil}", []],
  [2, "no such model: stack", right, ["--model", "stack"]],
  [3, 'line 1: the model lock has no operation "write"', right, ["--model", "mutex"]],
  [3, "damaged gzip data", gzipSync(right).subarray(0, 30), []],
  [6, "the history has no calls", "", []],
  [8, "reached its budget", right, ["--budget", "2"]],
])("exits %i with: %s", async (code, message, content, flags) => {
  const { status, stdout, stderr } = await check(content, ...flags);
  expect(stdout + stderr).toContain(message);
  expect(status).toBe(code);
});
