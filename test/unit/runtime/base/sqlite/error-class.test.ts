import { expect, test } from "vitest";
import { classOfCode, isFileTrouble } from "../../../../../runtime/base/sqlite/error-class.ts";

/** All error codes of sqlite.org/rescode.html, and some of the longer ones. */
const codes: Readonly<Record<string, string>> = {
  statement:
    "ERROR ERROR_MISSING_COLLSEQ ABORT ABORT_ROLLBACK TOOBIG MISMATCH AUTH RANGE CONSTRAINT CONSTRAINT_UNIQUE CONSTRAINT_DATATYPE",
  locked: "BUSY BUSY_SNAPSHOT BUSY_RECOVERY LOCKED LOCKED_SHAREDCACHE PROTOCOL SCHEMA INTERRUPT",
  memory: "NOMEM IOERR_NOMEM",
  full: "FULL",
  unwritable: "PERM READONLY READONLY_DBMOVED CANTOPEN CANTOPEN_ISDIR",
  disk: "IOERR IOERR_WRITE IOERR_FSYNC NOLFS",
  damaged: "CORRUPT CORRUPT_INDEX NOTADB",
  program: "INTERNAL NOTFOUND EMPTY MISUSE FORMAT",
};

test("BK33: each error code of SQLite has one class, and only trouble with the file makes a node unready", () => {
  for (const [kind, list] of Object.entries(codes)) {
    for (const code of list.split(" ")) {
      expect([code, classOfCode(`SQLITE_${code}`)]).toEqual([code, kind]);
      const isTrouble = ["full", "unwritable", "disk", "damaged"].includes(kind);
      expect([code, isFileTrouble(`SQLITE_${code}`)]).toEqual([code, isTrouble]);
    }
  }
  expect(classOfCode("ENOENT")).toBeNull();
  expect(classOfCode(undefined)).toBeNull();
});
