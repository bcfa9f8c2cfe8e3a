/**
 * Checks that a store is consistent, and reports where it is not. The full check serves `patina doctor`; the short one
 * runs whenever a store is opened after an unclean shutdown. Changes nothing.
 */
import { allColumnNames } from "../../../base/sqlite/table-info.ts";
import { chunkStride } from "../log/payload.ts";
import { IntervalSet } from "../../../../core/base/interval-set.ts";
import { addRow, originsOf, type Row } from "../../../../core/crdt/row.ts";
import { generationsOf, slotsOf } from "../../../../core/crdt/slots.ts";
import { valuesEqual } from "../../../../core/crdt/value.ts";
import { StateSum } from "../../../../core/crdt/state-hash.ts";
import { decodeChanges } from "../../../../core/wire/changes.ts";
import { isAlive } from "../clocks/clock-cell.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { quickCheck } from "../file/quick-check.ts";
import type { Engine } from "../database/engine.ts";
import { allRows } from "../merge/key-range.ts";
import type { LogOrigin } from "../log/log-origin.ts";
import { describeKey } from "../tables/row-table.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { findingOf } from "../../../base/sqlite/store-error.ts";

export interface Problem {
  /** The part of the store affected: a user table, or one of the store's own. */
  readonly where: string;
  readonly what: string;
}

/** The limit on reported problems of one kind; more would add nothing. */
const maxReported = 20;

/** Checks the last transactions before a shutdown. Takes milliseconds, whatever the size of the store. */
export function checkTail(engine: Engine): Problem[] {
  const problems: Problem[] = [];
  for (const plan of engine.plans.values()) {
    checkDefinition(engine, plan, problems);
    const rows = engine.rows(plan);
    const deleted: number[] = [];
    for (const { key, cell } of plan.overlay.inOrder()) {
      const alive = isAlive(cell);
      if (!alive && typeof key[0] === "number") deleted.push(key[0]);
      const shown = rows.table.read([key])[0] ?? rows.aside?.read([key])[0] ?? null;
      if ((shown !== null) === alive) continue;
      const what = `row ${describeKey(key)} ${alive ? "is missing" : "should be deleted"}`;
      problems.push({ where: plan.schema.name, what });
    }
    checkSpans(engine, plan, deleted, problems);
  }
  checkHeld(engine, engine.flushed, problems);
  return problems;
}

/** Checks that the rows of buffered spans (key ranges that share metadata) exist, except the `deleted` keys (ascending). */
function checkSpans(
  engine: Engine,
  plan: TablePlan,
  deleted: readonly number[],
  problems: Problem[],
): void {
  if (plan.overlay.spans.length === 0) return;
  const { aside } = engine.rows(plan);
  const names = [plan.table, ...(aside === null ? [] : [aside.name])];
  const [key] = plan.keyNames;
  const counts = names.map((name) => {
    return engine.statements.pluck(`SELECT count(*) FROM ${name} WHERE ${key} BETWEEN ? AND ?`);
  });
  let at = 0;
  for (const { first, last } of plan.overlay.spans) {
    let expected = last - first + 1;
    for (; at < deleted.length && (deleted[at] as number) <= last; at++) {
      if ((deleted[at] as number) >= first) expected--;
    }
    const shown = counts.reduce((sum, count) => sum + (count.get(first, last) as number), 0);
    if (shown === expected) continue;
    const what = `some of rows ${first} to ${last} are missing or are not marked as deleted`;
    problems.push({ where: plan.schema.name, what });
  }
}

function checkPages(db: Db): Problem[] {
  return quickCheck(db, 20)
    .filter((what) => !what.startsWith("***"))
    .slice(0, maxReported)
    .map((what) => ({ where: "file", what }));
}

/** Checks everything, row by row. Takes as long as reading the whole file. */
export function checkStore(engine: Engine): Problem[] {
  const problems = checkPages(engine.db);
  if (problems.length > 0) return problems;
  engine.flushNow();
  const live = new Map(engine.censuses.all.map(({ id }) => [id, 1]));
  let whole = true;
  for (const plan of engine.plans.values()) {
    checkDefinition(engine, plan, problems);
    if (!checkTable(engine, plan, live, problems)) whole = false;
  }
  checkHeld(engine, 0, problems);
  // If rows are missing, the reference counts of their versions would look too high.
  if (whole) checkLive(engine, live, problems);
  checkContents(engine, problems);
  return problems;
}

