/** Generates random indexes, views and triggers over given tables, for the `random-schemas` scenario. */
import type { Draw } from "./draw.ts";
import { anyCondition, anyExpression } from "./expressions.ts";
import {
  assignment,
  type ColumnShape,
  hasReference,
  keyOf,
  type ObjectShape,
  storedOf,
  type TableShape,
} from "./shape.ts";
import { sentence } from "./tables.ts";
import { anyValue } from "./values.ts";

/** @param isFirst whether the table is still empty. Later, a local table's rows might violate a new UNIQUE index. */
export function makeIndex(
  draw: Draw,
  name: string,
  table: TableShape,
  isFirst: boolean,
): ObjectShape {
  const stored = storedOf(table).map((column) => column.name);
  const isUnique = draw.chance(25) && (isFirst || !table.isLocal);
  const parts: string[] = [];
  const count = draw.between(1, 2);
  for (let i = 0; i < count; i++) {
    const isPlain = draw.chance(isUnique ? 65 : 50);
    const part = isPlain ? draw.one(stored) : `(${anyExpression(draw, stored)})`;
    const collation = draw.chance(15) ? "COLLATE NOCASE" : "";
    parts.push(sentence([part, collation, draw.one(["", "", "DESC"])]));
  }
  const where = draw.chance(25) ? ` WHERE ${anyCondition(draw, stored)}` : "";
  const unique = isUnique ? "UNIQUE " : "";
  const target = `(${parts.join(", ")})${where}`;
  const sql = `CREATE ${unique}INDEX ${name} ON ${table.name} ${target}`;
  if (!isUnique) return { name, sql, insertable: null };
  return { name, sql, insertable: null, unique: { table: table.name, target } };
}

/** A view, sometimes with an INSTEAD OF INSERT trigger. */
export function makeView(
  draw: Draw,
  name: string,
  table: TableShape,
  other: TableShape,
): ObjectShape[] {
  const columns = storedOf(table);
  const list = columns.map((column) => column.name).join(", ");
  const condition = anyCondition(
    draw,
    table.columns.map((column) => column.name),
  );
  if (draw.chance(40)) {
    const [one, two] = [draw.one(table.columns).name, draw.one(other.columns).name];
    const sql = `CREATE VIEW ${name} AS SELECT t.${one}, count(*) AS n, max(o.${two}) AS most FROM ${table.name} AS t LEFT JOIN ${other.name} AS o ON t.${one} = o.${two} GROUP BY 1`;
    return [{ name, sql, insertable: null }];
  }
  const view = {
    name,
    sql: `CREATE VIEW ${name} (${list}) AS SELECT ${list} FROM ${table.name} WHERE ${condition}`,
    insertable: null,
  };
  if (draw.chance(50)) return [view];
  const values = columns.map((column) => `NEW.${column.name}`).join(", ");
  const add = draw.one(["INSERT", "INSERT OR IGNORE", "INSERT OR REPLACE"]);
  const trigger = {
    name: `${name}_add`,
    sql: `CREATE TRIGGER ${name}_add INSTEAD OF INSERT ON ${name} BEGIN\n  ${add} INTO ${table.name} (${list}) VALUES (${values});\nEND`,
    insertable: null,
  };
  return [{ ...view, insertable: columns }, trigger];
}

/**
 * An FTS5 or R-tree table over a table with an INTEGER PRIMARY KEY. Returns nothing if no column is suitable, or if
 * foreign-key actions may change a row in the middle of another change: SQLite fires the later change's triggers first.
 */
export function makeSearch(draw: Draw, name: string, table: TableShape): ObjectShape[] {
  const [key, second] = keyOf(table);
  if (key === undefined || second !== undefined || key.isRowid !== true || hasReference(table))
    return [];
  const made = (last: string, sql: string): ObjectShape => {
    return { name: name + last, sql, insertable: null, searches: table.name };
  };
  const plain = storedOf(table).filter((column) => !column.isKey && /^\w+$/.test(column.name));
  const texts = plain.filter(({ affinity }) => affinity === "text").map((column) => column.name);
  if (texts.length > 0 && draw.chance(60)) {
    const told = `${texts.join(", ")}, content='${table.name.replaceAll('"', "")}', content_rowid='id'`;
    return [made("", `CREATE VIRTUAL TABLE ${name} USING fts5(${told})`)];
  }
  const number = plain.find(({ affinity }) => affinity === "real" || affinity === "integer")?.name;
  if (number === undefined) return [];
  const trigger = (last: string, event: string, body: string): ObjectShape => {
    const sql = `CREATE TRIGGER ${name}${last} AFTER ${event} ON ${table.name} BEGIN\n  ${body};\nEND`;
    return made(last, sql);
  };
  const box = `NEW.${number}, NEW.${number}`;
  return [
    made("", `CREATE VIRTUAL TABLE ${name} USING rtree(id, x0, x1)`),
    trigger("_add", "INSERT", `INSERT INTO ${name} VALUES (NEW.id, ${box})`),
    trigger(
      "_set",
      "UPDATE",
      `UPDATE ${name} SET id = NEW.id, (x0, x1) = (${box}) WHERE id = OLD.id`,
    ),
    trigger("_end", "DELETE", `DELETE FROM ${name} WHERE id = OLD.id`),
  ];
}

