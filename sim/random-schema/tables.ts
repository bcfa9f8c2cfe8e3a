/** Generates random replicated tables, using every feature they may have (`docs/develop/tables.md`), and local tables. */
import type { Affinity } from "../../core/crdt/schema.ts";
import type { Draw } from "./draw.ts";
import { anyCondition, anyExpression } from "./expressions.ts";
import type { ColumnShape, TableShape } from "./shape.ts";
import { anyDefault, defaultValue } from "./values.ts";

/** A table's name, options and key, chosen before its other columns so that foreign keys can already refer to it. */
export interface TablePlan {
  readonly name: string;
  readonly isLocal: boolean;
  readonly isStrict: boolean;
  readonly withoutRowid: boolean;
  readonly key: readonly { readonly name: string; readonly type: string }[];
}

const types: Readonly<Record<Affinity, readonly string[]>> = {
  integer: ["INTEGER", "INT", "BIGINT", "INT"],
  text: ["TEXT", "VARCHAR(10)", "TEXT"],
  real: ["REAL", "DOUBLE PRECISION"],
  numeric: ["NUMERIC", "BOOLEAN", "DATETIME", "DECIMAL(10, 2)"],
  blob: ["BLOB", ""],
};
const strictTypes: Readonly<Record<Affinity, readonly string[]>> = {
  integer: ["INT", "INTEGER"],
  text: ["TEXT"],
  real: ["REAL"],
  numeric: ["ANY"],
  blob: ["BLOB"],
};
const affinities: readonly Affinity[] = [
  "integer",
  "integer",
  "integer",
  "text",
  "text",
  "text",
  "real",
  "numeric",
  "blob",
];
const names = ["a", "b", "c", "d", "e", "f", '"select"', '"the ""x"""', "É", "g", "h"];

export function planTable(draw: Draw, name: string, mayBeLocal: boolean): TablePlan {
  const isLocal = draw.chance(10) && mayBeLocal;
  const isStrict = draw.chance(20);
  // The most common kind of key.
  if (draw.chance(35)) {
    const key = [{ name: "id", type: "INTEGER" }];
    return { name, isLocal, isStrict, withoutRowid: false, key };
  }
  const parts = draw.chance(25) ? 2 : 1;
  const key: { name: string; type: string }[] = [];
  for (let i = 0; i < parts; i++) {
    const affinity = draw.one(affinities);
    const type = draw.one((isStrict ? strictTypes : types)[affinity].filter(isKeyType));
    key.push({ name: i === 0 ? "id" : "id2", type: type ?? "TEXT" });
  }
  return { name, isLocal, isStrict, withoutRowid: draw.chance(25), key };
}

function isKeyType(type: string): boolean {
  return type !== "" && type !== "ANY";
}

function affinityOfType(type: string): Affinity {
  for (const affinity of ["integer", "text", "real", "blob"] as const) {
    if (types[affinity].includes(type)) return affinity;
  }
  return "numeric";
}