/** Checks that the table has the schema's columns and its guard triggers. */
function checkDefinition({ db }: Engine, plan: TablePlan, problems: Problem[]): void {
  const where = plan.schema.name;
  const columns = allColumnNames(db, where);
  for (const { name } of plan.schema.columns) {
    if (!columns.includes(name)) problems.push({ where, what: `column ${name} is missing` });
  }
  const guards = db
    .prepare(
      `SELECT count(*) FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = ? AND name LIKE 'patina_guard_%'`,
    )
    .pluck()
    .get(where);
  if (guards !== 3) {
    problems.push({ where, what: "the triggers that refuse writes by other programs are missing" });
  }
}

/**
 * Checks that every row has its clock (merge metadata) and every clock its row, and that they match the table's digest.
 * @returns whether all rows could be read.
 */
function checkTable(
  engine: Engine,
  plan: TablePlan,
  live: Map<number, number>,
  problems: Problem[],
): boolean {
  const where = plan.schema.name;
  const sum = new StateSum();
  let dead = 0;
  try {
    for (const rows of allRows(engine, plan, true)) {
      for (const row of rows) {
        if (row.alive) addRow(plan.rules, row, sum);
        else dead++;
        countLive(row, live);
      }
      checkShown(engine, plan, rows, problems);
    }
  } catch (error) {
    problems.push({ where, what: findingOf(error) });
    return false;
  }
  const { aside } = engine.rows(plan);
  const names = [plan.table, ...(aside === null ? [] : [aside.name])];
  const counts = names.map((name) => `(SELECT count(*) FROM ${name})`);
  const shown = engine.db
    .prepare(`SELECT ${counts.join(" + ")}`)
    .pluck()
    .get();
  if (shown !== sum.rows) {
    problems.push({
      where,
      what: `the table has ${String(shown)} rows, expected ${sum.rows}`,
    });
  }
  if (dead !== plan.dead) {
    problems.push({ where, what: `found ${dead} tombstones, expected ${plan.dead}` });
  }
  if (sum.rows !== plan.sum.rows) {
    problems.push({ where, what: `found ${sum.rows} rows, expected ${plan.sum.rows}` });
    return false;
  }
  if (sum.hex() !== plan.sum.hex()) {
    problems.push({
      where,
      what: `the digest of its rows is ${sum.hex()}, expected ${plan.sum.hex()}`,
    });
  }
  return true;
}

/** For a row with several generations (concurrent inserts), the digest covers only the clock's values. This checks the table's. */
function checkShown(
  engine: Engine,
  plan: TablePlan,
  all: readonly Row[],
  problems: Problem[],
): void {
  const rows = all.filter((row) => row.slots !== null && generationsOf(row).length > 1);
  const stored = engine.rows(plan).read(rows.map(({ key }) => key));
  for (const [i, { key, values }] of rows.entries()) {
    const isRight = stored[i]?.values.every((value, at) => valuesEqual(value, values[at] ?? null));
    if (isRight === true || problems.length >= maxReported) continue;
    const what = `row ${describeKey(key)} differs from the writes that it should show`;
    problems.push({ where: plan.schema.name, what });
  }
}

function countLive(row: Row, live: Map<number, number>): void {
  for (const { id } of slotsOf(row).flatMap(originsOf) as LogOrigin[])
    live.set(id, (live.get(id) ?? 0) + 1);
}

/**
 * Checks that each version above log id `above` is recorded as held, is logged once, and has an id that will not be
 * reused.
 */
function checkHeld(engine: Engine, above: number, problems: Problem[]): void {
  const where = "patina_log";
  const seen = new Map<number, IntervalSet>();
  for (const { id, actor, version } of versionsAbove(engine, above)) {
    const log = engine.actors.byNumber(actor);
    const versions = seen.get(actor) ?? new IntervalSet();
    seen.set(actor, versions);
    const name = `version ${version} of ${log.actor}`;
    if (versions.add(version) === 0) report(problems, where, `${name} is stored twice`);
    if (!log.held.has(version))
      report(problems, where, `${name} is stored, but not recorded as held`);
    if (id > engine.lastId) report(problems, where, `row ${id} is above the highest allocated id`);
  }
  for (const log of engine.actors.logs) {
    for (const { version } of log.partials.values()) {
      if (log.held.has(version)) {
        report(
          problems,
          "patina_part",
          `version ${version} of ${log.actor} is stored both complete and as partial chunks`,
        );
      }
    }
  }
}

