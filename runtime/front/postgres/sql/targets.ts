/** Translates a select list: names its columns as PostgreSQL does, and resolves references to them in ORDER BY and GROUP BY. */
import type { Node } from "libpg-query";
import { PgError } from "../errors.ts";
import { qualifierOf } from "./expressions.ts";
import { keywordOf } from "./functions.ts";
import type { Scope } from "./scope.ts";
import { as, open, strings } from "./tree.ts";
import type { Named } from "./typed.ts";

interface Target extends Named {
  readonly node?: Node;
}

/** PostgreSQL's limit. */
const maxColumns = 1664;

export function refuseMany(entries: readonly unknown[] = []): void {
  if (entries.length <= maxColumns) return;
  throw new PgError("54011", `target lists can have at most ${maxColumns} entries`);
}

/** The name that PostgreSQL gives a result column, and whether it is more than the name of a type or keyword. */
export function nameOf(
  node: Node | undefined,
): readonly [name: string, strong: boolean] | undefined {
  if (node === undefined) return undefined;
  if ("ColumnRef" in node)
    return [strings(node.ColumnRef.fields?.filter((one) => "String" in one)).at(-1) ?? "", true];
  if ("FuncCall" in node) return [strings(node.FuncCall.funcname).at(-1) ?? "", true];
  if ("SQLValueFunction" in node) return [keywordOf(node.SQLValueFunction), true];
  if ("CoalesceExpr" in node) return ["coalesce", true];
  if ("JsonObjectConstructor" in node) return ["json_object", true];
  if ("JsonArrayConstructor" in node) return ["json_array", true];
  if ("A_ArrayExpr" in node) return ["array", true];
  if ("MinMaxExpr" in node) return [node.MinMaxExpr.op === "IS_LEAST" ? "least" : "greatest", true];
  if ("A_Expr" in node) return node.A_Expr.kind === "AEXPR_NULLIF" ? ["nullif", true] : undefined;
  if ("SubLink" in node) {
    const { subLinkType: kind = "EXPR_SUBLINK", subselect } = node.SubLink;
    if (/^(EXISTS|ARRAY)/.test(kind)) return [kind.replace("_SUBLINK", "").toLowerCase(), true];
    let query = as(subselect, "SelectStmt");
    while (query?.larg !== undefined) query = query.larg;
    const target = as(query?.targetList?.[0], "ResTarget");
    if (kind !== "EXPR_SUBLINK") return undefined;
    return [target?.name ?? (nameOf(target?.val)?.[0] || "?column?"), true];
  }
  const [cast, choice] = [as(node, "TypeCast"), as(node, "CaseExpr")];
  const inner = nameOf(
    (cast ?? as(node, "A_Indirection") ?? as(node, "CollateClause"))?.arg ?? choice?.defresult,
  );
  if (inner?.[1] || (cast === undefined && choice === undefined)) return inner;
  return [strings(cast?.typeName?.names).at(-1) ?? "case", false];
}

/** A select list or RETURNING list, with each * expanded. */
export function targetsOf(scope: Scope, items: readonly Node[] = []): Target[] {
  const targets: Target[] = [];
  for (const item of items) {
    const { name, val: node } = open(item, "ResTarget", "name val");
    const fields = as(node, "ColumnRef")?.fields ?? [];
    if (as(fields.at(-1), "A_Star") === undefined) {
      const value = scope.expr(node);
      const own = as(node, "SubLink") && value.name;
      targets.push({
        name: name ?? own ?? nameOf(node)?.[0] ?? "?column?",
        value,
        node: node as Node,
      });
    } else targets.push(...scope.star(qualifierOf(fields)));
    refuseMany(targets);
  }
  for (const { value } of targets) scope.context.count(value.sql.length);
  return targets;
}

/** The result column that an item of ORDER BY or GROUP BY names, by its number or its name. */
export function targetNamed(
  targets: readonly Target[],
  node: Node,
  clause: string,
): Target | undefined {
  const constant = as(node, "A_Const");
  if (constant !== undefined) {
    if (constant.ival === undefined)
      throw new PgError("42601", `non-integer constant in ${clause}`);
    const { ival: position = 0 } = constant.ival;
    const target = targets[position - 1];
    if (target === undefined)
      throw new PgError("42P10", `${clause} position ${position} is not in select list`);
    return target;
  }
  const name = bareName(node);
  const [first, ...others] = targets.filter((target) => target.name === name);
  if (others.every(({ value }) => value.sql === first?.value.sql)) return first;
  throw new PgError("42702", `${clause} "${name}" is ambiguous`);
}

export function bareName(node: Node): string | undefined {
  const fields = as(node, "ColumnRef")?.fields;
  return fields?.length === 1 ? as(fields[0], "String")?.sval : undefined;
}
