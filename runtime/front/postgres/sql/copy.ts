/** Reads the options of COPY, and translates its table or query. */
import type { CopyStmt, Node, SelectStmt } from "libpg-query";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { PgError } from "../errors.ts";
import { fitting, styled } from "../types/types.ts";
import { encodingName } from "../wire/encodings.ts";
import type { Context } from "./context.ts";
import { relationOf } from "./from.ts";
import { timeAt } from "./functions.ts";
import type { RelationColumn } from "./relations.ts";
import type { CopyIn, CopyOptions } from "./statement.ts";
import { as, constantText, only, open, strings, unsupported } from "./tree.ts";
import { pgType } from "./typed.ts";
import { defaultFor, refuseUtcClock } from "./session-time/fill-in.ts";
import {
  caseMarkFor,
  distinctColumns,
  impliedColumns,
  refuseGenerated,
  writable,
  nullsMarkFor,
} from "./writes.ts";
import { aroundInserted, leftToFill } from "./spellings/unique-keys.ts";

export function copyOptions(statement: CopyStmt): CopyOptions {
  if (statement.filename !== undefined) {
    throw unsupported(
      "COPY with a file or program on the server",
      "Use STDIN or STDOUT, or psql's \\copy.",
    );
  }
  const given = new Map<string, string>();
  for (const node of only(statement, "relation query attlist is_from options").options ?? []) {
    const { defname = "", arg } = open(node, "DefElem", "defname arg defaction");
    if (!/^(format|header|delimiter|null|quote|escape|encoding|freeze)$/.test(defname)) {
      throw unsupported(`the COPY option ${defname.toUpperCase()}`);
    }
    if (given.has(defname)) throw new PgError("42601", "conflicting or redundant options");
    given.set(defname, constantText(arg) ?? "true");
  }
  const [format = "text", header = "false", encoding] = ["format", "header", "encoding"].map(
    (name) => given.get(name)?.toLowerCase(),
  );
  if (format !== "text" && format !== "csv" && format !== "binary") {
    throw new PgError("22023", `COPY format "${format}" not recognized`);
  }
  if (!/^(true|on|1|false|off|0)$/.test(header)) throw unsupported(`HEADER ${header}`);
  const misfits = {
    csv: [],
    text: ["quote", "escape"],
    binary: ["quote", "escape", "delimiter", "null"],
  };
  const misfit = misfits[format].find((name) => given.has(name));
  if (misfit !== undefined)
    throw unsupported(`COPY ${misfit.toUpperCase()} in format ${format}`, "Use FORMAT csv.");
  const quote = given.get("quote") ?? '"';
  return {
    format,
    header: /^(true|on|1)$/.test(header),
    delimiter: given.get("delimiter") ?? (format === "csv" ? "," : "\t"),
    null: given.get("null") ?? (format === "csv" ? "" : "\\N"),
    quote,
    escape: given.get("escape") ?? quote,
    encoding: encoding && encodingName(encoding),
  };
}

export function copyIn(context: Context, statement: CopyStmt): CopyIn {
  const options = copyOptions(statement);
  const relation = writable(relationOf(context, statement.relation ?? {}, "write"));
  const columns = statement.attlist
    ? distinctColumns(relation, strings(statement.attlist))
    : impliedColumns(relation).filter(({ generated }) => !generated);
  columns.forEach(refuseGenerated);
  refuseUtcClock(context, relation);
  const defaults = leftToFill(relation, columns);
  const [before, after] = aroundInserted(context, relation, [...columns, ...defaults]);
  return {
    kind: "copyIn",
    defaults: defaults.map((one) => ({ name: one.name, parts: aroundTime(context, one) })),
    table: relation.name,
    around: [nullsMarkFor(columns) + before, after + caseMarkFor(relation)],
    columns: columns.map(({ name, type, modifier }) => ({
      name,
      type: styled(
        modifier === null ? pgType(type) : fitting(pgType(type), modifier),
        context.style,
      ),
    })),
    options,
  };
}

/** A default's SQL, split where the current time goes. COPY's only parameters are its rows. */
function aroundTime(context: Context, column: RelationColumn): string[] {
  // Calls then stay in the text, so the time is all that is left to bind.
  context.conditional++;
  const sql = defaultFor(context, column);
  context.conditional--;
  return sql.split("\0").filter((_, i) => i % 2 === 0);
}

/** SQLite's INSERT of this many rows, with a `?` for each value, row by row. */
export function insertOf(
  { table, columns, defaults, around }: CopyIn,
  rows: number,
  transactionMs: number,
): string {
  const now = quoteText(timeAt(transactionMs) as string);
  const names = [...columns, ...defaults].map(({ name }) => quoteName(name)).join(", ");
  const row = `(${[...columns.map(() => "?"), ...defaults.map(({ parts }) => parts.join(now))].join(", ")})`;
  const values = `VALUES ${row}${`, ${row}`.repeat(rows - 1)}`;
  return `INSERT INTO ${quoteName(table)} (${names}) ${around.join(values)}`;
}

/** The query whose rows COPY TO sends. */
export function copiedQuery(context: Context, { query, relation = {}, attlist }: CopyStmt): Node {
  if (as(query, "SelectStmt") !== undefined) return query as Node;
  if (query !== undefined) throw unsupported("COPY of a statement that writes");
  const stored = relationOf(context, relation, "read").columns.filter(
    ({ generated }) => !generated,
  );
  const names = attlist ?? stored.map(({ name }) => ({ String: { sval: name } }));
  const targetList = names.map((name) => ({
    ResTarget: { val: { ColumnRef: { fields: [name] } } },
  }));
  const select: SelectStmt = { op: "SETOP_NONE", targetList, fromClause: [{ RangeVar: relation }] };
  return { SelectStmt: select };
}
