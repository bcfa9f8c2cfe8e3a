/**
 * Builds the SQL of the triggers that report changed rows to `capture.ts` (trigger-based change data capture), and of those that
 * refuse writes from other connections. A `TablePlan` describes one replicated table, and `plan.n` is its number.
 */
import { rowidNames } from "../../../base/sqlite/table-info.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import type { Affinity } from "../../../../core/crdt/schema.ts";
import { skipsUnchanged } from "../../../../core/schema/schema-rows.ts";
import type { CapturedKind } from "./capture.ts";
import { rowidName } from "../tables/rowid-clocks.ts";
import { rowNameSql } from "../tables/reasons.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";

export function functionName(plan: TablePlan, kind: CapturedKind, how = "capture"): string {
  return `patina_${how}_${plan.n}_${kind}`;
}

/** Whether the change may bring a new text key, whose raw bytes may need checking. */
export function bringsTextKey({ schema }: TablePlan, kind: CapturedKind): boolean {
  return !schema.rowidKey && (kind === "insert" || kind === "rekey");
}

export function triggerNames(plan: TablePlan): string[] {
  const updates = plan.dataNames.map((_, i) => `patina_capture_${plan.n}_update_${i}`);
  return ["insert", "delete", "rekey", "rowid", "whole", "was_update", "was_delete"]
    .map((kind) => `patina_capture_${plan.n}_${kind}`)
    .concat(updates);
}

/** An argument of a capture function, as SQL. */
interface Told {
  readonly sql: string;
  readonly affinity: Affinity;
}

function columnArgOf({ keyNames, dataNames, keyAffinities, dataAffinities }: TablePlan) {
  const names = [...keyNames, ...dataNames];
  const affinities = [...keyAffinities, ...dataAffinities];
  return (side: string, i: number): Told => {
    return { sql: `${side}.${names[i]}`, affinity: affinities[i] ?? "blob" };
  };
}

/**
 * The rowid argument, if the table stores clocks (its rows' merge metadata) by rowid. The affinity given for it is only a
 * placeholder.
 */
function rowidArg(plan: TablePlan, side: string): Told[] {
  return plan.rowids === null ? [] : [{ sql: `${side}.${rowidName}`, affinity: "text" }];
}

function rowArgs(plan: TablePlan, side: string): Told[] {
  const told = columnArgOf(plan);
  return [...plan.keyNames, ...plan.dataNames].map((_, i) => told(side, i));
}

export function triggersOf(plan: TablePlan): string[] {
  const { keyNames, dataNames } = plan;
  const told = columnArgOf(plan);
  const row = (side: string) => rowArgs(plan, side);
  const rowid = (side: string) => rowidArg(plan, side);
  // An INTEGER PRIMARY KEY has aliases, such as rowid, which UPDATE OF does not match.
  const rekey = plan.schema.rowidKey ? "UPDATE" : `UPDATE OF ${keyNames.join(", ")}`;
  const both = [...row("OLD"), ...row("NEW"), ...rowid("OLD")];
  const sqls = [
    trigger(plan, "insert", "insert", "INSERT", null, [...row("NEW"), ...rowid("NEW")]),
    trigger(plan, "delete", "delete", "DELETE", null, [...row("OLD"), ...rowid("OLD")]),
    trigger(plan, "rekey", "rekey", rekey, keyChanged(plan), both),
  ];
  if (plan.rowids !== null) sqls.push(rowidTrigger(plan));
  if (plan.schema.wholeRows === true) sqls.push(wholeRowTrigger(plan));
  if (plan.reentrant) {
    for (const event of ["UPDATE", "DELETE"]) {
      const was = trigger(plan, `was_${event.toLowerCase()}`, "was", event, null, row("OLD"));
      sqls.push(was.replace(" AFTER ", " BEFORE "));
    }
  }
  for (let i = 0; i < dataNames.length; i++) {
    const column = keyNames.length + i;
    const position: Told = { sql: String(i), affinity: "text" };
    const keys = row("OLD").slice(0, keyNames.length);
    const args = [position, ...keys, told("OLD", column), told("NEW", column), ...rowid("OLD")];
    const event = `UPDATE OF ${dataNames[i]}`;
    sqls.push(trigger(plan, `update_${i}`, "update", event, isReported(plan, i), args));
  }
  return sqls;
}

