import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { makeHostsFolder } from "../../../../../runtime/lab/os/hosts-folder.ts";

test("a simulation removes the folders of interrupted runs, and no others", () => {
  const parent = mkdtempSync(join(tmpdir(), "patina-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const { pid: ended } = spawnSync(process.execPath, ["--version"]);
  for (const name of [`patina-hosts-${ended}-abcdef`, "patina-hosts-notes"])
    mkdirSync(join(parent, name));
  const made = [1, 2].map(() => basename(makeHostsFolder(parent)));
  expect(readdirSync(parent).sort()).toEqual([...made.sort(), "patina-hosts-notes"]);
});
