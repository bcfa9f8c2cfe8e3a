/** Tables with every kind of key, and statements that write runs of their rows. */
import type { Draw } from "../../../sim/random-schema/draw.ts";

interface Key {
  readonly columns: string;
  /** The names of the key columns. */
  readonly names: string;
  /** SQL for the key of the row with number `i`. */
  readonly of: (i: string) => string;
  readonly options?: string;
}

const integer: Key = { columns: "k INTEGER", names: "k", of: (i) => i };
const text: Key = { columns: "k TEXT NOT NULL", names: "k", of: (i) => `'key' || ${i}` };

const keys: readonly Key[] = [
  integer,
  text,
  { ...text, options: "WITHOUT ROWID" },
  { ...integer, columns: "k INT NOT NULL" },
  // Across the largest key that a span can hold.
  { ...integer, of: (i) => `${2 ** 52 - 20} + ${i}` },
  { columns: "k REAL NOT NULL", names: "k", of: (i) => `${i} + 0.5` },
  { columns: "k BLOB NOT NULL", names: "k", of: (i) => `CAST('key' || ${i} AS BLOB)` },
  {
    columns: "k TEXT NOT NULL, l INT NOT NULL",
    names: "k, l",
    of: (i) => `'a' || (${i} % 3), ${i}`,
  },
];

export interface Table {
  readonly name: string;
  readonly key: Key;
  /** What follows the name of column `n`, which holds the row's number, and of `w`. */
  readonly n: string;
  readonly w: string;
  /** The type of column `v`. */
  type: "TEXT" | "BLOB";
  /** How many columns were added. */
  added: number;
}

export function drawTables(draw: Draw): Table[] {
  return Array.from({ length: draw.between(1, 2) }, (_, i) => ({
    name: `t${i}`,
    key: draw.chance(35) ? integer : draw.one(keys),
    n: draw.chance(20) ? "INTEGER UNIQUE" : "INTEGER",
    w: draw.chance(20) ? "INTEGER NOT NULL DEFAULT 0 /* patina: counter */" : "INTEGER",
    type: "TEXT",
    added: 0,
  }));
}

export function definitionOf({ name, key, n, w, type, added }: Table): string {
  const more = Array.from({ length: added }, (_, i) => `, c${i} DEFAULT 7`).join("");
  return `CREATE TABLE ${name} (${key.columns}, n ${n}, v ${type}, w ${w}${more}, PRIMARY KEY (${key.names})) ${key.options ?? ""}`;
}

export type Write = readonly [sql: string, ...parameters: (number | string)[]];

/** One to three writes, each of a run of rows: by one statement, or by one for each row. */
export function drawWrites(draw: Draw, table: Table): Write[] {
  return Array.from({ length: draw.one([1, 1, 2, 3]) }, () => drawRun(draw, table)).flat();
}

function drawRun(draw: Draw, { name, key }: Table): Write[] {
  const from = draw.between(-4, 20);
  const to = from + draw.one([0, 1, 3, 6, 12, 24]);
  const numbers = Array.from({ length: to - from + 1 }, (_, i) => from + i);
  if (draw.chance(25)) numbers.reverse();
  const value = `v${draw.between(0, 99)}`.repeat(draw.one([1, 1, 12]));
  const where = `n BETWEEN ${from} AND ${to}${draw.one(["", "", " AND n % 3 = 0", " AND n % 5 <> 0"])}`;
  const into = `INTO ${name} (${key.names}, n, v, w)`;
  const rows = `SELECT ${key.of("value")}, value, ?, 1 FROM json_each('[${numbers.join()}]')`;
  const set = draw.one([`v = '${value}'`, "w = w + 1", `v = '${value}', w = w + 2`]);
  const each = (write: (i: number) => Write): Write[] => numbers.map(write);
  return draw.one<Write[]>([
    [[`INSERT OR IGNORE ${into} ${rows}`, value]],
    [[`INSERT OR IGNORE ${into} ${rows}`, value]],
    // In one transaction, rows take the rowids that others have just given up.
    [[`DELETE FROM ${name} WHERE n >= ${from}`], [`INSERT ${into} ${rows}`, value]],
    [[`REPLACE ${into} ${rows}`, value]],
    // These fail at the first row that exists.
    key === integer
      ? each((i) => [`INSERT ${into} VALUES (?, ?, ?, ?)`, i, i, value, 1])
      : each((i) => [`INSERT ${into} VALUES (${key.of(`(${i})`)}, ${i}, ?, 1)`, value]),
    [[`UPDATE ${name} SET ${set} WHERE ${where}`]],
    each((i) => [`UPDATE ${name} SET ${set} WHERE n = ?`, i]),
    [[`DELETE FROM ${name} WHERE ${where}`]],
    [[`DELETE FROM ${name} WHERE NOT (${where})`]],
    each((i) => [`DELETE FROM ${name} WHERE n = ?`, i]),
  ]);
}
