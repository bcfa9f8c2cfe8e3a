/**
 * Queries that are certain to be short (`bounded-query.ts`), answered at once on a connection of the
 * main thread: no process is started for them, and none is waited for. Whatever else is asked, or goes
 * wrong here, is for a reader process.
 *
 * Those that run together (`http/query-batch.ts`) read from one snapshot, so that its locks are taken once. It ends
 * before anything new is read from a socket, so no query is answered with less than was there when it was asked.
 */
import type { SchemaInfo, Statement as Query, WholeResult } from "../service/node-service.ts";
import type { Statement } from "../store/file/db.ts";
import { storedStatements } from "../store/file/stored-statements.ts";
import { fromSqlExact } from "../store/file/sql-value.ts";
import { batchBytes, batchRows, type Row } from "./messages.ts";
import { PlanRisks } from "./plan-risks.ts";
import { bound, refuseWrites, sizeOf } from "../service/query-rules.ts";
import { ReadConnection } from "./read-connection.ts";
import { type Instruction, lengthOf, type ProgramLength } from "./bounded-query.ts";

/** Texts remembered; past it all are forgotten. */
const maxKnown = 256;
/** A longer text takes SQLite some time to understand. */
const maxSqlLength = 4096;
const cacheKiB = 2048;
/** A statement that had too many rows so often is not tried again. */
const maxOverflows = 3;

interface Known {
  readonly statement: Statement;
  readonly columns: readonly string[];
  readonly length: ProgramLength;
  /** Shows the program, where SQLite makes another one for other values; null: it is always the same. */
  readonly explain: Statement | null;
  overflows: number;
}

export class InlineReader {
  readonly #connection: ReadConnection;
  #risks: PlanRisks | null = null;
  /** Null: not for here. */
  readonly #known = new Map<string, Known | null>();
  /** A snapshot is held. */
  #holding = false;
  /** The end of the snapshot is scheduled. */
  #ending = false;
  #closed = false;

  constructor(path: string) {
    this.#connection = new ReadConnection(path, cacheKiB);
  }

  /**
   * All rows, or null: ask a reader process.
   * @param schemaVersion with another schema nothing is read.
   */
  query(query: Query, schemaVersion?: number): WholeResult | null {
    const { sql, original } = query;
    if (this.#closed || sql.length > maxSqlLength || original !== undefined) return null;
    if (this.#known.get(sql) === null) return null;
    try {
      this.#hold();
      if (schemaVersion !== undefined && schemaVersion !== this.#connection.schemaVersion) {
        return null;
      }
      let known = this.#known.get(sql);
      if (known === undefined) {
        known = this.#learn(query);
        if (this.#known.size >= maxKnown) this.#known.clear();
        this.#known.set(sql, known);
      }
      return known === null ? null : this.#run(known, query);
    } catch {
      // The reader process says what is wrong.
      return null;
    }
  }

  /** The schema as it is now. @returns null where it cannot be read. */
  schema(): Pick<SchemaInfo, "version" | "statements"> | null {
    if (this.#closed) return null;
    try {
      this.refresh();
      this.#hold();
      const statements = storedStatements(this.#connection);
      return { version: this.#connection.schemaVersion, statements };
    } catch {
      this.#disconnect();
      return null;
    }
  }

  /** The tables have changed: what was not for here may be now. */
  forget(): void {
    this.#known.clear();
  }

  /** The next query sees all that is committed by then. */
  refresh(): void {
    if (!this.#holding) return;
    this.#holding = false;
    try {
      this.#connection.end();
    } catch {
      this.#disconnect();
    }
  }

  close(): void {
    this.#closed = true;
    this.#disconnect();
  }

  #disconnect(): void {
    this.#known.clear();
    this.#connection.close();
    this.#holding = false;
  }

  #hold(): void {
    if (this.#holding) return;
    if (this.#connection.begin()) {
      // The tables are others, and with them what a statement takes.
      this.#known.clear();
      this.#risks = null;
    }
    this.#holding = true;
    if (this.#ending) return;
    this.#ending = true;
    process.nextTick(() => {
      this.#ending = false;
      this.refresh();
    });
  }

  #learn({ sql, parameters }: Query): Known | null {
    refuseWrites(sql);
    const statement = this.#connection.prepare(sql);
    if (!statement.readonly || !statement.reader) return null;
    const explain = this.#connection.prepare(`EXPLAIN ${sql}`);
    const length = lengthOf(explain.all(bound(parameters)) as Instruction[]);
    this.#risks ??= new PlanRisks(this.#connection);
    const mayChange = this.#risks.mayChange(sql);
    if (length === "long" && !mayChange) return null;
    const columns = statement.columns().map(({ name }) => name);
    return {
      statement: statement.raw().safeIntegers(),
      columns,
      length,
      explain: mayChange ? explain : null,
      overflows: 0,
    };
  }

  #run(known: Known, { parameters }: Query): WholeResult | null {
    const { statement, columns } = known;
    const values = bound(parameters);
    const rows: Row[] = [];
    const length =
      known.explain === null ? known.length : lengthOf(known.explain.all(values) as Instruction[]);
    if (length === "long") return null;
    if (length === "row") {
      for (const row of statement.all(values) as unknown[][]) rows.push(row.map(fromSqlExact));
      return { columns, rows };
    }
    let bytes = 0;
    for (const raw of statement.iterate(values) as IterableIterator<unknown[]>) {
      if (rows.length === batchRows || bytes >= batchBytes) {
        if (++known.overflows >= maxOverflows) this.#known.set(statement.source, null);
        return null;
      }
      const row = raw.map(fromSqlExact);
      rows.push(row);
      for (const value of row) bytes += sizeOf(value);
    }
    return { columns, rows };
  }
}
