/** Substitutes the session's current time and time zone into the defaults and views that a statement uses. */
import { quoteName } from "../../../../../core/sql/quoting.ts";
import { PgError } from "../../errors.ts";
import { clockIn, replaceMarked } from "../../marked-expressions.ts";
import { assigned, convert } from "../casts.ts";
import type { Context } from "../context.ts";
import { parseExpression } from "../parse.ts";
import type { Relation, RelationColumn } from "../relations.ts";
import { Scope } from "../scope.ts";
import type { Expr } from "../typed.ts";

const translated = (context: Context, text: string): Expr =>
  Object.assign(new Scope(context, null), { clause: "DEFAULT" }).expr(parseExpression(text));

function inSession(context: Context, sql: string): string {
  return replaceMarked(sql, (mark, inner) => {
    if (mark.kind === "guarded") return null;
    if (mark.kind === "clock") {
      const value = translated(context, mark.text);
      // A schema takes CURRENT_TIME for a `time`.
      return (value.type === "timetz" ? convert(context, value, "time") : value).sql;
    }
    const [from, to] =
      mark.kind === "to local time" ? ["timestamptz", "timestamp"] : ["timestamp", "timestamptz"];
    return convert(context, { sql: `(${inner})`, type: from }, to).sql;
  });
}

/** The SQL of a column's default. */
export function defaultFor(context: Context, column: RelationColumn): string {
  const { sessionDefault } = column;
  if (sessionDefault === null) return column.default;
  const clock = clockIn(sessionDefault);
  return clock === undefined
    ? inSession(context, sessionDefault)
    : assigned(context, translated(context, clock), column).sql;
}

/** The SQL that stands for a table or view in FROM. Common table expressions take the place of the views in the file. */
export function sourceOf(context: Context, { name, sessionViews }: Relation): string {
  if (sessionViews.length === 0) return quoteName(name);
  const views = sessionViews.map((view) => {
    const head = `${quoteName(view.name)} (${view.columns.map(quoteName).join(", ")})`;
    return `${head} AS NOT MATERIALIZED (${inSession(context, view.query)})`;
  });
  return `(WITH ${views.join(", ")} SELECT * FROM ${quoteName(name)})`;
}

/** Call before a view is read or a table is written. @throws PgError */
export function refuseUtcClock(context: Context, { utcClock }: Relation): void {
  if (utcClock === null || context.zoneFor("timestamptz").length === 0) return;
  const what = `${utcClock} takes the current time in UTC, and this session is in ${context.style.zone}`;
  throw new PgError("0A000", what, {
    hint: "SET TIME ZONE 'UTC', or declare the columns as TIMESTAMPTZ. If UTC is meant, write datetime('now') or date('now') in the schema.",
  });
}