/** SQL that is true if an assignment to data column `i` must be reported. A change of the key reports the whole row. */
function isReported(plan: TablePlan, i: number): string {
  const keepsKey = `NOT (${keyChanged(plan)})`;
  if (!skipsUnchanged(plan.schema)) return keepsKey;
  return `${differs(plan.dataNames[i] as string, plan.dataAffinities[i] as Affinity)} AND ${keepsKey}`;
}

/** Reports each updated row, even if no value changes. */
export function wholeRowTrigger(plan: TablePlan): string {
  return plan.sql("whole row trigger", () => {
    const args = [...rowArgs(plan, "OLD"), ...rowidArg(plan, "OLD")];
    const sql = trigger(plan, "whole", "whole", "UPDATE", `NOT (${keyChanged(plan)})`, args);
    return sql.replace("TRIGGER", "TRIGGER IF NOT EXISTS");
  });
}

function keyChanged({ keyNames, keyAffinities }: TablePlan): string {
  return keyNames.map((name, i) => differs(name, keyAffinities[i] as Affinity)).join(" OR ");
}

/**
 * Triggers for aside rows, which a merge has kept out of their table. They report each row as it was before a change, and the
 * change's assignments. The new state is read at commit.
 */
export function asideTriggersOf(plan: TablePlan): string[] {
  const { schema, keyNames } = plan;
  const table = quoteName(asideNameOf(schema.name));
  const keyOf = (side: string) => keyNames.map((name) => `${side}.${name}`);
  const row = rowArgs(plan, "OLD").map(({ sql }) => sql);
  const make = (suffix: string, event: string, when: string, what: string) =>
    `CREATE TEMP TRIGGER IF NOT EXISTS patina_capture_${plan.n}_aside_${suffix} ${event} ON main.${table} ` +
    `WHEN patina_captures()${when} BEGIN ${what}; END`;
  const was = `SELECT ${functionName(plan, "aside")}(${row.join(", ")})`;
  const discard = `DELETE FROM patina_reason WHERE "table" = ${quoteText(schema.name)} AND "key" = ${rowNameSql(keyOf("OLD"))}`;
  const keys = [...keyOf("NEW"), ...keyOf("OLD")].join(", ");
  const move = `${functionName(plan, "moved")}(${keys})`;
  const assignments = plan.dataNames.map((name, i) => {
    const args = [...keyOf("OLD"), i, `OLD.${name}`, `NEW.${name}`];
    const report = `SELECT ${functionName(plan, "assigned")}(${args.join(", ")})`;
    return make(`assigned_${i}`, `AFTER UPDATE OF ${name}`, ` AND ${isReported(plan, i)}`, report);
  });
  return [
    ...assignments,
    make("update", "BEFORE UPDATE", "", was),
    make("delete", "BEFORE DELETE", "", `${was}; ${discard}`),
    make(
      "moved",
      "AFTER UPDATE",
      ` AND (${keyChanged(plan)})`,
      `SELECT ${keySql(plan, move)}; ${discard}`,
    ),
  ];
}

/**
 * SQL that is true for any change of value or storage class, whatever the column's collation. SQLite compares an
 * INTEGER and a REAL as equal, and a numeric column can store the smallest INTEGER as either.
 */
function differs(name: string, affinity: Affinity): string {
  const values = `OLD.${name} IS NOT NEW.${name} COLLATE BINARY`;
  if (affinity === "text" || affinity === "real") return values;
  return `(${values} OR typeof(OLD.${name}) <> typeof(NEW.${name}))`;
}

function trigger(
  plan: TablePlan,
  suffix: string,
  kind: CapturedKind,
  event: string,
  when: string | null,
  args: readonly Told[],
): string {
  const condition = when === null ? "" : `WHEN ${when} `;
  return (
    `CREATE TEMP TRIGGER patina_capture_${plan.n}_${suffix} AFTER ${event} ON main.${plan.table} ${condition}BEGIN ` +
    `SELECT ${usesAggregate(plan, kind, args) ? collectSql(plan, kind, args) : callSql(plan, kind, args)}; END`
  );
}

