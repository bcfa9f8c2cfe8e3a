/** How one live query can be re-run, kept current as the schema, the statistics and the overlay change. */
import type { Program } from "../../../../base/sqlite/analysis/bytecode.ts";
import type { Overlay } from "../../../readers/overlay.ts";
import { ServiceError, type Statement } from "../../../service/node-service.ts";
import { type KeyedQuery, keyedQuery } from "../keys/keyed-query.ts";
import { NeedsFullRuns } from "../keys/query-shape.ts";
import type { PreparedQuery, QueryRunner } from "../scheduling/query-runner.ts";
import { onlyInReaders, planRuns, type RunPlan } from "./run-plan.ts";

const unplanned = { schemaVersion: -1, overlaid: "" };

export class QueryAnalysis {
  keyed: KeyedQuery | null = null;
  plan: RunPlan = onlyInReaders;
  /** Whether the result fits into memory only without its keys. The next analysis then makes none. */
  isTooLargeForKeys = false;
  readonly #runner: QueryRunner;
  readonly #statement: Statement;
  /** The tables that it reads, in lower case; null if it may read any. */
  #sources: ReadonlySet<string> | null = null;
  #whyUnkeyed: string | null = null;
  /** The schema version for which `plan` was made, and the overlaid tables among its sources. */
  #plannedFor = unplanned;
  #full: PreparedQuery | null = null;
  #byKey: (PreparedQuery | null)[] = [];

  constructor(runner: QueryRunner, statement: Statement) {
    this.#runner = runner;
    this.#statement = statement;
  }

  /** Call within a snapshot. @param program null if the query may not be prepared in this process. */
  analyze(program: Program | null, sources: ReadonlySet<string> | null): void {
    this.#sources = sources;
    this.keyed = this.#keyedBy(program, null);
    if (this.#overlaidTables !== "") this.#adoptOverlay(program);
    this.#plan(program);
  }

  /** Plans again if the statistics or the overlaid tables have changed. It may lose its keys. Call within a snapshot. */
  renew(): void {
    const { schemaVersion, overlaid } = this.#plannedFor;
    const isSameOverlay = overlaid === this.#overlaidTables;
    if (schemaVersion === this.#runner.schemaVersion && isSameOverlay) return;
    const program = this.#runner.programOf(this.#statement);
    if (!isSameOverlay) this.#adoptOverlay(program);
    this.#plan(program);
  }

  /** Until the next `renew`, it then runs only in readers. */
  dropKeys(): void {
    this.keyed = null;
    this.plan = onlyInReaders;
    this.#plannedFor = unplanned;
  }

  /** The part of its SQL for which some or all writes need a full run; null if there is none. */
  get obstacle(): string | null {
    if (this.isTooLargeForKeys) return "a result too large to be indexed within limits.memory";
    return this.plan.obstacle ?? this.keyed?.obstacle ?? this.#whyUnkeyed;
  }

  /** The statement for a full run in a reader. */
  get fullStatement(): Statement {
    if (this.keyed === null) return this.#statement;
    const { full, parameters } = this.keyed.sql;
    return { sql: full, parameters };
  }

  /** The statement for a full run in this process, and whether it is newly prepared. Call within a snapshot. */
  prepareFull(): Statement & { readonly query: PreparedQuery; readonly isNew: boolean } {
    const statement = this.plan.inline ?? this.fullStatement;
    const before = this.#full;
    this.#full = this.#runner.prepare(statement.sql, before);
    return { ...statement, query: this.#full, isNew: this.#full !== before };
  }

  /** The statement for one key of a source. Call within a snapshot. */
  prepareByKey({ sql }: KeyedQuery, source: number): PreparedQuery {
    const known = this.#byKey[source] ?? null;
    return (this.#byKey[source] = this.#runner.prepare(sql.byKey[source] as string, known));
  }

  #plan(program: Program | null): void {
    const overlaid = this.#overlaidTables;
    this.#plannedFor = { schemaVersion: this.#runner.schemaVersion, overlaid };
    this.#full = null;
    const planned = { statement: this.#statement, keyed: this.keyed, isOverlaid: overlaid !== "" };
    this.plan = program === null ? onlyInReaders : planRuns(this.#runner, { ...planned, program });
  }

  /** An overlay's views give the same rows as the stored ones, so the keys and the paths to them stay. */
  #adoptOverlay(program: Program | null): void {
    if (this.keyed === null) return;
    const overlay = this.#overlaidTables === "" ? null : this.#runner.shownOverlay;
    const sql = this.#keyedBy(program, overlay)?.sql;
    this.keyed = sql === undefined ? null : { ...this.keyed, sql };
  }

  get #overlaidTables(): string {
    const names = this.#runner.shownOverlay?.tables.map(({ name }) => name) ?? [];
    return names.filter((name) => this.#sources?.has(name) ?? true).join();
  }

  #keyedBy(program: Program | null, overlay: Overlay | null): KeyedQuery | null {
    const [runner, statement] = [this.#runner, this.#statement];
    this.#whyUnkeyed = program === null ? "the time that SQLite takes to prepare it" : null;
    if (program === null || this.isTooLargeForKeys) return null;
    const columns = runner.columns(statement);
    try {
      const keyed = keyedQuery({ statement, columns, program }, runner.schema, overlay);
      const { full, byKey } = keyed.sql;
      if (byKey.length === 0) runner.prepare(full, null);
      this.#byKey = byKey.map((sql) => runner.prepare(sql, null));
      return keyed;
    } catch (error) {
      // SQLite refuses the keyed statement if, for example, ORDER BY computes with an alias.
      if (error instanceof ServiceError)
        this.#whyUnkeyed = `a name that cannot be resolved (${error.message})`;
      else if (error instanceof NeedsFullRuns) this.#whyUnkeyed = error.message;
      else throw error;
      return null;
    }
  }
}
