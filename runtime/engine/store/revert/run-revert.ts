/** Plans a revert (the undoing of past transactions) against this store's rows, and writes it in one transaction. */
import type { Value } from "../../../../core/crdt/value.ts";
import { isClosed, leavingRegion } from "../../../../core/node/region.ts";
import type { Chunk, CommitOutcome } from "../../../../core/node/store.ts";
import { planRow } from "../../../../core/revert/row-plan.ts";
import { type Reversal, RowWrites, versionsOf } from "../../../../core/revert/row-writes.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { encodeKeyText } from "../../../../core/crdt/key.ts";
import type { Engine } from "../database/engine.ts";
import { mirrorRefusals } from "../local/mirror-guard.ts";
import { readRows } from "../migration/copy-writer.ts";
import type { SchemaChanges } from "../migration/schema-changes.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { tryConstraints } from "./constraint-trial.ts";
import {
  type ActorsIncrement,
  type IncrementsJob,
  type JobReport,
  type RevertJob,
  RevertRefusedError,
  type RowsJob,
} from "./jobs.ts";
import { pairKeyChanges } from "./key-changes.ts";
import { checkAccounted } from "./lost-history.ts";
import { OwnIncrements } from "./own-increments.ts";
import { reversalOf, writtenRows } from "./recorded-rows.ts";
import { RevertReport } from "./revert-report.ts";
import { RevertVersions } from "./revert-versions.ts";
import { RowRevert } from "./row-revert.ts";

export interface Reverted {
  readonly report: JobReport;
  /** Null if nothing was to be stored. */
  readonly outcome: CommitOutcome | null;
}

/** These catalog tables are not reverted: hosts write them from their registered services, and would write them again. */
const declaredTables = /^catalog_(?:nodes|instances|checks|removals|absences)$/;

/** @throws RevertRefusedError */
export function runRevert(
  { engine, schemaChanges }: { readonly engine: Engine; readonly schemaChanges: SchemaChanges },
  wallMs: number,
  job: RevertJob,
): Reverted {
  const revert = new Revert(engine, wallMs, job);
  const chunks = schemaChanges.trial(() => {
    engine.flushNow();
    if (job.type === "rows") revert.planRows(job);
    else revert.planIncrements(job);
    return job.applies ? revert.encode() : null;
  });
  const outcome =
    chunks === null ? null : schemaChanges.own.receiveWith(wallMs, chunks, () => revert.note());
  return { report: revert.report(), outcome };
}

/** A delete wins over any concurrent update, so it is safe only if all members have reported theirs. @throws RevertRefusedError */
function checkDeletes(rows: readonly RowRevert[], absent: readonly string[]): void {
  if (absent.length === 0 || !rows.some(({ writes, plan }) => writes && plan.ends.length > 0))
    return;
  throw new RevertRefusedError(
    `the revert would delete inserted rows, and an absent member's updates of them would be lost: ${absent.join("; ")}`,
    "wait until all members answer, or add --allow-incomplete to delete the rows all the same",
  );
}

class Revert {
  readonly #engine: Engine;
  readonly #wallMs: number;
  readonly #job: RevertJob;
  readonly #report: RevertReport;
  readonly #own: OwnIncrements;
  readonly #versions: RevertVersions;
  readonly #others: ActorsIncrement[] = [];
  /** The transactions that another revert has taken back in some row. */
  readonly #settled = new VersionSet();
  #rows: readonly RowRevert[] = [];
  #asked: Reversal = { undone: new VersionSet(), redone: new VersionSet() };

  constructor(engine: Engine, wallMs: number, job: RevertJob) {
    this.#engine = engine;
    this.#wallMs = wallMs;
    this.#job = job;
    this.#report = new RevertReport(job.type === "rows" ? job.limit : Infinity);
    this.#own = new OwnIncrements(engine);
    this.#versions = new RevertVersions(engine, wallMs);
  }