/** Refuses changes of the rowid, since clocks are stored under it. */
function rowidTrigger(plan: TablePlan): string {
  const why = quoteText(
    `the rowid of a row of ${plan.schema.name} cannot be changed; leave it out`,
  );
  return (
    `CREATE TEMP TRIGGER patina_capture_${plan.n}_rowid AFTER UPDATE OF ${rowidNames.join(", ")} ON main.${plan.table} ` +
    `WHEN OLD.${rowidName} IS NOT NEW.${rowidName} BEGIN SELECT RAISE(ABORT, ${why}); END`
  );
}

/**
 * Whether an aggregate captures the change, which avoids a statement journal. Inserts keep a journal anyway, since the
 * key may exist. Statements on STRICT tables need one, since a value of the wrong type aborts them halfway, as does a
 * key that is not UTF-8. And only a scalar function can find out which values without affinity are INTEGERs.
 */
function usesAggregate(plan: TablePlan, kind: CapturedKind, args: readonly Told[]): boolean {
  if (kind === "insert" || plan.schema.strict || bringsTextKey(plan, kind)) return false;
  return args.every(({ affinity }) => affinity !== "blob");
}

/** Calls the capture function, which returns 0 when done, 1 if it needs exact integers, or 2 if the key's UTF-8 must be checked. */
function callSql(plan: TablePlan, kind: CapturedKind, args: readonly Told[]): string {
  const list = args.map(({ sql }) => sql).join(", ");
  const exact = `${functionName(plan, kind, "exact")}(${list})`;
  const key = bringsTextKey(plan, kind) ? ` WHEN 2 THEN ${keySql(plan, exact)}` : "";
  const told = `CASE ${functionName(plan, kind)}(${list}) WHEN 1 THEN ${exact}${key} END`;
  if (kind !== "insert") return told;
  const rowid = plan.rowids === null ? "" : `NEW.${rowidName}`;
  return `CASE ${functionName(plan, kind, "asks")}(${rowid}) WHEN 1 THEN ${told} END`;
}

/** SQL that checks that the new key is valid UTF-8, then evaluates `then`. */
function keySql(plan: TablePlan, then: string): string {
  const bytes = plan.keyNames.map((name) => {
    return `CASE typeof(NEW.${name}) WHEN 'text' THEN CAST(NEW.${name} AS BLOB) END`;
  });
  return `CASE ${functionName(plan, "insert", "key")}(${bytes.join(", ")}) WHEN 1 THEN ${then} END`;
}

/** Reports the change through an aggregate, using its bigint variant if a value may be outside JavaScript's safe integer range. */
function collectSql(plan: TablePlan, kind: CapturedKind, args: readonly Told[]): string {
  const list = args.map(({ sql }) => sql).join(", ");
  const usual = `${functionName(plan, kind, "collect")}(${list})`;
  const doubts = args
    .filter(({ affinity }) => affinity === "integer" || affinity === "numeric")
    .map(
      ({ sql }) => `${sql} NOT BETWEEN ${Number.MIN_SAFE_INTEGER} AND ${Number.MAX_SAFE_INTEGER}`,
    );
  if (doubts.length === 0) return usual;
  const exact = `${functionName(plan, kind, "collect_exact")}(${list})`;
  return `CASE WHEN ${doubts.join(" OR ")} THEN (SELECT ${exact}) ELSE (SELECT ${usual}) END`;
}

/** Triggers that make writes to the table fail on any other connection, which lacks the function that they name. */
export function guardsOf(table: string): string[] {
  return ["INSERT", "UPDATE", "DELETE"].map((event) => {
    const name = quoteName(`patina_guard_${event.toLowerCase()}_${table}`);
    // The function is never called and is optimised away, but its name must be known to prepare the statement.
    return (
      `CREATE TRIGGER ${name} AFTER ${event} ON ${quoteName(table)} BEGIN ` +
      `SELECT EXISTS (SELECT patina_writes_only_through_a_node()) WHERE 0; END`
    );
  });
}
