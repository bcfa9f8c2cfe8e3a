/** What is on the disk when, and what is not kept in memory. */
import fs, { mkdtempSync, rmSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { actorId, type NodeId } from "../../../../../../core/base/ids.ts";
import type { Db } from "../../../../../../runtime/base/sqlite/db.ts";
import { openDatabase } from "../../../../../../runtime/engine/store/database/open-database.ts";
import { openReader } from "../../../../../../runtime/engine/store/local/reader.ts";
import { syncFile } from "../../../../../../runtime/engine/store/file/sync.ts";

function opened(): { readonly path: string; readonly writer: Db; readonly reader: Db } {
  const folder = mkdtempSync(join(tmpdir(), "patina-disk-"));
  const path = join(folder, "state.db");
  const ids = { actor: actorId("a".repeat(32)), node: "b".repeat(32) as NodeId };
  const writer = openDatabase({
    path,
    ...ids,
    synchronous: "full",
    cacheKiB: null,
    maxBytes: null,
  });
  const reader = openReader(path);
  onTestFinished(() => {
    reader.close();
    writer.close();
    rmSync(folder, { recursive: true });
  });
  return { path, writer, reader };
}

test("a sort larger than the page cache spills to a file, for writers and readers", () => {
  const { writer, reader } = opened();
  const file = 1;
  for (const db of [writer, reader]) {
    expect(db.pragma("temp_store", { simple: true })).toBe(file);
  }
});

test("a commit waits for the disk, and on macOS for the disk's own cache", () => {
  const { writer } = opened();
  const full = 2;
  expect(writer.pragma("synchronous", { simple: true })).toBe(full);
  expect(writer.pragma("fullfsync", { simple: true })).toBe(1);
});

test("a file is synced by a handle that may write, since Windows refuses others", () => {
  const { path } = opened();
  const opens = vi.spyOn(fs, "openSync");
  syncBuiltinESMExports();
  onTestFinished(() => {
    opens.mockRestore();
    syncBuiltinESMExports();
  });
  syncFile(path);
  expect(opens.mock.calls).toEqual([[path, "r+"]]);
});