  planRows(job: RowsJob): void {
    if (job.accounted !== null) checkAccounted(this.#engine, job.accounted);
    const asked = reversalOf(job.asked);
    this.#asked = asked;
    const reverted = VersionSet.of(job.reverted);
    this.#rows = [...writtenRows(this.#engine, job, asked)].flatMap(([table, written]) => {
      const found = [...written.values()];
      const stored = this.#read(table, found);
      const refusalOf = this.#refusalsIn(table);
      const rows = found.flatMap(({ key, writes: all }, i) => {
        const [row, writes] = [stored[i] as Row, new RowWrites(all, asked, reverted)];
        for (const range of versionsOf(writes.settled).ranges()) this.#settled.add(range);
        if (writes.asked.length === 0) return [];
        const plan = planRow(table.rules, row, writes, job.completeFromMs ?? Infinity);
        const revert = new RowRevert(table, row, plan, writes);
        revert.refusal = refusalOf(key);
        return revert;
      });
      pairKeyChanges(rows);
      return rows;
    });
    tryConstraints(this.#engine, this.#rows);
    if (!job.allowsIncomplete) checkDeletes(this.#rows, job.absent);
    for (const revert of this.#rows) {
      const { table, row, plan, refusal } = revert;
      this.#report.row(revert);
      for (const { column: at, ...rest } of refusal === null ? plan.increments : []) {
        const increment = {
          ...rest,
          table: table.id,
          key: row.key,
          column: table.columns[at] as string,
        };
        if (this.#engine.isOwn(increment)) this.#own.take(table, row, at, increment);
        else this.#others.push(increment);
      }
    }
  }

  planIncrements({ increments }: IncrementsJob): void {
    for (const [id, some] of Map.groupBy(increments, ({ table }) => table)) {
      const table = this.#engine.byId.get(id);
      if (table === undefined) continue;
      const byRow = [...Map.groupBy(some, ({ key }) => encodeKeyText(key)).values()];
      const stored = this.#read(
        table,
        byRow.map(([first]) => first as ActorsIncrement),
      );
      byRow.forEach((ofRow, i) => this.#planCounters(table, stored[i] as Row, ofRow));
    }
  }

  #planCounters(table: TablePlan, row: Row, increments: readonly ActorsIncrement[]): void {
    // In a plan, the row may be one that the revert has yet to bring back.
    if (!row.alive && this.#job.applies)
      return this.#report.keep(table, row.key, null, "deleted since");
    // Skip the increments of this node's earlier actors: the record of which were taken back may be lost with the old database.
    const [own, former] = [true, false].map((is) =>
      increments.filter((one) => this.#engine.isOwn(one) === is),
    ) as [ActorsIncrement[], ActorsIncrement[]];
    for (const column of new Set(former.map((one) => one.column))) {
      const why =
        "its node has been restored or rebuilt since, and cannot tell what it has taken back";
      this.#report.keep(table, row.key, table.rules.position(column) ?? null, why);
    }
    for (const increment of own) {
      const { actor, version, isUndone } = increment;
      const at = table.rules.position(increment.column) ?? -1;
      if (!isUndone) this.#asked.redone.add({ actor, from: version, to: version });
      if (table.rules.policies[at] === "counter") this.#own.take(table, row, at, increment);
    }
  }

  #read(table: TablePlan, rows: readonly { readonly key: readonly Value[] }[]): Row[] {
    return readRows(
      this.#engine,
      table,
      rows.map(({ key }) => key),
    );
  }

  /** Why no client may write a row of this table; null if it may. */
  #refusalsIn(table: TablePlan): (key: readonly Value[]) => string | null {
    const engine = this.#engine;
    if (declaredTables.test(table.schema.name) && engine.plans.has("catalog_removals"))
      return () => "the catalog follows what hosts declare; register or deregister the service";
    const refusalOf = mirrorRefusals(engine, table);
    return ([key]) => refusalOf?.(key)?.message ?? null;
  }

  /** @returns null if there is nothing to store */
  encode(): readonly Chunk[] | null {
    const rows = this.#rows.filter(({ writes }) => writes);
    const counted = this.#own.rows;
    if (rows.length + counted.length === 0) return null;
    for (const table of new Set([...rows, ...counted].map((one) => one.table))) this.#check(table);
    this.#versions.restore(rows, counted.length > 0);
    this.#own.write(this.#versions);
    return this.#versions.finish();
  }

  #check({ id, schema }: TablePlan): void {
    const { fence, region } = this.#engine;
    if (fence.has(id))
      throw new RevertRefusedError(`table ${schema.name} is locked by a migration`, "try again");
    if (schema.regional === true && isClosed(region.closedUntilMs, this.#wallMs))
      throw new RevertRefusedError(leavingRegion.message, leavingRegion.hint);
  }

  /** Call in the transaction that stores the versions. */
  note(): void {
    this.#own.mark(this.#wallMs, this.#job.historyFromMs);
    this.#versions.record(this.#asked, this.#settled, this.#job);
  }

  report(): JobReport {
    for (const counted of this.#own.rows) this.#report.counted(counted);
    return { ...this.#report.finish(), others: this.#others, written: this.#versions.written };
  }
}
