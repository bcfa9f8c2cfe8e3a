/** The scripts that decide whether a commit passes. */
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testFolder } from "../../support/folders.ts";
import { needs } from "../../support/needs.ts";

const root = join(import.meta.dirname, "../../..");

test("actionlint finds nothing wrong with the workflow", needs("actionlint"), () => {
  expect(spawnSync("actionlint", { cwd: root, encoding: "utf8" })).toMatchObject({
    status: 0,
    stdout: "",
  });
});

test.for([
  ["network namespaces take root", 0],
  ["needs psql, dig on the PATH", 0],
  ["needs knex from .ci/install-programs", 1],
  ["needs python3 with django and psycopg", 1],
  ["needs the commit fa794c8d", 1],
  ["no reason given", 1],
] as const)("after a skip with '%s', .ci/run exits with %i", needs("bash"), ([reason, status]) => {
  const cwd = testFolder();
  const bin = join(cwd, "node_modules/.bin");
  const script = (path: string, text = "") =>
    writeFileSync(path, `#!/bin/sh\n${text}`, { mode: 0o755 });
  cpSync(join(root, ".ci"), join(cwd, ".ci"), { recursive: true });
  mkdirSync(bin, { recursive: true });
  script(join(cwd, ".ci/install-programs"));
  for (const name of ["vitest", "python3", "javac"]) script(join(bin, name));
  script(
    join(bin, "npm"),
    `echo 'passed a\nskipped b (needs root)\t(${reason})' >"$PATINA_TEST_REPORT"`,
  );
  const env = { PATH: `${bin}:${process.env["PATH"]}` };
  expect(spawnSync(".ci/run", { cwd, env, encoding: "utf8" })).toMatchObject({
    status,
    stdout: expect.stringContaining(`1 passed, ${status} failed\n`),
  });
});
