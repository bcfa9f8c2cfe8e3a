/** Draws transactions, from one row to thousands, each with its effect on the model. */
import type { Draw } from "../../../sim/random-schema/draw.ts";
import type { Cells, Model } from "./model.ts";
import { type Column, keyColumns, keyKinds, type Table, type Value } from "./tables.ts";

export interface Write {
  readonly what: string;
  readonly statements: readonly unknown[];
  /** How many rows it must change. */
  readonly changes: number;
  readonly acknowledged: () => void;
}

export type WriteKind = "insert" | "reinsert" | "update" | "delete";

/** Keeps a statement below SQLite's limit on parameters. */
const rowsPerStatement = 200;

export class Writes {
  readonly #draw: Draw;
  readonly #model: Model;

  constructor(draw: Draw, model: Model) {
    this.#draw = draw;
    this.#model = model;
  }

  /** @param table as this node knows it */
  any(node: number, table: Table): Write {
    const draw = this.#draw;
    const count = draw.between(1, draw.one([1, 1, 5, 5, 40, 40, 300, 1800]));
    const isLarge = this.#model.rowsOf(table, node).live.size > 2000;
    const kinds = ["insert", "insert", "reinsert", "update", "update", "delete"] as const;
    return this.of(isLarge ? "delete" : draw.one(kinds), node, table, count, draw.chance(30));
  }

  /** Of up to `count` rows. Where the node may write none of them, an insert. */
  of(kind: WriteKind, node: number, table: Table, count: number, hasGaps = false): Write {
    const model = this.#model;
    const { live, dead } = model.rowsOf(table, node);
    const candidates = { insert: [], reinsert: dead, update: live.keys(), delete: live.keys() }[
      kind
    ];
    const own = [...candidates].filter((row) => model.mayWrite(node, row));
    const spread = hasGaps ? this.#draw.some(own, 70) : own;
    const first = this.#draw.between(0, Math.max(0, spread.length - count));
    const old = spread.slice(first, first + count);
    const rows = old.length > 0 ? old : Array.from({ length: count }, () => model.next());
    model.claim(node, rows);
    if (old.length === 0 || kind === "reinsert") return this.#insert(node, table, rows);
    return kind === "update" && table.columns.length > 0
      ? this.update(node, table, rows)
      : this.delete(node, table, rows);
  }

  update(node: number, table: Table, rows: readonly number[]): Write {
    const column = this.#draw.one(table.columns);
    const { id, name, policy, initial } = column;
    const value = this.#value(column, rows.length);
    const adds = policy === "COUNTER";
    const sql = `UPDATE ${table.name} SET ${name} = ${adds ? `${name} + ` : ""}? ${among}`;
    return {
      what: `UPDATE ${table.name} SET ${name}, ${span(rows)}`,
      statements: [[sql, [value, JSON.stringify(rows)]]],
      changes: rows.length,
      acknowledged: () => {
        const { live } = this.#model.rowsOf(table, node);
        for (const cells of rows.map((row) => live.get(row) as Cells)) {
          cells[id] = adds ? Number(cells[id] ?? initial) + Number(value) : value;
        }
      },
    };
  }

  delete(node: number, table: Table, rows: readonly number[]): Write {
    return {
      what: `DELETE FROM ${table.name}, ${span(rows)}`,
      statements: [[`DELETE FROM ${table.name} ${among}`, [JSON.stringify(rows)]]],
      changes: rows.length,
      acknowledged: () => {
        const { live, dead } = this.#model.rowsOf(table, node);
        for (const row of rows) {
          live.delete(row);
          dead.add(row);
        }
      },
    };
  }

  #insert(node: number, table: Table, rows: readonly number[]): Write {
    const given = this.#draw.some(table.columns, 80);
    const values = rows.map(() => given.map((column) => this.#value(column, rows.length)));
    const names = [...keyColumns(table), "n", ...given.map(({ name }) => name)];
    const tuple = `(${names.map(() => "?").join(", ")})`;
    const tuples = rows.map((n, i) => [...keyKinds[table.key].of(n), n, ...(values[i] as Value[])]);
    // One row to a statement takes the store's fast paths.
    const size = this.#draw.one([1, rowsPerStatement]);
    const statements = [];
    for (let at = 0; at < rows.length; at += size) {
      const some = tuples.slice(at, at + size);
      const list = some.map(() => tuple).join(", ");
      statements.push([
        `INSERT INTO ${table.name} (${names.join(", ")}) VALUES ${list}`,
        some.flat(),
      ]);
    }
    return {
      what: `INSERT INTO ${table.name}, ${span(rows)}`,
      statements,
      changes: rows.length,
      acknowledged: () => {
        const { live, dead } = this.#model.rowsOf(table, node);
        for (const [i, row] of rows.entries()) {
          const cells: Cells = Object.fromEntries(table.columns.map((c) => [c.id, c.initial]));
          for (const [j, { id }] of given.entries()) cells[id] = values[i]?.[j] as Value;
          live.set(row, cells);
          dead.delete(row);
        }
      },
    };
  }

  /** Numbers rise, so that each write to a MAX column changes it. */
  #value({ policy }: Column, rows: number): Value {
    const draw = this.#draw;
    if (policy === "COUNTER") return draw.between(1, 9);
    if (policy !== null || draw.chance(40)) return this.#model.nextValue();
    if (draw.chance(15)) return null;
    // A few rows are longer than a chunk.
    const length = draw.one(rows <= 5 ? [3, 300, 40_000] : [3, 30]);
    return `v${this.#model.nextValue()}`.padEnd(length, "é");
  }
}

const among = "WHERE n IN (SELECT value FROM json_each(?))";

function span(rows: readonly number[]): string {
  return `${rows.length} rows from ${rows[0]} to ${rows.at(-1)}`;
}