/** @param now an SQL expression for the current time. */
export function makeTrigger(
  draw: Draw,
  name: string,
  table: TableShape,
  other: TableShape,
  now: string,
): ObjectShape {
  const data = storedOf(table).filter(({ isKey }) => !isKey);
  const column = draw.one(data.length > 0 ? data : storedOf(table));
  const self = keyOf(table)
    .map((key) => `${key.name} = NEW.${key.name}`)
    .join(" AND ");
  const make = (when: string, body: string): ObjectShape => ({
    name,
    sql: `CREATE TRIGGER ${name} ${when} BEGIN\n  ${body}\nEND`,
    insertable: null,
  });
  const c = column.name;
  switch (draw.between(0, 6)) {
    case 0: {
      // The usual "updated at" trigger.
      const guard = draw.chance(90) ? ` WHEN NEW.${c} IS OLD.${c} AND NEW.${c} IS NOT ${now}` : "";
      const body = `UPDATE ${table.name} SET ${assignment(table, column, now)} WHERE ${self};`;
      return make(`AFTER UPDATE ON ${table.name}${guard}`, body);
    }
    case 1: {
      const body = `UPDATE ${table.name} SET ${assignment(table, column, anyExpression(draw, [`NEW.${c}`]))} WHERE ${self};`;
      return make(`AFTER INSERT ON ${table.name}`, body);
    }
    case 2: {
      const why = draw.one(["RAISE(ABORT, 'no')", "RAISE(IGNORE)", "RAISE(FAIL, 'half')"]);
      const event = draw.one(["INSERT", "UPDATE", `UPDATE OF ${c}`]);
      const value = anyValue(draw, column);
      const when = `${draw.one(["BEFORE", "AFTER"])} ${event} ON ${table.name} WHEN NEW.${c} = ${value}`;
      return make(when, `SELECT ${why};`);
    }
    case 3: {
      const row = draw.one(storedOf(other));
      const body = `UPDATE ${other.name} SET ${row.name} = ${row.name} + 1 WHERE ${keyOf(other)[0]?.name ?? "rowid"} = NEW.${c};`;
      return make(`AFTER INSERT ON ${table.name}`, body);
    }
    case 4: {
      const key = keyOf(other)[0]?.name ?? "rowid";
      const body = `DELETE FROM ${other.name} WHERE ${key} = OLD.${c};`;
      return make(`${draw.one(["BEFORE", "AFTER"])} DELETE ON ${table.name}`, body);
    }
    default: {
      const event = draw.one(["INSERT", "UPDATE", "DELETE"] as const);
      const row =
        event === "DELETE" ? "OLD" : draw.chance(80) || event === "INSERT" ? "NEW" : "OLD";
      const trigger = make(`AFTER ${event} ON ${table.name}`, logRow(draw, row, table, other));
      return event === "DELETE" ? { ...trigger, bornOfDelete: other.name } : trigger;
    }
  }
}

/** An audit-style insert of the row's values into another table. */
function logRow(draw: Draw, row: string, table: TableShape, other: TableShape): string {
  const columns = storedOf(other).filter((column) => column.isRequired || draw.chance(50));
  const list = columns.length > 0 ? columns : storedOf(other).slice(0, 1);
  const valueFor = (column: ColumnShape): string => {
    const same = storedOf(table).filter(({ affinity }) => affinity === column.affinity);
    return same.length > 0 ? `${row}.${draw.one(same).name}` : anyValue(draw, column);
  };
  const add = draw.one(["INSERT", "INSERT OR IGNORE", "INSERT OR REPLACE", "REPLACE"]);
  const names = list.map(({ name }) => name).join(", ");
  return `${add} INTO ${other.name} (${names}) VALUES (${list.map(valueFor).join(", ")});`;
}