interface KnownVersion {
  readonly id: number;
  readonly actor: number;
  readonly version: number;
  readonly ms: number;
  readonly counter: number;
  readonly count: number;
}

/** All versions with stored content and a log id above `above`. */
function* versionsAbove(engine: Engine, above: number): Generator<KnownVersion> {
  // The latest transactions are not packed yet.
  if (above < engine.packs.packed) {
    for (const version of engine.packs.all())
      if (version.id > above) yield { ...version, count: 1 };
  }
  const rows = engine.db.prepare(
    "SELECT id, actor, version, ms, counter, count FROM patina_log WHERE id > ? AND version > 0 ORDER BY id",
  );
  yield* rows.iterate(above) as IterableIterator<KnownVersion>;
}

/** Checks each version's reference count against the cells and rows that it wrote and that are not overwritten yet. */
function checkLive(engine: Engine, live: ReadonlyMap<number, number>, problems: Problem[]): void {
  const where = "patina_log";
  const counts = new Map(engine.live.all());
  const known = new Set<number>();
  for (const id of idsCounted(engine)) {
    known.add(id);
    const counted = counts.get(id);
    if (counted === undefined) {
      report(problems, where, `row ${id} has no reference count`);
      continue;
    }
    const found = live.get(id) ?? 0;
    if (found === counted) continue;
    report(
      problems,
      where,
      `row ${id} has reference count ${counted}, but ${found} references were found`,
    );
  }
  for (const id of live.keys()) {
    if (!known.has(id)) report(problems, where, `row ${id} is missing, but table rows refer to it`);
  }
  for (const id of counts.keys()) {
    if (!known.has(id))
      report(problems, "patina_live", `row ${id} has a reference count, but is missing`);
  }
  const waiting = engine.db
    .prepare(
      "SELECT count(*) FROM patina_log WHERE (live IS NULL) <> (id IN (SELECT id FROM patina_quarantine))",
    )
    .pluck()
    .get() as number;
  if (waiting > 0)
    report(problems, "patina_quarantine", "its list does not match the quarantined versions");
}

function* idsCounted(engine: Engine): Generator<number> {
  for (const { id } of engine.packs.all()) yield id;
  for (const { id } of engine.timestamps.all()) yield id;
  const rows = engine.db.prepare("SELECT id FROM patina_log WHERE live IS NOT NULL").pluck();
  yield* rows.iterate() as IterableIterator<number>;
}

/** Checks that every version can be looked up and that its content is intact. */
function checkContents(engine: Engine, problems: Problem[]): void {
  const where = "patina_log";
  const versions = Array.from(versionsAbove(engine, 0));
  for (const { id, actor, version, ms, counter, count } of versions) {
    const owner = engine.actors.idOf(actor);
    const name = `version ${version} of ${owner}`;
    const logged = { id, version, hlc: { ms, counter }, count };
    if (engine.log.highest(actor, version, version)?.id !== id) {
      report(problems, "patina_run", `${name} cannot be found`);
    }
    try {
      for (let index = 0; index < count; index++) {
        const chunk = engine.log.chunk({ n: actor, actor: owner }, logged, index);
        decodeChanges(chunk.payload, chunk);
      }
    } catch (error) {
      report(problems, where, `${name}: ${findingOf(error)}`);
    }
  }
  const orphans = engine.db
    .prepare(
      `SELECT count(*) FROM patina_chunk WHERE at / ${chunkStride} NOT IN (SELECT id FROM patina_log)`,
    )
    .pluck()
    .get() as number;
  if (orphans > 0) report(problems, "patina_chunk", `${orphans} chunks belong to no version`);
}

function report(problems: Problem[], where: string, what: string): void {
  if (problems.filter((problem) => problem.where === where).length < maxReported) {
    problems.push({ where, what });
  }
}
