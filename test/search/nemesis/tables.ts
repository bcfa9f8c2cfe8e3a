/** The tables that the nemesis draws, and the schema file that declares them. */
import { orderSchema } from "../../../bench/order/script.ts";

export type Value = number | string | null;

export interface Column {
  /** Stays when the column is renamed. */
  readonly id: number;
  readonly name: string;
  readonly was?: string;
  readonly type: "INTEGER" | "TEXT";
  /** Null for a column that also takes text and NULL. The others hold numbers, and may change their policy. */
  readonly policy: "" | "COUNTER" | "MAX" | null;
  readonly initial: number;
}

/** Key columns with their types, and the key of row `n`. */
export const keyKinds = {
  integer: { columns: { k: "INTEGER" }, of: (n: number) => [n] },
  sparse: { columns: { k: "INTEGER" }, of: (n: number) => [(n % 2 === 0 ? n : -n) * 1009] },
  /** Left out of each INSERT, so the node chooses it. */
  chosen: { columns: { k: "INTEGER" }, of: () => [null] },
  text: { columns: { k: "TEXT" }, of: (n: number) => [`key ${n}`] },
  blob: { columns: { k: "BLOB" }, of: (n: number) => [[n & 255, (n >> 8) & 255, n >> 16]] },
  real: { columns: { k: "REAL" }, of: (n: number) => [n + 0.5] },
  pair: { columns: { k: "TEXT", j: "INTEGER" }, of: (n: number) => [`part ${n % 7}`, n] },
} as const;

export interface Table {
  /** Stays when the table is renamed or gets another key. */
  readonly id: number;
  readonly name: string;
  readonly was?: string;
  readonly scope: "shared" | "regional" | "local";
  readonly key: keyof typeof keyKinds;
  /** Whether `n`, the number by which the model knows a row, is part of the primary key too. */
  readonly rekeyed: boolean;
  readonly withoutRowid: boolean;
  /** Names are quoted, as ORMs write them. */
  readonly quoted: boolean;
  readonly columns: readonly Column[];
  readonly extras: readonly Extra[];
}

export const extras = ["index", "unique", "view", "trigger", "check"] as const;
export type Extra = (typeof extras)[number];

/** Each node adds rows here, so that others can tell that they have its earlier writes. */
const beats =
  "CREATE TABLE beats (beat INTEGER NOT NULL, node INTEGER NOT NULL, PRIMARY KEY (beat, node));";

export function schemaFile(tables: readonly Table[]): string {
  return `${[beats, orderSchema, ...tables.flatMap(statementsOf)].join("\n")}\n`;
}

export function keyColumns(table: Table): string[] {
  return Object.keys(keyKinds[table.key].columns);
}

/** The names of the table, and of its indexes, views and triggers. */
export function objectsOf(table: Table): string[] {
  const named = table.extras.filter((extra) => extra !== "check");
  return [table.name, ...named.map((extra) => `${extra}_${table.id}`)];
}

function statementsOf(table: Table): string[] {
  const quote = (name: string): string => (table.quoted ? `"${name}"` : name);
  const declare = ({ name, was }: Table | Column): string =>
    quote(name) + (was === undefined ? "" : ` /* patina: was ${was} */`);
  const key = [...keyColumns(table), ...(table.rekeyed ? ["n"] : [])];
  const parts = [
    ...Object.entries(keyKinds[table.key].columns).map(
      ([k, type]) => `${quote(k)} ${type} NOT NULL`,
    ),
    `${quote("n")} INTEGER NOT NULL`,
    ...table.columns.map((column) => {
      const rule = column.policy === null ? "" : `${column.policy} NOT NULL`;
      return `${declare(column)} ${column.type} ${rule} DEFAULT ${column.initial}`;
    }),
    `PRIMARY KEY (${key.map(quote).join(", ")})`,
    ...(table.extras.includes("check") ? ["CHECK (n >= 0)"] : []),
  ];
  const scope = table.scope === "shared" ? "" : ` /* patina: ${table.scope} */`;
  const options = table.withoutRowid ? " WITHOUT ROWID" : "";
  const [name, { id }] = [quote(table.name), table];
  const others: Record<Extra, string[]> = {
    index: [`CREATE INDEX index_${id} ON ${name} (n DESC);`],
    unique: [`CREATE UNIQUE INDEX unique_${id} ON ${name} (n);`],
    view: [`CREATE VIEW view_${id} AS SELECT n FROM ${name};`],
    trigger: [
      `CREATE TRIGGER trigger_${id} BEFORE INSERT ON ${name} WHEN new.n < 0 BEGIN SELECT RAISE(ABORT, 'negative'); END;`,
    ],
    check: [],
  };
  return [
    `CREATE TABLE ${declare(table)}${scope} (${parts.join(", ")})${options};`,
    ...table.extras.flatMap((extra) => others[extra]),
  ];
}
