/** The queries that the workload `live` follows, and the writes that move rows into and out of them. */
import { below, pick } from "../../application/program.ts";

export interface Query {
  readonly sql: string;
  readonly parameters: readonly (string | number)[];
}

/** So few that most writes matter to most queries. */
const goods = 10;
const shelf = (): string => pick(["a", "b", "c"]);
const price = (): number => below(10);

const query = (sql: string, ...parameters: Query["parameters"]): Query => ({ sql, parameters });

/** The commonest form. */
export function selection(): Query {
  return query("SELECT id, price, sold FROM goods WHERE shelf = ?", shelf());
}

/** Its rows move although their values stay, which few of the other forms would show. */
export const ranking: Query = query("SELECT id FROM goods ORDER BY price DESC, id");

/** Each ORDER BY leaves no ties. */
export function anyQuery(): Query {
  return pick([
    selection(),
    query("SELECT * FROM goods WHERE id = ?", below(goods)),
    query("SELECT id FROM goods WHERE shelf IN (?, ?) ORDER BY price DESC, id", shelf(), shelf()),
    query("SELECT id, shelf FROM goods WHERE price BETWEEN ? AND 7 ORDER BY shelf, id", below(5)),
    query("SELECT id FROM goods WHERE shelf IS NULL OR price > ?", price()),
    query("SELECT price FROM goods"),
    query("SELECT DISTINCT price FROM goods WHERE shelf = ?", shelf()),
    query("SELECT id, price FROM goods ORDER BY price, id LIMIT 3"),
    query("SELECT id FROM goods WHERE shelf = ? ORDER BY price DESC, id LIMIT 2", shelf()),
    query("SELECT count(*), max(price) FROM goods WHERE shelf = ?", shelf()),
    query("SELECT shelf, count(*), sum(sold) FROM goods GROUP BY shelf ORDER BY shelf"),
    query("SELECT shelf, min(price) FROM goods GROUP BY shelf HAVING count(*) > 2"),
    query("SELECT id, floor FROM goods JOIN shelves ON name = shelf ORDER BY floor, id"),
    query("SELECT id, price FROM goods JOIN shelves ON name = shelf WHERE floor = ?", below(2)),
    query("SELECT name, id FROM shelves LEFT JOIN goods ON shelf = name AND price > 5"),
    query("SELECT floor, sum(price) FROM shelves JOIN goods ON shelf = name GROUP BY floor"),
    query("SELECT a.id, b.shelf FROM goods a JOIN goods b ON b.id = a.price"),
    query("SELECT name, (SELECT count(*) FROM goods WHERE shelf = name) FROM shelves"),
    query("SELECT id FROM goods WHERE NOT EXISTS (SELECT 1 FROM shelves WHERE name = shelf)"),
    query("SELECT id FROM goods WHERE shelf IN (SELECT name FROM shelves WHERE floor = 1)"),
    query("SELECT id FROM goods WHERE price > (SELECT avg(price) FROM goods)"),
    query("SELECT shelf FROM goods WHERE price < 3 UNION SELECT name FROM shelves WHERE floor = 0"),
    query("WITH cheap AS (SELECT * FROM goods WHERE price < 5) SELECT id, sold FROM cheap"),
  ]);
}

/** Both SQLite and PostgreSQL understand it. It may fail for a duplicate key. */
export function anyWrite(): string {
  const id = below(goods);
  const insert = `INSERT INTO goods (id, shelf, price) VALUES (${id}, '${shelf()}', ${price()})`;
  return pick([
    `${insert} ON CONFLICT DO NOTHING`,
    `${insert} ON CONFLICT (id) DO UPDATE SET shelf = excluded.shelf, price = excluded.price`,
    `UPDATE goods SET shelf = '${shelf()}' WHERE id = ${id}`,
    `UPDATE goods SET shelf = ${pick(["NULL", `'${shelf()}'`])} WHERE price = ${price()}`,
    `UPDATE goods SET price = ${price()} WHERE id = ${id}`,
    `UPDATE goods SET price = (price + 3) % 10, sold = sold + 1 WHERE shelf = '${shelf()}'`,
    `UPDATE goods SET id = ${below(goods)} WHERE id = ${id}`,
    `DELETE FROM goods WHERE id = ${id}`,
    `INSERT INTO shelves VALUES ('${shelf()}', ${below(2)}) ON CONFLICT (name) DO UPDATE SET floor = excluded.floor`,
    pick([`DELETE FROM shelves WHERE name = '${shelf()}'`, "UPDATE shelves SET floor = 1 - floor"]),
  ]);
}

/** A transfer between two tills. The sum of all tills is 0 before and after these statements. */
export function transfer(): string[] {
  const cents = 1 + below(100);
  return ["+", "-"].map(
    (sign) => `UPDATE tills SET cents = cents ${sign} ${cents} WHERE id = ${below(3)}`,
  );
}
