/**
 * Works out whether a live query is "keyed" (can be re-run for only the keys that a write affects), and where it may run. This is
 * redone when the schema, the statistics or the overlay (rows that the catalog shows in place of stored ones) change.
 */
import type { Program } from "../../../../base/sqlite/analysis/bytecode.ts";
import type { Overlay } from "../../../readers/overlay.ts";
import { ServiceError, type Statement } from "../../../service/node-service.ts";
import { type KeyedQuery, keyedQuery, type KeyedSql } from "../keys/keyed-query.ts";
import { NeedsFullRuns } from "../keys/query-shape.ts";
import type { PreparedQuery, QueryRunner } from "../scheduling/query-runner.ts";
import { formOf, ownForm, programOfForm, type QueryForm, textOfForm } from "./query-form.ts";
import { onlyInReaders, planRuns, type RunPlan } from "./run-plan.ts";
import type { SharedPlan } from "./shared-plans.ts";

const unplanned = { schemaVersion: -1, overlaid: "" };

export class QueryAnalysis {
  keyed: KeyedQuery | null = null;
  plan: RunPlan = onlyInReaders;
  /** Whether the result fits into memory only without its keys. The next analysis then makes none. */
  isTooLargeForKeys = false;
  readonly #runner: QueryRunner;
  readonly #statement: Statement;
  #form: QueryForm;
  /** The tables that it reads, in lower case; null if it may read any. */
  #sources: ReadonlySet<string> | null = null;
  #whyUnkeyed: string | null = null;
  /** The SQL of `keyed` while there is no overlay. */
  #storedSql: KeyedSql | null = null;
  /** The schema version for which `plan` was made, and the overlaid tables among its sources. */
  #plannedFor = unplanned;
  #prepared: SharedPlan["prepared"] = new Map();

  constructor(runner: QueryRunner, statement: Statement) {
    this.#runner = runner;
    this.#statement = statement;
    this.#form = ownForm(statement);
  }

  /** Call within a snapshot. @param program null if the query may not be prepared in this process. */
  analyze(program: Program | null, sources: ReadonlySet<string> | null): void {
    this.#sources = sources;
    this.dropKeys();
    if (program === null) {
      this.#form = ownForm(this.#statement);
      this.#whyUnkeyed = "the time that SQLite takes to prepare it";
      return;
    }
    this.#form = formOf(this.#runner, this.#statement, program);
    const found = this.isTooLargeForKeys ? null : this.#keyedBy(program, null);
    this.#whyUnkeyed = typeof found === "string" ? found : null;
    this.keyed = typeof found === "string" ? null : found;
    this.#storedSql = this.keyed?.sql ?? null;
    this.renew();
  }

  /** Plans again if the statistics or the overlaid tables have changed. `keyed` may become null. Call within a snapshot. */
  renew(): void {
    const [{ schemaVersion, plans }, overlaid] = [this.#runner, this.#overlaidTables];
    const before = this.#plannedFor;
    if (before.schemaVersion === schemaVersion && before.overlaid === overlaid) return;
    const key = [overlaid, textOfForm(this.#form), this.#storedSql?.counted].join("\n");
    const { plan, sql, whyUnkeyed, prepared } = plans.get(key, () => this.#plan(overlaid !== ""));
    this.#plannedFor = { schemaVersion, overlaid };
    this.plan = plan;
    this.#prepared = prepared;
    this.#whyUnkeyed = whyUnkeyed ?? this.#whyUnkeyed;
    // An overlay's views give the same rows as the stored ones, so the keys and the paths to them stay.
    this.keyed = this.keyed === null || sql === null ? null : { ...this.keyed, sql };
    if (this.keyed === null) this.#storedSql = null;
  }

  /** Gives up re-runs by key. Until the next `renew`, the query then runs only in reader processes. */
  dropKeys(): void {
    this.keyed = this.#storedSql = null;
    this.plan = onlyInReaders;
    this.#plannedFor = unplanned;
    this.#prepared = new Map();
  }

  /** The part of its SQL for which some or all writes need a full run; null if there is none. */
  get obstacle(): string | null {
    if (this.isTooLargeForKeys) return "a result too large to be indexed within limits.memory";
    return this.plan.obstacle ?? this.keyed?.obstacle ?? this.#whyUnkeyed;
  }

  /** The statement for a full run in a reader. */
  get fullStatement(): Statement {
    if (this.keyed === null) return this.#statement;
    return { sql: this.keyed.sql.full, parameters: this.keyed.parameters };
  }

  /** The statement for a full run in this process. Call within a snapshot. */
  prepareFull(): Pick<Statement, "parameters"> & { readonly query: PreparedQuery } {
    const { inline } = this.plan;
    const { sql, parameters } = this.fullStatement;
    if (inline === null) return { query: this.#prepare(sql), parameters };
    return {
      query: this.#prepare(inline),
      parameters: (this.keyed ?? this.#form.statement).parameters,
    };
  }

  /** The statement for one key of a source. Call within a snapshot. */
  prepareByKey({ sql }: KeyedQuery, source: number): PreparedQuery {
    return this.#prepare(sql.byKey[source] as string);
  }

  #prepare(sql: string): PreparedQuery {
    const query = this.#runner.prepare(sql, this.#prepared.get(sql) ?? null);
    this.#prepared.set(sql, query);
    return query;
  }

  #plan(isOverlaid: boolean): SharedPlan {
    const [runner, form] = [this.#runner, this.#form];
    const program = programOfForm(runner, form);
    const found = this.#keyedNow(program, isOverlaid);
    const [keyed, whyUnkeyed] = typeof found === "string" ? [null, found] : [found, null];
    const plan =
      program === null ? onlyInReaders : planRuns(runner, { form, program, keyed, isOverlaid });
    return { plan, sql: keyed?.sql ?? null, whyUnkeyed, prepared: new Map() };
  }

  /** The keyed query for the open snapshot's overlay, or why there is none. Null if it has no keys anyway. */
  #keyedNow(program: Program | null, isOverlaid: boolean): KeyedQuery | string | null {
    if (this.keyed === null || this.#storedSql === null) return null;
    if (!isOverlaid) return { ...this.keyed, sql: this.#storedSql };
    return program === null ? null : this.#keyedBy(program, this.#runner.shownOverlay);
  }

  get #overlaidTables(): string {
    const tables = this.#runner.shownOverlay?.tables ?? [];
    const read = tables.filter(({ name }) => this.#sources?.has(name) ?? true);
    return read.map(({ name, inPlace }) => (inPlace ? `${name} in place` : name)).join();
  }

  /** @returns the keyed query, or the part of the SQL that prevents one. */
  #keyedBy(program: Program, overlay: Overlay | null): KeyedQuery | string {
    const runner = this.#runner;
    const asked = {
      statement: this.#form.statement,
      columns: runner.columns(this.#statement),
      program,
    };
    try {
      const keyed = keyedQuery(asked, runner.schema, overlay);
      const { full, byKey } = keyed.sql;
      for (const sql of byKey.length === 0 ? [full] : byKey) runner.prepare(sql, null);
      return keyed;
    } catch (error) {
      // SQLite refuses the keyed statement if, for example, ORDER BY computes with an alias.
      if (error instanceof ServiceError) return `a name that cannot be resolved (${error.message})`;
      if (error instanceof NeedsFullRuns) return error.message;
      throw error;
    }
  }
}
