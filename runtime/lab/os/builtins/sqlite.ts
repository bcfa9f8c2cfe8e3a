/** better-sqlite3 on the disk of the running thread's machine. */
import { DatabaseSync as RealSync, type DatabaseSyncOptions } from "node:sqlite";
import Real from "better-sqlite3";
import type { Any } from "../../../../sim/protocol/api.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { costs } from "../kernel/costs.ts";
import { acting, running } from "../kernel/thread.ts";
import { realPath } from "./fs.ts";
import { Connection, kindOf, type StatementKind } from "./sqlite-connection.ts";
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

class Statement {
  readonly real: Real.Statement;
  readonly #connection: Connection;
  readonly #kind: StatementKind;
  readonly #takesPath: boolean;

  constructor(connection: Connection, sql: string) {
    this.real = connection.db.prepare(sql);
    this.#connection = connection;
    this.#kind = kindOf(sql, this.real.readonly);
    this.#takesPath = /^(ATTACH|VACUUM INTO) \?/.test(sql);
  }

  run(...given: unknown[]): Real.RunResult {
    const args = this.#takesPath ? [realPath(given[0] as string)] : given;
    const result = this.#connection.run(this.#kind, () => this.real.run(...args));
    running().work(result.changes * costs.rowUs);
    return result;
  }

  get(...args: unknown[]): unknown {
    return this.#connection.run(this.#kind, () => this.real.get(...args));
  }

  all(...args: unknown[]): unknown[] {
    const rows = this.#connection.run(this.#kind, () => this.real.all(...args));
    running().work(rows.length * costs.rowUs);
    return rows;
  }

  iterate(...args: unknown[]): Iterator<unknown> {
    const { iterators } = this.#connection;
    const rows = this.#connection.run(this.#kind, () => this.real.iterate(...args));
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
  readonly #forget: () => void;

  constructor(name = "", options: Real.Options = {}) {
    const thread = acting();
    const isFile = name !== "" && name !== ":memory:";
    this.name = name;
    this.real = new Real(isFile ? realPath(name) : name, { ...options, timeout: 0 });
    const connection = new Connection(this.real, options.timeout ?? 5000);
    this.#connection = connection;
    this.#forget = thread.hold(() => connection.abandon());
    if (isFile)
      replaceFunctions(this.real, thread.rng, () => thread.machine.clock.read(thread.nowUs));
  }

  prepare(sql: string): Statement {
    return this.#connection.run("read", () => new Statement(this.#connection, sql));
  }

  exec(sql: string): this {
    this.#connection.run(kindOf(sql, false), () => this.real.exec(sql));
    return this;
  }

  pragma(text: string, options?: Real.PragmaOptions): unknown {
    const timeoutMs = /^busy_timeout = (\d+)/.exec(text)?.[1];
    if (timeoutMs === undefined)
      return this.#connection.run("read", () => this.real.pragma(text, options));
    this.#connection.busyTimeoutMs = Number(timeoutMs);
    return [];
  }

  /** The library's own would commit without our knowledge. */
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

  /** In one step, through the library's native object: its own method waits for real I/O. */
  async backup(path: string): Promise<Real.BackupMetadata> {
    await Promise.resolve();
    const [key] = Object.getOwnPropertySymbols(this.real) as [symbol];
    const backup = Reflect.get(this.real, key).backup(this.real, "main", realPath(path), false);
    try {
      return this.#connection.run("alter", () => backup.transfer(2 ** 31 - 1));
    } finally {
      backup.close();
    }
  }

  close(): this {
    // A thread that hangs keeps its locks.
    acting();
    this.real.close();
    this.#forget();
    return this;
  }
}

forward(
  Database,
  ["aggregate", "defaultSafeIntegers", "explain", "function", "serialize", "table", "unsafeMode"],
  ["inTransaction", "memory", "open", "readonly"],
);

/** `node:sqlite`, which a node uses only in memory. While it is open, its callbacks keep all of their thread from the collector. */
export class DatabaseSync extends RealSync {
  constructor(path: string, options: DatabaseSyncOptions = {}) {
    super(path === ":memory:" ? path : realPath(path), options);
    running().hold(() => {
      if (!this.isOpen) return;
      this.setAuthorizer(null);
      this.close();
    });
  }
}
