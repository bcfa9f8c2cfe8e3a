/** Evaluates random expressions in a query and in DDL (such as a `CHECK`), so that they can be compared. All is rolled back. */
import type { Draw } from "../../../../../sim/random-schema/draw.ts";
import {
  columns,
  families,
  type Family,
  operand,
  randomExpression,
  randomRow,
} from "./random-expression.ts";

/** Runs statements. @returns the first column of the last, as text @throws an error with a SQLSTATE as its `code` */
export type RunSql = (sql: string) => Promise<(string | null)[]>;

export interface Comparison {
  readonly place: string;
  /** The statements that show it, for a reader. */
  readonly sql: string;
  /** Values, or the class of an error. */
  readonly inQuery: string;
  readonly inSchema: string;
}

interface Trial {
  readonly query: string;
  /** Statements whose last result must be the query's. */
  readonly schema: string;
  /** The SQLSTATE of the constraint violation that corresponds to a query result of false. */
  readonly violation?: string;
}

/** The first two are always on different days. */
const zones = ["Pacific/Kiritimati", "Pacific/Pago_Pago", "Asia/Kolkata", "UTC"];
const types: Record<Family, readonly string[]> = {
  int: ["int4", "int8"],
  numeric: ["numeric(12, 2)", "numeric(12, 0)"],
  float: ["float8"],
  text: ["text"],
  bool: ["bool"],
  time: ["date", "timestamp", "timestamptz"],
};
const rowCount = 4;

const definitions = columns.map(({ name, type }) => `${name} ${type}`).join(", ");
const names = columns.map(({ name }) => name).join(", ");
const ofRow = { columns: true, clock: false };

/** For each place where DDL allows an expression, draws a trial whose objects get the given name. `samples` has the input rows. */
const places: Readonly<Record<string, (draw: Draw, name: string) => Trial>> = {
  "generated column"(draw, name) {
    const family = draw.one(families);
    return generated(name, randomExpression(draw, family, ofRow), draw.one(types[family]));
  },
  default(draw, name) {
    const [family, reach] = [
      draw.one([...families, "time", "time"] as const),
      { columns: false, clock: true },
    ];
    const isPlain = family === "time" && draw.chance(50);
    const sql = isPlain ? operand(draw, family, reach) : randomExpression(draw, family, reach);
    const type = draw.one(types[family]);
    const create = `CREATE TABLE ${name} (id int PRIMARY KEY, result ${type} DEFAULT (${sql}))`;
    const insert = `INSERT INTO ${name} ${draw.one(["(id) VALUES (1)", "VALUES (1, DEFAULT)"])}`;
    return {
      query: `SELECT (${sql})::${type}`,
      schema: `${create}; ${insert}; SELECT result FROM ${name}`,
    };
  },
  view(draw, name) {
    const reach = { columns: true, clock: true };
    const sql = randomExpression(draw, draw.one(families), reach);
    const condition = draw.chance(50) ? "true" : randomExpression(draw, "bool", reach);
    const select = `SELECT id, ${sql} AS result FROM samples WHERE ${condition}`;
    return {
      query: `SELECT result FROM (${select}) AS rows ORDER BY id`,
      schema: `CREATE VIEW ${name} AS ${select}; SELECT result FROM ${name} ORDER BY id`,
    };
  },
  check(draw, name) {
    const [sql, where] = [
      randomExpression(draw, "bool", ofRow),
      `id = ${draw.between(1, rowCount)}`,
    ];
    return {
      query: `SELECT ${sql} IS NOT FALSE FROM samples WHERE ${where}`,
      schema: `${table(name, `CHECK (${sql})`)}; ${copy(name)} WHERE ${where}; SELECT true`,
      violation: "23514",
    };
  },
  "unique index"(draw, name) {
    const folded = `${draw.one(["lower", "upper"])}(${draw.one(["word", "label"])})`;
    const sql = draw.one([folded, "mail", randomExpression(draw, draw.one(families), ofRow)]);
    const condition = draw.chance(70) ? "" : ` WHERE ${randomExpression(draw, "bool", ofRow)}`;
    const index = `CREATE UNIQUE INDEX ${name}_key ON ${name} ((${sql}))${condition}`;
    const steps = draw.chance(70) ? [index, copy(name)] : [copy(name), index];
    return {
      query: `SELECT count(${sql}) = count(DISTINCT ${sql}) FROM samples${condition}`,
      schema: [table(name), ...steps, "SELECT true"].join("; "),
      violation: "23505",
    };
  },
};

