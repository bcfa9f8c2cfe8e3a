/** Translates nextval() and the other sequence functions. The output names each sequence by a constant, never by a parameter. */
import type { FuncCall, Node } from "libpg-query";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { ownerOf, usualSequenceName } from "../../../../core/schema/sequences.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { holds } from "../../../engine/rights/authenticator.ts";
import { PgError } from "../errors.ts";
import { applyBest, convert, overload } from "./casts.ts";
import type { Context } from "./context.ts";
import { noFunction } from "./functions.ts";
import { columnNamed } from "./relations.ts";
import type { Scope } from "./scope.ts";
import { as, builtInName, unsupported } from "./tree.ts";
import type { Execution, Expr } from "./typed.ts";

export const sequenceFunctions = /^(?:(?:next|curr|last|set|raise)val|pg_get_serial_sequence)$/;

type Text = (execution: Execution) => string | null;

export function sequenceCall(scope: Scope, name: string, call: FuncCall): Expr {
  const { context } = scope;
  const args = (call.args ?? []).map((arg) => scope.expr(withoutRegclass(arg)));
  const [first, second] = args;
  let result: Expr | null = null;
  if (name === "lastval") result = first ? null : current(context, name, lastSequence);
  else if (first === undefined) result = null;
  else if (name === "currval")
    result = second ? null : current(context, name, named(context, first));
  else if (name !== "pg_get_serial_sequence") result = change(context, name, first, args.slice(1));
  else if (second && args.length === 2) result = serialSequence(context, first, second);
  if (result === null) throw noFunction(name, args);
  return result;
}

function withoutRegclass(node: Node): Node | undefined {
  const cast = as(node, "TypeCast");
  return builtInName(cast?.typeName?.names) === "regclass" ? cast?.arg : node;
}

function textOf(context: Context, value: Expr): Text {
  const { known } = convert(context, value, "text");
  if (known !== undefined) return known as Text;
  throw unsupported("a column or subquery as the name of a sequence or its table");
}

/** The name in text such as `public."Posts"`. */
function relationIn(text: string): string {
  const [, quoted, plain] = /^(?:(?:public|"public")\.)?(?:"(.*)"|(.*))$/is.exec(text.trim()) ?? [];
  return quoted?.replaceAll('""', '"') ?? foldCase(plain ?? "");
}

/** The sequence's folded name. A token that cannot read every table does not learn whether it exists. */
function named(context: Context, value: Expr): Text {
  const text = textOf(context, value);
  const [{ sequences }, { readable }] = [context.rules, context.style];
  return (execution) => {
    const given = text(execution);
    if (given === null) return null;
    const name = relationIn(given);
    if (sequences.has(foldCase(name)) || (readable && name)) return foldCase(name);
    throw new PgError("42P01", `relation "${name}" does not exist`, {
      hint: "SERIAL and identity columns have sequences; an INTEGER PRIMARY KEY has none.",
    });
  };
}

function change(context: Context, name: string, sequence: Expr, rest: Expr[]): Expr | null {
  context.changesSequence = `${name}()`;
  const call = `${name}(${context.sequenceName(named(context, sequence))}`;
  const overloads =
    name === "nextval"
      ? [overload(": int8", `(${call}))`)]
      : [
          overload("int8: int8", `(${call}, $1))`),
          overload("int8 bool: int8", `(${call}, $1, $2))`),
        ];
  return applyBest(context, overloads, rest);
}

const lastSequence: Text = ({ session }) =>
  (session.currentValues?.get("") ?? null) as string | null;

/** Translates currval() or lastval(). It stays a call, since the statement itself may take a later value than the session has. */
function current(context: Context, name: string, sequence: Text): Expr {
  context.readsSequence = true;
  const known = context.bound("int8", (execution) => {
    return execution.session.currentValues?.get(sequence(execution) ?? "") ?? null;
  });
  return { sql: `${name}(${context.bound("text", sequence).sql}, ${known.sql})`, type: "int8" };
}

function serialSequence(context: Context, tableName: Expr, columnName: Expr): Expr {
  const texts = [tableName, columnName].map((value) => textOf(context, value));
  const [{ describe }, { readable }] = [context.rules, context.style];
  return context.bound("text", (execution) => {
    const [given = null, name = null] = texts.map((text) => text(execution));
    if (given === null || name === null) return null;
    const table = relationIn(given);
    if (readable && !holds(readable, table))
      throw new PgError("42501", `permission denied for table ${table}`);
    const relation = describe(table);
    const column = columnNamed(relation, name);
    const { sequence, isRowid } = column;
    // The system catalogs show an INTEGER PRIMARY KEY as an identity column.
    const found = isRowid
      ? usualSequenceName(relation.name, column.name)
      : sequence && ownerOf(sequence) && sequence.name;
    return found ? `public.${/^[a-z_][a-z0-9_]*$/.test(found) ? found : quoteName(found)}` : null;
  });
}
