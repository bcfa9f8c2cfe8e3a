/** Classifies SQLite's error codes by cause (sqlite.org/rescode.html). */

export type ErrorClass =
  /** A statement, a row or a value computed from it is at fault. The file is intact, and other work continues. */
  | "statement"
  /** Another program is using the file; a retry may succeed. */
  | "locked"
  /** Out of memory. */
  | "memory"
  /** Out of disk space. */
  | "full"
  /** The file cannot be written by this node. */
  | "unwritable"
  /** An I/O error. */
  | "disk"
  /** The file's content cannot be trusted. */
  | "damaged"
  /** This program uses SQLite wrongly, or SQLite itself is at fault. */
  | "program";

const classes: Readonly<Record<string, ErrorClass>> = {
  ERROR: "statement",
  INTERNAL: "program",
  PERM: "unwritable",
  ABORT: "statement",
  BUSY: "locked",
  LOCKED: "locked",
  NOMEM: "memory",
  READONLY: "unwritable",
  INTERRUPT: "locked",
  IOERR: "disk",
  CORRUPT: "damaged",
  NOTFOUND: "program",
  FULL: "full",
  CANTOPEN: "unwritable",
  PROTOCOL: "locked",
  EMPTY: "program",
  SCHEMA: "locked",
  TOOBIG: "statement",
  CONSTRAINT: "statement",
  MISMATCH: "statement",
  MISUSE: "program",
  NOLFS: "disk",
  AUTH: "statement",
  FORMAT: "program",
  RANGE: "statement",
  NOTADB: "damaged",
};

/** @param code such as SQLITE_CONSTRAINT_UNIQUE. @returns null if it is not a SQLite error code. */
export function classOfCode(code: unknown): ErrorClass | null {
  if (typeof code !== "string") return null;
  if (code === "SQLITE_IOERR_NOMEM") return "memory";
  // A virtual table is out of sync with its content rows; the file is intact.
  if (code === "SQLITE_CORRUPT_VTAB") return "statement";
  // The statement writes to an R*Tree that it is reading. No retry can help.
  if (code === "SQLITE_LOCKED_VTAB") return "statement";
  const primary = /^SQLITE_([A-Z]+)/.exec(code)?.[1];
  return primary === undefined ? null : (classes[primary] ?? null);
}

/** Whether the node can store nothing until an operator fixes the file or its disk. */
export function isFileTrouble(code: unknown): boolean {
  const found = classOfCode(code);
  return found === "full" || found === "unwritable" || found === "disk" || found === "damaged";
}
