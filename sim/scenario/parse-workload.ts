/** Parses the `workload` of a scenario file: random writes, explicit transactions, SQL. */
import type { TableSchema } from "../../core/crdt/schema.ts";
import { untagValue } from "../../core/trace/tagged-value.ts";
import {
  byKind,
  defaulted,
  type Format,
  integer,
  key,
  list,
  nullable,
  number,
  object,
  optional,
  orNull,
  refine,
  text,
} from "./format.ts";
import {
  at,
  readArray,
  readInteger,
  readNumber,
  readObject,
  readOneOf,
  readString,
  required,
  ScenarioError,
  show,
} from "./json-reader.ts";
import { nearest } from "../../core/base/nearest.ts";
import { maxDurationMs, type OpJson, type WindowSpec } from "./scenario.ts";

export interface TimeContext {
  readonly durationMs: number;
  readonly lateUntilMs?: number | undefined;
}

export interface NodesContext {
  /** The number of nodes, including those that join later. */
  readonly nodeCount: number;
}

export interface TablesContext {
  readonly tables: readonly TableSchema[];
}

/** The most rows in a fill. This many already take a transaction of hundreds of megabytes. */
const maxFillRows = 1_000_000;

/** Milliseconds from the start, up to the run's duration. */
export const time: Format<number, TimeContext> = {
  schema: number(0, maxDurationMs).schema,
  read(json, path, { durationMs, lateUntilMs = 0 }) {
    const ms = readNumber(json, path, 0, Infinity);
    if (ms <= Math.max(durationMs, lateUntilMs)) return ms;
    throw new ScenarioError(path, `${ms} is after the end; durationMs is ${durationMs}`);
  },
};

export const node: Format<number, NodesContext> = {
  schema: { type: "integer", minimum: 0 },
  read: (json, path, { nodeCount }) => readNodeNumber(json, path, nodeCount),
};

export function readNodeNumber(json: unknown, path: string, nodeCount: number): number {
  const n = readInteger(json, path, 0, Infinity);
  if (n < nodeCount) return n;
  throw new ScenarioError(path, `no such node: ${n}; nodes are numbered 0 to ${nodeCount - 1}`);
}

export const timeAndNode = {
  atMs: key("when it happens, in virtual milliseconds from the start", time),
  node: key("the node's number, from 0", node),
};

export const span = {
  fromMs: defaulted("when it begins", time, 0),
  toMs: defaulted("when it ends; default: durationMs", time, (run: TimeContext) => run.durationMs),
};

export function checkSpan<T extends WindowSpec>(value: T, path: string): T {
  const { fromMs, toMs } = value;
  if (fromMs <= toMs) return value;
  throw new ScenarioError(at(path, "fromMs"), `${fromMs} is after toMs ${toMs}; swap them`);
}

const weight = number(0, 1e6);

const mix = refine(
  object({
    insert: defaulted("inserts a row", weight, 0),
    update: defaulted("updates a row", weight, 0),
    delete: defaulted("deletes a row", weight, 0),
    replace: optional("deletes a row and inserts it again", orNull(weight, 0), 0),
    reset: optional("sets a counter to 0", orNull(weight, 0), 0),
  }),
  (weights, path) => {
    if (Object.values(weights).some((one) => one > 0)) return weights;
    throw new ScenarioError(path, "at least one of insert, update and delete must be above 0");
  },
);

const randomWrites = object({
  ...span,
  ratePerSec: key("transactions a second", number(0.001, 1e6)),
  table: defaulted(
    "default: the first table",
    refine(text, (name, path, { tables }: TablesContext) => readTable(name, path, tables).name),
    ({ tables }: TablesContext) => tables[0]?.name,
  ),
  keys: defaulted("how many different keys are written", integer(1, 1e9), 100),
  mix: defaulted("weights", mix, { insert: 4, update: 5, delete: 1 }),
  rowsPerTx: defaulted("rows in each transaction", integer(1, 100_000), 1),
  nodes: nullable("the nodes that write; default: all", list(node)),
  valueBytes: defaulted("size of texts and blobs", integer(1, 1_000_000), 8),
});

/** The arguments of each operation, after the table. */
const opForms = {
  insert: ["row"],
  upsert: ["row"],
  update: ["key", "columns"],
  delete: ["key"],
  fill: ["from", "to", "row"],
} as const;

