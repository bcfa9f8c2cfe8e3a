/**
 * Runs queries that are certain to be short (`base/sqlite/analysis/bounded-query.ts`) directly on the main thread, without starting or
 * waiting for a process. Any other query, and any that fails here, goes to a reader process.
 *
 * Queries of one batch (`http/routes/query-batch.ts`, `gatherInput`) share a snapshot, so that its locks are taken once. The snapshot ends
 * before any socket is read again, so a query always sees everything that was committed before it arrived.
 */
import type { SchemaInfo, Statement as Query, WholeResult } from "../service/node-service.ts";
import { allWith, type Statement } from "../../base/sqlite/db.ts";
import { afterBatch } from "../../base/process/time-slice.ts";
import { storedStatements } from "../store/file/stored-statements.ts";
import { fromSqlExact } from "../../base/sqlite/sql-value.ts";
import { batchBytes, batchRows, type Row } from "./messages.ts";
import { PlanRisks } from "../../base/sqlite/analysis/plan-risks.ts";
import { bound, refuseWrites, sizeOf, sizeOfStatements } from "../service/query-rules.ts";
import { ReadConnection } from "./read-connection.ts";
import { explain, type Program } from "../../base/sqlite/analysis/bytecode.ts";
import { lengthOf, type ProgramLength } from "../../base/sqlite/analysis/bounded-query.ts";
import { CurrentOverlay } from "./overlay.ts";

/** The size of the statement cache. It is cleared when full. */
const maxKnown = 256;
/** Longer SQL takes SQLite too long to prepare. */
const maxSqlLength = 4096;
/** A row is copied whole before its size is known, so only this many of its columns may repeat a stored value. */
const maxRepeats = 8;
const cacheKiB = 2048;
/** A statement that has returned too many rows this often is not tried inline again. */
const maxOverflows = 3;

interface Known {
  readonly statement: Statement;
  readonly columns: readonly string[];
  readonly length: ProgramLength;
  /** Gets the program, if the plan may depend on parameter values; null if it is always the same. */
  readonly programFor: ((values: unknown) => Program) | null;
  overflows: number;
}

export class InlineReader {
  readonly #connection: ReadConnection;
  readonly #overlay: CurrentOverlay;
  #risks: PlanRisks | null = null;
  /** Null marks a statement that cannot run inline. */
  readonly #known = new Map<string, Known | null>();
  /** Whether a snapshot is open. */
  #holding = false;
  /** Whether the end of the snapshot is scheduled. */
  #ending = false;
  #closed = false;

  constructor(path: string, overlay = new CurrentOverlay()) {
    this.#overlay = overlay;
    this.#connection = new ReadConnection(path, cacheKiB);
  }

  /**
   * Returns all rows, or null if the query must go to a reader process.
   * @param schemaVersion the query runs only under this schema version.
   */
  query(query: Query, schemaVersion?: number): WholeResult | null {
    const { sql, original } = query;
    if (this.#closed || sql.length > maxSqlLength || original !== undefined) return null;
    if (this.#known.get(sql) === null || sizeOfStatements([query]) > batchBytes) return null;
    try {
      this.#beginSnapshot();
      if (schemaVersion !== undefined && schemaVersion !== this.#connection.schemaVersion) {
        return null;
      }
      if (this.#connection.isOverlaid(sql, this.#overlay.value)) return null;
      let known = this.#known.get(sql);
      if (known === undefined) {
        known = this.#analyze(query);
        if (this.#known.size >= maxKnown) this.#known.clear();
        this.#known.set(sql, known);
      }
      return known === null ? null : this.#run(known, query);
    } catch {
      // The reader process will report the error.
      return null;
    }
  }

  /** The current schema. @returns null if it cannot be read. */
  schema(): Pick<SchemaInfo, "version" | "statements"> | null {
    if (this.#closed) return null;
    try {
      this.refresh();
      this.#beginSnapshot();
      const statements = storedStatements(this.#connection);
      return { version: this.#connection.schemaVersion, statements };
    } catch {
      this.#disconnect();
      return null;
    }
  }

  /** Call after a schema change: statements that could not run inline may now qualify. */
  discard(): void {
    this.#known.clear();
  }

  /** Ends the snapshot, so that the next query sees everything committed by then. */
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

  #beginSnapshot(): void {
    if (this.#holding) return;
    if (this.#connection.begin()) {
      // The schema changed, and with it the cost of statements.
      this.#known.clear();
      this.#risks = null;
    }
    this.#holding = true;
    if (this.#ending) return;
    this.#ending = true;
    afterBatch(() => {
      this.#ending = false;
      this.refresh();
    });
  }

  #analyze({ sql, parameters }: Query): Known | null {
    refuseWrites(sql);
    const statement = this.#connection.prepare(sql);
    if (!statement.readonly || !statement.reader) return null;
    const described = statement.columns();
    const stored = new Set(described.map(({ table, column }) => `${table}.${column}`));
    if (described.length - stored.size > maxRepeats) return null;
    const programFor = explain(this.#connection, sql);
    const length = lengthOf(programFor(bound(parameters)));
    this.#risks ??= new PlanRisks(this.#connection);
    const mayChange = this.#risks.mayChange(sql);
    if (length === "long" && !mayChange) return null;
    const columns = described.map(({ name }) => name);
    return {
      statement: statement.raw().safeIntegers(),
      columns,
      length,
      programFor: mayChange ? programFor : null,
      overflows: 0,
    };
  }

  #run(known: Known, { parameters }: Query): WholeResult | null {
    const { statement, columns } = known;
    const values = bound(parameters);
    const rows: Row[] = [];
    const length = known.programFor === null ? known.length : lengthOf(known.programFor(values));
    if (length === "long") return null;
    if (length === "row") {
      const found = Array.isArray(values) ? allWith(statement, values) : statement.all(values);
      for (const row of found as unknown[][]) rows.push(row.map(fromSqlExact));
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
