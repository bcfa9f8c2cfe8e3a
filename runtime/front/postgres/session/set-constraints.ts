/** SET CONSTRAINTS. SQLite checks a deferred foreign key only at the commit, so IMMEDIATE searches for violations. */
import { escape as encode, unescape as decode } from "node:querystring";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { holds } from "../../../engine/rights/authenticator.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { type Constraint, type ForeignKey, isDeferred, partsOf } from "../constraints.ts";
import { notSupported, PgError } from "../errors.ts";
import type { SessionState } from "./state.ts";

/**
 * The modes are kept in this setting, so that they end and roll back as SET LOCAL does. Its value is the mode of all foreign keys,
 * followed by the names of the keys that have the other mode.
 */
const setting = "patina.constraints";
const [deferred, immediate] = ["deferred", "immediate"];

function modesOf({ settings }: SessionState): { all: string; others: Set<string> } {
  const [all = deferred, ...others] = settings.changes.local.get(setting)?.split(",") ?? [];
  return { all, others: new Set(others.map((name) => decode(name))) };
}

const partsFor = (session: SessionState) => partsOf(session.schema.statements);

/** The constraints that the session's writes can violate. */
function constraintsFor(session: SessionState): Constraint[] {
  const { admin, write } = session.shared.service.permissions.principalOf(session.caller);
  return partsFor(session).constraints.filter(
    (one) => admin || holds(write, one.table) || (one.kind === "fkey" && holds(write, one.parent)),
  );
}

const isDeferrable = (one: Constraint): one is ForeignKey =>
  one.kind === "fkey" && /(?<!NOT )DEFERRABLE/i.test(one.actions);

/** @param names null for ALL @throws PgError, ServiceError */
export async function setConstraints(
  session: SessionState,
  names: readonly string[] | null,
  defers: boolean,
): Promise<void> {
  const { transaction, pipeline } = session;
  if (!transaction.isBlock)
    session.warn("25P01", "SET CONSTRAINTS can only be used in transaction blocks");
  const wanted = new Set(names);
  const named = constraintsFor(session).filter(({ name }) => names === null || wanted.has(name));
  for (const name of wanted) {
    const found = named.find((one) => one.name === name);
    if (found === undefined) throw new PgError("42704", `constraint "${name}" does not exist`);
    if (defers && !isDeferrable(found))
      throw new PgError("42809", `constraint "${name}" is not deferrable`);
  }
  const keys = named.filter(isDeferrable);
  if (defers && !keys.every(isDeferred))
    throw notSupported(
      "deferring a foreign key that is INITIALLY IMMEDIATE is not supported",
      "Declare it INITIALLY DEFERRED.",
    );
  const mode = defers ? deferred : immediate;
  const { all, others } = names === null ? { all: mode, others: wanted } : modesOf(session);
  const exceptions = mode === all ? others.difference(wanted) : others.union(wanted);
  session.set(setting, [all, ...exceptions].map(encode).join(), true);
  if (defers || !transaction.isLogging) return;
  const checks = keys.filter(isDeferred).map((key) => checkOf(key, partsFor(session).constraints));
  pipeline.add({ statements: () => checks, reply() {} });
  await pipeline.settle(false);
}

/** The statements that must follow a write of the table, to check the keys that have been set IMMEDIATE. */
export function checksAfterWrite(session: SessionState, table: string | null): Statement[] {
  if (table === null || !session.settings.changes.local.has(setting)) return [];
  const { all, others } = modesOf(session);
  const { constraints, foreignKeys, triggers } = partsFor(session);
  const written = new Set([foldCase(table)]);
  for (const parent of written)
    for (const key of foreignKeys)
      if (foldCase(key.parent) === parent && /CASCADE|SET /i.test(key.actions))
        written.add(foldCase(key.table));
  const mayBeWritten = (name: string): boolean =>
    written.has(foldCase(name)) || !written.isDisjointFrom(triggers);
  return constraintsFor(session)
    .filter(isDeferrable)
    .filter((key) => isDeferred(key) && (all === immediate) !== others.has(key.name))
    .filter((key) => mayBeWritten(key.table) || mayBeWritten(key.parent))
    .map((key) => checkOf(key, constraints));
}

function checkOf(
  { table, name, columns, parent, to }: ForeignKey,
  all: readonly Constraint[],
): Statement {
  const primary = all.find(
    (one) => one.kind === "pkey" && foldCase(one.table) === foldCase(parent),
  );
  const own = columns.map((column) => `c.${quoteName(column ?? "")}`);
  const isSet = own.map((column) => `${column} IS NOT NULL`);
  const isSame = own.map(
    (column, i) => `p.${quoteName(to[i] ?? primary?.columns[i] ?? "")} = ${column}`,
  );
  const message = `insert or update on table "${table}" violates foreign key constraint "${name}"`;
  // The column keeps SQLite from evaluating the call before it has found a row.
  const sql = `SELECT pg_fail('23503', ${quoteText(message)}, ${own[0]}) FROM ${quoteName(table)} AS c
    WHERE ${isSet.join(" AND ")} AND NOT EXISTS (SELECT 1 FROM ${quoteName(parent)} AS p WHERE ${isSame.join(" AND ")})`;
  return { sql, parameters: [] };
}