const operation: Format<OpJson, TablesContext> = {
  schema: {
    anyOf: Object.entries(opForms).map(([verb, parts]) => ({
      description: `[${verb}, table, ${parts.join(", ")}]`,
      type: "array",
      items: [
        { const: verb },
        text.schema,
        ...parts.map((part) =>
          part === "from" || part === "to" ? node.schema : { type: "object" },
        ),
      ],
      minItems: parts.length + 2,
      maxItems: parts.length + 2,
    })),
  },
  read: readOp,
};

export const workload = byKind({
  random: refine(randomWrites, checkSpan),
  ops: object({ ...timeAndNode, ops: key("one transaction", list(operation)) }),
  sql: object({
    ...timeAndNode,
    statements: key("one transaction", { schema: { type: "array" }, read: readArray }),
  }),
});

function readTable(json: unknown, path: string, tables: readonly TableSchema[]): TableSchema {
  const name = readString(json, path);
  const table = tables.find((t) => t.name === name);
  if (table !== undefined) return table;
  const names = tables.map((t) => t.name);
  const near = nearest(name, names);
  const hint = near === null ? `the schema has ${names.join(", ")}` : `did you mean "${near}"?`;
  throw new ScenarioError(path, `no such table: ${show(name)}; ${hint}`);
}

function readOp(json: unknown, path: string, { tables }: TablesContext): OpJson {
  const op = readArray(json, path);
  const verb = readOneOf(op[0], `${path}[0]`, Object.keys(opForms) as (keyof typeof opForms)[]);
  if (op.length !== opForms[verb].length + 2) {
    throw new ScenarioError(path, `must be ["${verb}", table, ${opForms[verb].join(", ")}]`);
  }
  const table = readTable(op[1], `${path}[1]`, tables);
  if (verb === "fill") return readFill(op, path, table);
  opForms[verb].forEach((part, i) => checkRow(op[i + 2], `${path}[${i + 2}]`, table, part));
  return [...op] as unknown as OpJson;
}

function readFill(op: readonly unknown[], path: string, table: TableSchema): OpJson {
  const from = readInteger(op[2], `${path}[2]`, 0, Number.MAX_SAFE_INTEGER);
  const to = readInteger(op[3], `${path}[3]`, 0, Number.MAX_SAFE_INTEGER);
  if (from > to) throw new ScenarioError(`${path}[2]`, `${from} is after ${to}; swap them`);
  if (to - from >= maxFillRows) {
    throw new ScenarioError(`${path}[3]`, `a fill makes at most ${maxFillRows} rows`);
  }
  const row = op[4];
  checkRow(fillRow(row, from), `${path}[4]`, table, "row");
  return ["fill", table.name, from, to, row as Record<string, unknown>];
}

/** Row `i` of a fill: substitutes the number for `$i` in strings and for the value `{"$":"i"}`. */
export function fillRow(row: unknown, i: number): unknown {
  if (typeof row !== "object" || row === null) return row;
  const filled: Record<string, unknown> = {};
  for (const [column, value] of Object.entries(row)) {
    if (typeof value === "string") filled[column] = value.replaceAll("$i", String(i));
    else if (isNumberMark(value)) filled[column] = i;
    else filled[column] = value;
  }
  return filled;
}

function isNumberMark(value: unknown): boolean {
  return typeof value === "object" && value !== null && (value as { $?: unknown }).$ === "i";
}

/** `row`: the key and any columns; `key`: the key alone; `columns`: no key columns. */
function checkRow(
  json: unknown,
  path: string,
  table: TableSchema,
  part: "row" | "key" | "columns",
): void {
  const keys = table.keyColumns.map((i) => table.columns[i]?.name ?? "");
  const data = table.dataColumns.map((i) => table.columns[i]?.name ?? "");
  const known = part === "row" ? [...keys, ...data] : part === "key" ? keys : data;
  const row = readObject(json, path, known);
  if (part !== "columns") {
    for (const column of keys) {
      if (required(row[column], at(path, column)) === null)
        throw new ScenarioError(at(path, column), "a key must not be null");
    }
  }
  for (const [column, value] of Object.entries(row)) {
    const untagged = untagValue(value);
    if (!untagged.ok) throw new ScenarioError(at(path, column), untagged.error);
  }
}
