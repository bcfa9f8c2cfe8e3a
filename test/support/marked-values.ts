/** Values that can be recognized in any file, for tests of what a purge erases. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import type { Rng } from "../../core/base/rng.ts";
import { marksInBytes, marksOf, wordOf } from "../../runtime/lab/whole/workloads/erasure/marks.ts";

export { marksOf };

export class Marker {
  readonly #rng: Rng;
  #last = 0;

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** A new word. It begins with random letters, since a full-text index omits what a word shares with the one before. */
  word(): string {
    return `${(36 ** 5 + this.#rng.below(2 ** 30)).toString(36)}${wordOf(++this.#last)}`;
  }

  /** One new word, up to so many times that it needs overflow pages. */
  text(): string {
    const most = [1, 1, 1, 1, 8, 8, 40, 700][this.#rng.below(8)] as number;
    return `${this.word()} `.repeat(1 + this.#rng.below(most));
  }
}

/** The files below the folder that have other words than the living ones, each with some of those. */
export function filesWithOthers(folder: string, living: ReadonlySet<number>): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true }).flatMap((entry) => {
    if (!entry.isFile()) return [];
    const others = [...marksInFile(join(entry.parentPath, entry.name)).difference(living)];
    return others.length === 0 ? [] : `${entry.name}: ${others.slice(0, 5).join()}`;
  });
}

/** Looks at the bytes, and inside all that is compressed. */
export function marksInFile(path: string): Set<number> {
  const bytes = readFileSync(path);
  const isDatabase = bytes.toString("latin1", 0, 15) === "SQLite format 3";
  const parts = [bytes, ...(isDatabase ? blobsIn(path) : [])];
  return new Set(parts.flatMap((part) => [...marksInBytes(part)]));
}

/** A value that overflows its page is not in one piece in the file. */
function blobsIn(path: string): Buffer[] {
  const db = new Database(path, { readonly: true });
  try {
    const own = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name LIKE 'patina%'";
    const tables = db.prepare(own).pluck().all() as string[];
    const values = tables.flatMap((name) =>
      db.prepare(`SELECT * FROM "${name}"`).raw().all().flat(),
    );
    return values.filter((value) => Buffer.isBuffer(value));
  } finally {
    db.close();
  }
}