function generated(name: string, sql: string, type: string): Trial {
  const column = `result ${type} GENERATED ALWAYS AS (${sql}) STORED`;
  return {
    query: `SELECT (${sql})::${type} FROM samples ORDER BY id`,
    schema: `${table(name, column)}; ${copy(name)}; SELECT result FROM ${name} ORDER BY id`,
  };
}

/** Random expressions seldom overflow on the way to a result that fits. */
const overflow = [
  "generated column",
  (_: Draw, name: string) => generated(name, "(whole * whole)", "int8"),
] as const;

function table(name: string, more?: string): string {
  return `CREATE TABLE ${name} (id int PRIMARY KEY, ${definitions}${more ? `, ${more}` : ""})`;
}

function copy(name: string): string {
  return `INSERT INTO ${name} (id, ${names}) SELECT id, ${names} FROM samples`;
}

/** Yields both results of each trial, except those that Patina refuses. @throws if the transaction cannot go on */
export async function* compareExpressions(
  run: RunSql,
  draw: Draw,
  count: number,
): AsyncGenerator<Comparison> {
  const rows = Array.from(
    { length: rowCount },
    (_, i) => `(${[i + 1, ...randomRow(draw)].join(", ")})`,
  );
  const setup = `SET LOCAL TIME ZONE '${draw.one(zones)}'; ${table("samples")}; INSERT INTO samples VALUES ${rows.join(", ")}`;
  try {
    // Nothing commits, so no other member is needed.
    await run(`BEGIN; SET LOCAL patina.allow_absent = on; ${setup}`);
    for (let i = 0; i <= count; i++) {
      const [place, drawTrial] = i === 0 ? overflow : draw.one(Object.entries(places));
      const { query, schema, violation } = drawTrial(draw, `trial_${i}`);
      const inQuery = await outcomeOf(run, query);
      const inSchema = inQuery === null ? null : await outcomeOf(run, schema, violation);
      if (inQuery === null || inSchema === null) continue;
      if ([inQuery, inSchema].includes(failure) && skipsOperands.test(query)) continue;
      yield { place, sql: `${setup}; ${query}; ${schema}`, inQuery, inSchema };
    }
  } finally {
    await run("ROLLBACK");
  }
}

const failure = "a data exception";
/** SQL leaves open which operands these evaluate, so the query or the schema may fail alone. */
const skipsOperands =
  /CASE|coalesce|null|\b(?:AND|OR|IN|IS(?! NOT FALSE FROM)|WHERE(?! id| true))\b/;

/** Runs the statements and returns their result as JSON, `failure` after a data error, or null if they are refused. */
async function outcomeOf(run: RunSql, sql: string, violation?: string): Promise<string | null> {
  try {
    const values = await run(`SAVEPOINT trial; ${sql}`);
    // A number may be written with more or fewer zeros.
    return JSON.stringify(
      values.map((text) => (/^-?\d+\.\d+$|^-0$/.test(text ?? "") ? String(Number(text)) : text)),
    );
  } catch (error) {
    const { code = "" } = error as { code?: string };
    if (!/^(?:0A|22|23|42)/.test(code)) throw error;
    await run("ROLLBACK TO trial");
    if (code === violation) return JSON.stringify(["f"]);
    return code.startsWith("2") ? failure : null;
  }
}
