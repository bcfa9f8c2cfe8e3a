/** Temporary folders that remove themselves, after any clean-up that is registered later. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, onTestFinished } from "vitest";

/** Lasts until the running test has finished. */
export function testFolder(): string {
  return folderUntil(onTestFinished);
}

/** Lasts until all tests of the file, or of the enclosing `describe`, have finished. */
export function suiteFolder(): string {
  return folderUntil(afterAll);
}

function folderUntil(atEnd: (remove: () => void) => void): string {
  const folder = mkdtempSync(join(tmpdir(), "patina-test-"));
  atEnd(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}