/** @param all the tables that its foreign keys may refer to, including itself. */
export function makeTable(draw: Draw, plan: TablePlan, all: readonly TablePlan[]): TableShape {
  const { isStrict, withoutRowid, key } = plan;
  const single = key.length === 1 && draw.chance(70);
  const columns: ColumnShape[] = key.map(({ name, type }) => {
    const isRowid = single && type === "INTEGER" && !withoutRowid;
    const affinity = affinityOfType(type);
    const hasDefault = draw.chance(25);
    const made = hasDefault ? ` DEFAULT ${anyDefault(draw, affinity)}` : "";
    // A key column with a default need not declare NOT NULL.
    const notNull = hasDefault && draw.chance(50) ? "" : " NOT NULL";
    const sql = `${name} ${type}${single ? " PRIMARY KEY" : ""}${notNull}${made}`;
    return {
      ...optionalColumn(plan, name, affinity),
      sql,
      isKey: true,
      isNotNull: true,
      isRequired: !isRowid && !hasDefault,
      isRowid,
    };
  });
  const constraints: string[] = [];
  if (!single) constraints.push(`PRIMARY KEY (${key.map(({ name }) => name).join(", ")})`);
  const count = draw.between(1, 5);
  for (let i = 0; i < count; i++) columns.push(makeColumn(draw, plan, columns, all, false));
  const stored = columns.filter(({ isGenerated }) => !isGenerated).map(({ name }) => name);
  if (draw.chance(20)) constraints.push(`CHECK (${anyCondition(draw, stored)})`);
  if (draw.chance(20)) {
    const unique = draw.some(
      columns.map((column) => column.name),
      50,
    );
    if (unique.length > 0) constraints.push(`UNIQUE (${unique.join(", ")})`);
  }
  const wide = all.find((other) => other.key.length === 2 && !other.isLocal);
  if (wide !== undefined && stored.length >= 3 && draw.chance(30)) {
    const [one, two] = [draw.one(stored), draw.one(stored)];
    const parents = wide.key.map(({ name }) => name).join(", ");
    if (one !== two) {
      constraints.push(
        `FOREIGN KEY (${one}, ${two}) REFERENCES ${wide.name} (${parents})${actions(draw)}`,
      );
    }
  }
  const options = [...(isStrict ? ["STRICT"] : []), ...(withoutRowid ? ["WITHOUT ROWID"] : [])];
  return {
    name: plan.name,
    isLocal: plan.isLocal,
    columns,
    constraints,
    options: options.length === 0 ? "" : ` ${options.join(", ")}`,
  };
}

/**
 * @param isAdded whether it is added to a table with rows, and so must suit ALTER TABLE
 *   (sqlite.org/lang_altertable.html).
 */
export function makeColumn(
  draw: Draw,
  plan: TablePlan,
  before: readonly ColumnShape[],
  all: readonly TablePlan[],
  isAdded: boolean,
): ColumnShape {
  const taken = new Set(before.map(({ name }) => name));
  const name = names.find((word) => !taken.has(word)) ?? `c${before.length}`;
  const stored = before.filter(({ isGenerated }) => !isGenerated).map((column) => column.name);
  if (draw.chance(25)) return generatedColumn(draw, plan, name, stored, isAdded);
  const parents = all.filter((other) => other.key.length === 1 && (plan.isLocal || !other.isLocal));
  if (parents.length > 0 && draw.chance(30)) return reference(draw, plan, name, draw.one(parents));
  return plainColumn(draw, plan, name, isAdded);
}

function plainColumn(draw: Draw, plan: TablePlan, name: string, isAdded: boolean): ColumnShape {
  const affinity = draw.one(affinities);
  const type = draw.one((plan.isStrict ? strictTypes : types)[affinity]);
  const base = optionalColumn(plan, name, affinity);
  const policy = draw.chance(25) ? draw.one(["counter", "max", "min"]) : "";
  if (policy !== "" && !plan.isLocal) {
    const word = plan.isStrict ? ` /* patina: ${policy} */` : ` ${policy.toUpperCase()}`;
    if (policy === "counter") {
      const sql = `${name} INTEGER${word} NOT NULL DEFAULT ${draw.one(["0", "0", "5"])}`;
      return { ...base, affinity: "integer", sql, isNotNull: true, isCounter: true };
    }
    if (type !== "" && !type.endsWith(")")) {
      return { ...base, sql: `${name} ${type}${word}` };
    }
  }
  const words = [name, type];
  const notNull = draw.chance(30);
  const hasDefault = (notNull && isAdded) || draw.chance(35);
  if (notNull) words.push("NOT NULL");
  // Existing rows must get the same value on all nodes.
  const makeDefault = notNull && isAdded ? defaultValue : anyDefault;
  if (hasDefault) words.push(`DEFAULT ${makeDefault(draw, affinity)}`);
  if (draw.chance(12) && !isAdded) words.push("UNIQUE");
  if (draw.chance(12) && !isAdded) words.push(`CHECK (${anyCondition(draw, [name])})`);
  if (affinity === "text" && draw.chance(25)) {
    words.push(`COLLATE ${draw.one(["NOCASE", "RTRIM", "BINARY"])}`);
  }
  const isRequired = notNull && !hasDefault;
  return { ...base, sql: sentence(words), isNotNull: notNull, isRequired };
}

