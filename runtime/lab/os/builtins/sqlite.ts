/** Wraps better-sqlite3 for simulated programs. Databases live on the simulated machine's disk, and statements take virtual time. */
import { existsSync } from "node:fs";
import Real from "better-sqlite3";
import { splitStatements } from "../../../../core/sql/sql-splitter.ts";
import type { Any } from "../../../../sim/protocol/api.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { costs } from "../kernel/costs.ts";
import { notSimulated } from "../kernel/errors.ts";
import { acting, running } from "../kernel/thread.ts";
import { realPath } from "./fs-sync.ts";
import { Connection, kindOf, type StatementKind } from "./sqlite-connection.ts";
import { DatabaseFile } from "./sqlite-file.ts";
import { type Effect, effectOf } from "./sqlite-files.ts";
import { replaceFunctions } from "./sqlite-functions.ts";

/** Makes a wrapper's class pass these methods and properties on to the real object. */
function forward(wrapper: { prototype: object }, methods: string[], properties: string[]): void {
  for (const name of methods) {
    Reflect.set(wrapper.prototype, name, function (this: { real: Any }, ...args: unknown[]) {
      const result: unknown = this.real[name](...args);
      return result === this.real ? this : result;
    });
  }
  for (const name of properties) {
    Object.defineProperty(wrapper.prototype, name, {
      get(this: { real: Any }) {
        return this.real[name];
      },
    });
  }
}

/** Matches a statement that names a file. It captures the text before the name, and the name as a parameter or a string. */
const namingFile =
  /^(\s*(?:ATTACH(?:\s+DATABASE)?|VACUUM(?:\s+\w+)?\s+INTO)\b\s*)(\?|'(?:[^']|'')*')?/i;

function isFileName(name: string): boolean {
  return name !== "" && name !== ":memory:";
}

/** Runs `work`, which may create the file. */
function creating<T>(path: string | null, work: () => T): T {
  const isNew = path !== null && !existsSync(path);
  try {
    return work();
  } finally {
    if (isNew && existsSync(path)) running().machine.disk.created(path);
  }
}

/** SQLite must get real paths. @returns the statement, and the real path that it names, or `?` if that is its first parameter */
function withRealPath(sql: string): [string, string | null] {
  const [all, start, name] = namingFile.exec(sql) ?? [];
  if (all === undefined) return [sql, null];
  if (name === undefined)
    return notSimulated("A file name in SQL that is neither a string nor ?")();
  if (name === "?") return [sql, name];
  const given = name.slice(1, -1).replaceAll("''", "'");
  if (!isFileName(given)) return [sql, null];
  const path = realPath(given);
  return [`${start}'${path.replaceAll("'", "''")}'${sql.slice(all.length)}`, path];
}

class Statement {
  readonly real: Real.Statement;
  readonly #connection: Connection;
  readonly #kind: StatementKind;
  readonly #effect: Effect;
  readonly #file: string | null;

  constructor(connection: Connection, given: string) {
    const [sql, file] = withRealPath(given);
    this.real = connection.db.prepare(sql);
    this.#connection = connection;
    this.#kind = kindOf(sql, this.real.readonly);
    this.#effect = effectOf(sql, this.real.readonly);
    this.#file = file;
  }

  run(...args: unknown[]): Real.RunResult {
    let file = this.#file;
    if (file === "?")
      file = isFileName(String(args[0])) ? (args[0] = realPath(args[0] as string)) : null;
    const result = creating(file, () => this.#run(() => this.real.run(...args)));
    running().work(result.changes * costs.rowUs);
    return result;
  }

  get(...args: unknown[]): unknown {
    return this.#run(() => this.real.get(...args));
  }

  all(...args: unknown[]): unknown[] {
    const rows = this.#run(() => this.real.all(...args));
    running().work(rows.length * costs.rowUs);
    return rows;
  }

  iterate(...args: unknown[]): Iterator<unknown> {
    // A write with RETURNING makes all its changes in its first step, and commits in its last.
    if (this.#effect !== "none") return this.all(...args).values();
    const { iterators } = this.#connection;
    const rows = this.#run(() => this.real.iterate(...args));
    iterators.add(rows);
    return Iterator.from({
      next() {
        acting().work(costs.rowUs);
        const step = rows.next();
        if (step.done === true) iterators.delete(rows);
        return step;
      },
      return() {
        iterators.delete(rows);
        return rows.return?.() ?? { done: true, value: undefined };
      },
    });
  }

  #run<T>(statement: () => T): T {
    const connection = this.#connection;
    return connection.run(this.#kind, () => connection.files.around(this.#effect, statement));
  }
}

forward(
  Statement,
  ["bind", "columns", "expand", "pluck", "raw", "safeIntegers"],
  ["busy", "reader", "readonly", "source"],
);

export class Database {
  static readonly SqliteError: unknown = Real.SqliteError;
  readonly name: string;
  readonly real: Db;
  readonly #connection: Connection;

  constructor(name = "", options: Real.Options = {}) {
    const thread = acting();
    const path = isFileName(name) ? realPath(name) : null;
    this.name = name;
    this.real = creating(path, () => new Real(path ?? name, { ...options, timeout: 0 }));
    this.#connection = new Connection(this.real, options.timeout ?? 5000);
    if (path !== null)
      replaceFunctions(this.real, thread.rng, () => thread.machine.clock.read(thread.nowUs));
  }

  prepare(sql: string): Statement {
    return this.#connection.run("read", () => new Statement(this.#connection, sql));
  }

  exec(sql: string): this {
    // Such a script runs statement by statement, since the simulated disk must know the settings and the files of each commit.
    const isMixed = /\b(pragma|attach|detach|vacuum|commit)\b/i.test(sql);
    const texts = isMixed ? Array.from(splitStatements(sql), (one) => one.sql) : [sql];
    this.#connection.run(kindOf(sql, false), () => {
      for (const text of texts) this.#execute(text);
    });
    return this;
  }

