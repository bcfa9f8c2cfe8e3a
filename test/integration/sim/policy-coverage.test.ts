/** What `patina sim` says about the lines of a merge policy. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { patina } from "../../support/patina-process.ts";

const files = {
  "short.json": '{ "name": "short", "nodes": 2, "durationMs": 500 }',
  "larger.ts": `export function larger(a: number, b: number): number {
    if (a < 0) return 0;
    return Math.max(a, b);
  }
  export function unrelated(): number {
    return 1;
  }`,
  "policy.ts": `import { larger } from "./larger.ts";
  export default {
    schema: ["CREATE TABLE t (k INTEGER PRIMARY KEY, v INTEGER /* patina: merge larger */)"],
    policies: { larger: { join: larger, edit: (_, pick) => pick(9) } },
  };`,
};

test("lines of a policy that the laws never reach are listed, also in imported files", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-policy-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text);
  const { status, stderr } = await patina([
    "sim",
    join(dir, "short.json"),
    "--use",
    join(dir, "policy.ts"),
    "--seed",
    "1",
  ]);
  expect(stderr.match(/\S+:.* never ran/g)).toEqual(["larger.ts:2 never ran"]);
  expect(status).toBe(0);
});
