/**
 * Errors about a node's database file, such as damage or a full disk. Each message is one line that tells the operator what to do.
 */
import { InvariantError } from "../../../core/base/assert.ts";
import { OpError } from "../../../core/crdt/op-values.ts";
import { classOfCode, type ErrorClass } from "./error-class.ts";

/** A store operation failed and had no effect. */
export class StoreError extends Error {
  override name = "StoreError";
  /** SQLite's result code (sqlite.org/rescode.html). */
  readonly code: string;
  /** Whether the file can no longer be trusted. If so, the store refuses all further work. */
  readonly damaged: boolean;

  constructor(code: string, message: string, damaged: boolean) {
    super(message);
    this.code = code;
    this.damaged = damaged;
  }
}

/** What to do about a damaged file. */
export const afterDamage =
  "stop the node and restore a backup, or move the file away so that the node starts empty and syncs from its peers";

/**
 * Whether SQLite rejected a row or something computed from it: a constraint, a type, a generated column, an expression
 * index, a trigger or a view. The file is intact, and only that row or statement is affected. All other SQLite errors
 * are about the file or the machine.
 */
export function isAboutRow(error: unknown): boolean {
  return classOfCode((error as { code?: unknown }).code) === "statement";
}

/** Converts an error about the file to a `StoreError`; null for any other error. */
export function storeError(path: string, error: unknown): StoreError | null {
  if (error instanceof StoreError) return error;
  if (error instanceof OpError) return null;
  if (error instanceof CorruptionError) {
    const why = `${path} is damaged: ${error.message}; ${afterDamage}`;
    return new StoreError("SQLITE_CORRUPT", why, true);
  }
  const { code, message } = error as { code?: unknown; message?: string };
  const kind = classOfCode(code);
  if (kind === null) return null;
  const told = explain(kind, code as string, path, oneLine(message ?? ""));
  return told === null ? null : new StoreError(code as string, told, kind === "damaged");
}

function explain(kind: ErrorClass, code: string, path: string, message: string): string | null {
  switch (kind) {
    case "unwritable":
      return `${path} cannot be written: give the node's user write permission on the file and its directory`;
    case "damaged":
      return code.startsWith("SQLITE_NOTADB")
        ? `${path} is not a SQLite database, or its first page is damaged; ${afterDamage}`
        : `${path} is damaged (${message}); ${afterDamage}`;
    case "full":
      return `${path}: the disk is full; free some space; only the write in progress was lost`;
    case "disk":
      return `${path}: disk I/O error (${code}: ${message}); check the system log`;
    case "locked":
      return `${path} is locked by another process; stop that process`;
    case "memory":
      return `${path}: out of memory; give the node more memory; only the write in progress was lost`;
    case "statement":
    case "program":
      return null;
  }
}

/**
 * Makes a message one printable line: SQLite quotes what it could not read, and in a damaged file that may be any
 * bytes.
 */
function oneLine(message: string): string {
  const text = message.replace(/[^\x20-\x7e]+/g, " ").trim();
  return text.length > 200 ? `${text.slice(0, 200)} …` : text;
}

/** Stored bytes fail their checksum or cannot be decoded. Only this, or SQLite's own report, proves damage. */
export class CorruptionError extends Error {
  override name = "CorruptionError";
}

/**
 * The file is readable, but not as the code expects. The expectation may be what is wrong, on every node alike, so this
 * is never reported as damage: like any other bug, it fails only the operation that meets it.
 */
export class InconsistencyError extends InvariantError {
  override name = "InconsistencyError";
  /** What was found, without the advice. */
  readonly what: string;

  constructor(what: string) {
    super(
      `${what}; run patina doctor --deep: if it finds nothing, this is a bug in Patina; otherwise restore a backup`,
    );
    this.what = what;
  }
}

/** The error as a line for a list of problems. */
export function findingOf(error: unknown): string {
  return error instanceof InconsistencyError ? error.what : (error as Error).message;
}