/** Sometimes adds or removes `DEFAULT CURRENT_TIMESTAMP` on a nullable text column, which affects no existing row. */
export function changeDefault(draw: Draw, table: TableShape): TableShape {
  const changing = " DEFAULT CURRENT_TIMESTAMP";
  const at = table.columns.findIndex((column) => {
    if (column.isKey || column.isGenerated || column.isNotNull) return false;
    return (
      column.affinity === "text" && (!/DEFAULT/.test(column.sql) || column.sql.endsWith(changing))
    );
  });
  const column = table.columns[at];
  if (column === undefined || !draw.chance(50)) return table;
  const { sql } = column;
  const next = sql.endsWith(changing) ? sql.slice(0, -changing.length) : sql + changing;
  return { ...table, columns: table.columns.with(at, { ...column, sql: next }) };
}

function generatedColumn(
  draw: Draw,
  plan: TablePlan,
  name: string,
  stored: readonly string[],
  isAdded: boolean,
): ColumnShape {
  const type = plan.isStrict ? "ANY" : draw.one(["TEXT", "INTEGER", "REAL", ""]);
  const kind = isAdded ? "VIRTUAL" : draw.one(["STORED", "VIRTUAL", ""]);
  // A local table cannot keep invalid rows outside the table, as a replicated one can, so an added column must accept any type.
  const mayRefuse = plan.isStrict && !(isAdded && plan.isLocal);
  const exact = mayRefuse && draw.chance(30) ? draw.one(["INT", "TEXT"]) : type;
  const notNull = !isAdded && draw.chance(40) ? "NOT NULL" : "";
  const sql = sentence([
    name,
    exact,
    notNull,
    draw.one(["GENERATED ALWAYS AS", "AS"]),
    `(${anyExpression(draw, stored)})`,
    kind,
  ]);
  return { ...optionalColumn(plan, name, "blob"), sql, isGenerated: true };
}

/** A foreign key to a table with a one-column key. A table may refer to itself, and two tables to each other. */
function reference(draw: Draw, plan: TablePlan, name: string, parent: TablePlan): ColumnShape {
  const [key] = parent.key;
  const parentType = key?.type ?? "TEXT";
  const affinity = affinityOfType(parentType);
  const type = plan.isStrict ? draw.one(strictTypes[affinity]) : parentType;
  const to = draw.chance(50) ? ` (${key?.name ?? "id"})` : "";
  const sql = `${name} ${type} REFERENCES ${parent.name}${to}${actions(draw)}`;
  const target = { table: parent.name, key: key?.name ?? "id" };
  return { ...optionalColumn(plan, name, affinity), sql, parent: target };
}

/** The shape of an optional, nullable column. */
function optionalColumn({ isStrict }: TablePlan, name: string, affinity: Affinity) {
  const never = { isKey: false, isGenerated: false, isNotNull: false, isRequired: false };
  return { name, affinity, isStrict, ...never };
}

function actions(draw: Draw): string {
  const what = ["CASCADE", "CASCADE", "SET NULL", "SET DEFAULT", "RESTRICT", "NO ACTION"];
  const onDelete = draw.chance(70) ? ` ON DELETE ${draw.one(what)}` : "";
  const onUpdate = draw.chance(60) ? ` ON UPDATE ${draw.one(what)}` : "";
  const deferred = draw.chance(20) ? " DEFERRABLE INITIALLY DEFERRED" : "";
  return onDelete + onUpdate + deferred;
}

export function sentence(words: readonly string[]): string {
  return words.filter((word) => word !== "").join(" ");
}
