/**
 * `node:sqlite` for simulated programs. In-memory databases use the real module. Files use better-sqlite3, like Patina's, since
 * two copies of SQLite in one real process do not see each other's locks (sqlite.org/howtocorrupt.html, section 2.3).
 */
import { DatabaseSync as RealSync, type DatabaseSyncOptions } from "node:sqlite";
import { fileURLToPath } from "node:url";
import Real from "better-sqlite3";
import type { Any } from "../../../../sim/protocol/api.ts";
import { notSimulated } from "../kernel/errors.ts";
import { running } from "../kernel/thread.ts";
import { Database } from "./sqlite.ts";

/** SQLite's primary result codes from 1 on (sqlite.org/rescode.html). */
const resultCodes =
  "ERROR INTERNAL PERM ABORT BUSY LOCKED NOMEM READONLY INTERRUPT IOERR CORRUPT NOTFOUND FULL CANTOPEN PROTOCOL EMPTY SCHEMA TOOBIG CONSTRAINT MISMATCH MISUSE NOLFS AUTH FORMAT RANGE NOTADB".split(
    " ",
  );
/** The extended codes of SQLITE_CONSTRAINT from 1 on. Programs tell these apart. */
const constraintCodes =
  "CHECK COMMITHOOK FOREIGNKEY FUNCTION NOTNULL PRIMARYKEY TRIGGER UNIQUE VTAB ROWID PINNED DATATYPE".split(
    " ",
  );

function translating<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof Real.SqliteError)) throw error;
    const [, primary = "", extended = ""] = error.code.split("_");
    const detail = primary === "CONSTRAINT" ? constraintCodes.indexOf(extended) + 1 : 0;
    const errcode = resultCodes.indexOf(primary) + 1 + (detail << 8);
    throw Object.assign(new Error(error.message), { code: "ERR_SQLITE_ERROR", errcode });
  }
}

/** `node:sqlite` takes the names of parameters with or without their prefix, and better-sqlite3 only without. */
function parametersOf(given: readonly unknown[]): unknown[] {
  return given.map((value) =>
    typeof value !== "object" || value === null || ArrayBuffer.isView(value)
      ? value
      : Object.fromEntries(
          Object.entries(value).map(([name, one]) => [name.replace(/^[:@$]/, ""), one]),
        ),
  );
}

function rowOf(row: Any): unknown {
  if (row === undefined) return undefined;
  for (const key of Object.keys(row))
    if (Buffer.isBuffer(row[key])) row[key] = new Uint8Array(row[key]);
  return Array.isArray(row) ? row : Object.setPrototypeOf(row, null);
}

class FileStatement {
  readonly #statement: Any;

  constructor(statement: Any, { readBigInts, returnArrays }: DatabaseSyncOptions) {
    this.#statement = statement;
    this.setReadBigInts(readBigInts === true);
    this.setReturnArrays(returnArrays === true);
  }

  get sourceSQL(): string {
    return this.#statement.source;
  }

  run(...given: unknown[]): unknown {
    return translating(() => this.#statement.run(...parametersOf(given)));
  }

  get(...given: unknown[]): unknown {
    if (!this.#statement.reader) return void this.run(...given);
    return rowOf(translating(() => this.#statement.get(...parametersOf(given))));
  }

  all(...given: unknown[]): unknown[] {
    if (this.#statement.reader)
      return translating(() => this.#statement.all(...parametersOf(given))).map(rowOf);
    this.run(...given);
    return [];
  }

  iterate(...given: unknown[]): Iterator<unknown> {
    return this.all(...given).values();
  }

  columns(): unknown[] {
    return this.#statement.reader ? this.#statement.columns() : [];
  }

  setReadBigInts(isOn: boolean): void {
    this.#statement.safeIntegers(isOn);
  }

  setReturnArrays(isOn: boolean): void {
    if (this.#statement.reader) this.#statement.raw(isOn);
  }

  /** Bare and unknown names of parameters are always allowed. */
  setAllowBareNamedParameters(): void {}
  setAllowUnknownNamedParameters(): void {}
}

class FileDatabase {
  readonly #path: string;
  readonly #options: DatabaseSyncOptions;
  #db: Any = null;

  constructor(path: string, options: DatabaseSyncOptions) {
    this.#path = path;
    this.#options = options;
    if (options.open !== false) this.open();
  }

  get isOpen(): boolean {
    return this.#db !== null;
  }

  get isTransaction(): boolean {
    return this.#opened.inTransaction;
  }

  open(): void {
    const { readOnly = false, timeout = 0, enableForeignKeyConstraints } = this.#options;
    this.#db = translating(() => new Database(this.#path, { readonly: readOnly, timeout }));
    if (enableForeignKeyConstraints === false) this.exec("PRAGMA foreign_keys = OFF");
  }

  close(): void {
    this.#opened.close();
    this.#db = null;
  }

  [Symbol.dispose](): void {
    if (this.isOpen) this.close();
  }

  location(): string {
    return this.#path;
  }

  exec(sql: string): void {
    translating(() => this.#opened.exec(sql));
  }

  prepare(sql: string): FileStatement {
    return new FileStatement(
      translating(() => this.#opened.prepare(sql)),
      this.#options,
    );
  }

  function(name: string, ...rest: Any[]): void {
    const options = rest.length > 1 ? rest[0] : {};
    this.#opened.function(
      name,
      { ...options, safeIntegers: options.useBigIntArguments === true },
      rest.at(-1),
    );
  }

  aggregate(name: string, options: Any): void {
    this.#opened.aggregate(name, { ...options, safeIntegers: options.useBigIntArguments === true });
  }

  get #opened(): Any {
    if (this.#db !== null) return this.#db;
    throw Object.assign(new Error("database is not open"), { code: "ERR_INVALID_STATE" });
  }
}

for (const name of Object.getOwnPropertyNames(RealSync.prototype))
  if (!(name in FileDatabase.prototype))
    Reflect.set(FileDatabase.prototype, name, notSimulated(`DatabaseSync.${name} on a file`));

/** A function rather than a class, since it returns either a `FileDatabase` or a real in-memory database. */
export function DatabaseSync(path: string | URL, options: DatabaseSyncOptions = {}): object {
  if (path !== ":memory:")
    return new FileDatabase(path instanceof URL ? fileURLToPath(path) : path, options);
  const db = new RealSync(path, options);
  // Close it when the thread ends. While it is open, its callbacks keep the thread's objects from being garbage-collected.
  running().hold(() => {
    if (!db.isOpen) return;
    db.setAuthorizer(null);
    db.close();
  });
  return db;
}
