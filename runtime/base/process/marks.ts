/** Coverage marks on rare code paths. A randomized test says nothing about a path it never reached, so it lists those. */
import { appendFileSync } from "node:fs";

/** Paths within a store; `npm run search:store` must reach them all. */
export const storeMarks = [
  "span: buffered",
  "span: replayed",
  "span: of rowids",
  "span: joined",
  "span: split",
  "span: updated in place",
  "clocks: read ahead",
  "clocks: deleted as a range",
  "clocks: outgrow the redo record",
  "flush: forced",
  "redo record: spilled",
  "origin: displaced",
  "timestamps: joined",
  "pack: compacted",
  "pack: head evicted",
  "insert: full batch",
  "rows: read as a range",
  "rows: deleted as a range",
  "merge: capture off",
  "merge: batch halved",
  "merge: stable tombstone ignored",
  "changes: shortened",
  "purge: span dropped",
  "purge: span stable in part",
  "purge: table rewritten",
  "purge: empty span dropped",
  "purge: slot dropped",
  "purge: listed rows",
  "purge: shared values dropped",
  "purge: span cut",
  "purge: span dissolved",
  "purge: chunks stripped",
] as const;

/** Paths that only a real node takes. */
export const nodeMarks = [
  "writer: group full",
  "writer: file shrunk",
  "writer: write-ahead log restarted",
  "snapshot: later window",
] as const;

export type Mark = (typeof storeMarks | typeof nodeMarks)[number];

/** The environment variable that names a file, to which each process appends a line for each mark that it reaches. */
export const marksVariable = "PATINA_TEST_MARKS";

const file = process.env[marksVariable];

/** The marks that this thread has reached. */
export const reached = new Set<Mark>();

export function mark(name: Mark): void {
  if (reached.has(name)) return;
  reached.add(name);
  if (file !== undefined) appendFileSync(file, `${name}\n`);
}
