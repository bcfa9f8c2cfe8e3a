import { mkdirSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { loadConfig } from "../../../../../runtime/engine/config/load-config.ts";
import { testFolder } from "../../../../support/folders.ts";

const set = ["db.path=~/data/state.db", "db.schema_paths=~,~old.sql,./~/a.sql"];
const load = (cwd: string) =>
  loadConfig({ file: null, usualFiles: [], set, env: {}, cwd }).config.db;

test("a leading ~ is the home folder", () => {
  const cwd = testFolder();
  expect(load(cwd)).toMatchObject({
    path: join(homedir(), "data/state.db"),
    schemaPaths: [homedir(), join(cwd, "~old.sql"), join(cwd, "~/a.sql")],
  });
});

test("a node with its data in a folder named ~ keeps it", () => {
  const cwd = testFolder();
  mkdirSync(join(cwd, "~"));
  expect(load(cwd).path).toBe(join(cwd, "~/data/state.db"));
});
