import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  awaitTemporaryFiles,
  keptCopies,
  removeOldCopies,
} from "../../../../../../runtime/engine/store/erase/side-files.ts";
import { testFolder } from "../../../../../support/folders.ts";

const dayMs = 86_400_000;

function folderWith(...names: string[]): { folder: string; path: string } {
  const folder = testFolder();
  for (const name of names) writeFileSync(join(folder, name), "rows");
  return { folder, path: join(folder, "state.db") };
}

test("CT45: the node's own copies are listed, and go after seven days; the operator's stay", () => {
  const own = [
    "state.db.before-upgrade",
    "state.db.left-behind-20270105T1",
    "voter-state.db.bin.void-1-7",
  ];
  const others = ["other.db.before-upgrade", "state.db", "state.db.left-behind-20270105T1.mine"];
  const { folder, path } = folderWith(...own, ...others);
  mkdirSync(`${path}-before-1`);
  const listed = () => keptCopies(path).map(([name]) => name);
  removeOldCopies(path, Date.now() + 6 * dayMs);
  expect(new Set(listed())).toEqual(new Set([...own, "state.db-before-1"]));
  removeOldCopies(path, Date.now() + 8 * dayMs);
  expect(keptCopies(path)).toEqual([["state.db-before-1", null]]);
  expect(new Set(readdirSync(folder))).toEqual(new Set([...others, own[2], "state.db-before-1"]));
  expect(statSync(join(folder, own[2] as string)).size).toBe(0);
});

test("CT45: erasing waits for earlier snapshots only, and removes what a killed backup has left", () => {
  const { folder, path } = folderWith("state.db.snapshot-1", "state.db.temporary-999999999-0");
  const steps = awaitTemporaryFiles(path);
  for (let i = 0; i < 3; i++) expect(steps.next().value).toContain("state.db.snapshot-1");
  writeFileSync(`${path}.snapshot-2`, "");
  rmSync(`${path}.snapshot-1`);
  expect(steps.next().done).toBe(true);
  expect(readdirSync(folder)).toEqual(["state.db.snapshot-2"]);
});