  pragma(text: string, options?: Real.PragmaOptions): unknown {
    const [connection, sql] = [this.#connection, `PRAGMA ${text}`];
    if (this.#takesTimeout(sql)) return [];
    const pragma = (): unknown => this.real.pragma(text, options);
    return connection.run("read", () => connection.files.around(effectOf(sql, false), pragma));
  }

  /** Reimplemented, because better-sqlite3's own `transaction` would commit without the simulated disk knowing of it. */
  transaction(work: (...args: unknown[]) => unknown): object {
    const inMode =
      (mode: string) =>
      (...args: unknown[]): unknown => {
        const isNested = this.real.inTransaction;
        this.exec(isNested ? "SAVEPOINT nested" : `BEGIN ${mode}`);
        try {
          const result = work(...args);
          this.exec(isNested ? "RELEASE nested" : "COMMIT");
          return result;
        } catch (error) {
          if (this.real.inTransaction)
            this.exec(isNested ? "ROLLBACK TO nested; RELEASE nested" : "ROLLBACK");
          throw error;
        }
      };
    return Object.assign(inMode(""), {
      deferred: inMode("DEFERRED"),
      immediate: inMode("IMMEDIATE"),
      exclusive: inMode("EXCLUSIVE"),
    });
  }

  /** Copies the database in one step through better-sqlite3's native object, because its `backup` method waits for real I/O. */
  async backup(path: string): Promise<Real.BackupMetadata> {
    await Promise.resolve();
    const [key] = Object.getOwnPropertySymbols(this.real) as [symbol];
    const to = realPath(path);
    const native = Reflect.get(this.real, key);
    const backup = creating(to, () => native.backup(this.real, "main", to, false));
    // The library opens a connection of its own, with the defaults of its build of SQLite.
    const target = new DatabaseFile(running().machine.disk, to, (name) => {
      const hasLog = existsSync(`${to}-wal`);
      return { synchronous: hasLog ? 1 : 2, journal_mode: "delete", wal_autocheckpoint: 1000 }[
        name
      ];
    });
    try {
      target.willWrite();
      const progress = this.#connection.run("alter", () => backup.transfer(2 ** 31 - 1));
      target.committed();
      return progress;
    } finally {
      backup.close();
      target.closed();
    }
  }

  close(): this {
    // A thread that hangs keeps its locks.
    acting();
    this.#connection.close();
    return this;
  }

  #execute(given: string): void {
    if (this.#takesTimeout(given)) return;
    const [sql, file] = withRealPath(given);
    const effect = effectOf(sql, /^\s*(BEGIN|BEGIN DEFERRED|SAVEPOINT \w+)\W*$/i.test(sql));
    // A text of several statements may write, whatever its first one is.
    const widest = effect === "end" && /;\s*\S/.test(sql) ? "write" : effect;
    creating(file, () => this.#connection.files.around(widest, () => this.real.exec(sql)));
  }

  #takesTimeout(sql: string): boolean {
    const timeoutMs = /^PRAGMA\s+busy_timeout\s*[=(]\s*(\d+)/i.exec(sql)?.[1];
    if (timeoutMs !== undefined) this.#connection.busyTimeoutMs = Number(timeoutMs);
    return timeoutMs !== undefined;
  }
}

forward(
  Database,
  ["aggregate", "defaultSafeIntegers", "explain", "function", "serialize", "table", "unsafeMode"],
  ["inTransaction", "memory", "open", "readonly"],
);
