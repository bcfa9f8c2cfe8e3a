/**
 * Statements of any shape, with parts repeated as often as a text of a given length holds: what SQLite
 * takes long to understand grows out of repetition. None needs to make sense, but all are SQL.
 */
import type { Rng } from "../../../core/base/rng.ts";

const columns = Array.from({ length: 10 }, (_, i) => `c${i}`);

/** A schema on which the planner has much to choose from. */
export const shapedSchema: readonly string[] = [
  `CREATE TABLE a (id INTEGER PRIMARY KEY, ${columns.join(", ")})`,
  ...columns.map((column, i) => `CREATE INDEX a${i} ON a (${column}, c${(i + 1) % 10}, id)`),
  "CREATE INDEX part ON a (c1, c2) WHERE c3 > 0",
  "CREATE INDEX lowered ON a (lower(c4))",
  "CREATE TABLE b (id INTEGER PRIMARY KEY, a INTEGER REFERENCES a (id) ON DELETE CASCADE, c1, c2)",
  "CREATE INDEX b1 ON b (a, c1)",
  "CREATE VIEW pairs AS SELECT x.id, x.c1, y.c2 FROM a x JOIN a y ON x.c1 = y.c2 JOIN b ON b.a = x.id",
  "CREATE VIEW quads AS SELECT p.id, p.c1, q.c2 FROM pairs p JOIN pairs q USING (id)",
  "CREATE VIEW sums AS SELECT id, sum(c1) OVER (PARTITION BY c2) AS c1, count(*) AS c2 FROM a GROUP BY id",
  "CREATE VIEW unions AS SELECT id, c1, c2 FROM a UNION ALL SELECT id, c1, c2 FROM b",
];

const sources = ["a", "b", "pairs", "quads", "sums", "unions", '"quads"', "[pairs]"];

export class SqlShapes {
  readonly #rng: Rng;
  readonly #length: number;
  #left = 0;
  #names = 0;
  /** What a term may name. */
  #scope: readonly string[] = [];

  /** @param length that a text has at the most, about. */
  constructor(rng: Rng, length: number) {
    this.#rng = rng;
    this.#length = length;
  }

  statement(): string {
    this.#left = this.#length;
    this.#names = 0;
    return this.#one(
      () => this.#select(0, 0),
      () => this.#select(0, 0),
      () => this.#select(0, 0),
      () => this.#with(),
      () => `INSERT INTO a (id, c1, c2) ${this.#select(1, 3)}`,
      () => `INSERT INTO b (a, c1) VALUES ${this.#many(() => `(${this.#term(2)}, ?)`, ", ")}`,
      () =>
        `UPDATE a SET ${this.#many(() => `c1 = ${this.#term(1)}`, ", ")} WHERE ${this.#term(1)}`,
      () => `DELETE FROM a WHERE ${this.#many(() => this.#term(1), this.#between())}`,
      () =>
        `INSERT INTO a (id) VALUES (1) ${this.#many(() => `ON CONFLICT (id) DO UPDATE SET c1 = ${this.#term(2)}`, " ")}`,
    );
  }

  #one(...choices: readonly (() => string)[]): string {
    return (choices[this.#rng.below(choices.length)] as () => string)();
  }

  #pick(list: readonly string[]): string {
    return list[this.#rng.below(list.length)] as string;
  }

  /** One, a few, or as many as there is room for; alike, or each another. */
  #many(make: () => string, between: string, mayRepeat = true): string {
    const kind = this.#rng.below(4);
    if (kind < 2) return make();
    const most = kind === 2 ? 2 + this.#rng.below(6) : Infinity;
    const alike = mayRepeat && this.#rng.below(2) === 0 ? make() : null;
    const parts: string[] = [];
    do {
      const part = alike ?? make();
      parts.push(part);
      this.#left -= part.length + between.length;
    } while (this.#left > 0 && parts.length < most);
    return parts.join(between);
  }

  #between(): string {
    return this.#pick([" AND ", " OR ", " + ", " || ", " = ", " IS ", " < "]);
  }

  #column(): string {
    const column = this.#pick(["id", "c1", "c2"]);
    return this.#scope.length === 0 ? column : `${this.#pick(this.#scope)}.${column}`;
  }

  #term(depth: number): string {
    const deeper = depth + 1;
    if (depth > 4 || this.#left < 0) return this.#pick([this.#column(), "1", "?", "'x'"]);
    const term = (): string => this.#term(deeper);
    return this.#one(
      () => this.#column(),
      () => this.#column(),
      () => this.#pick(["1", "?", "NULL", "'x'", "x'00'", "1.5"]),
      () => this.#many(term, this.#between()),
      () => `(${this.#many(term, this.#between())})`,
      () => `${this.#column()} IN (${this.#many(term, ", ")})`,
      () => `(c1, c2) IN (VALUES ${this.#many(() => `(${term()}, 1)`, ", ")})`,
      () => `${this.#column()} IN (${this.#select(deeper)})`,
      () => `EXISTS (${this.#select(deeper)})`,
      () => `(${this.#select(deeper)})`,
      () => `CASE ${this.#many(() => `WHEN ${term()} THEN ${term()}`, " ")} END`,
      () =>
        `${this.#pick(["max", "min", "coalesce", "json_array", "concat"])}(1, ${this.#many(term, ", ")})`,
      () => `sum(${term()}) OVER (PARTITION BY ${this.#many(term, ", ")} ORDER BY ${term()})`,
      () => `${this.#column()} ${this.#pick(["LIKE", "GLOB", "BETWEEN 1 AND"])} ${term()}`,
      () => `${this.#many(() => this.#pick(["NOT ", "- ", "~ ", "+ "]), "")}${term()}`,
      () => `${term()} COLLATE nocase`,
      () => `${"(".repeat(30)}${term()}${")".repeat(30)}`,
    );
  }

  /** @param names to which it adds its own. */
  #source(depth: number, names: string[]): string {
    const name = `t${this.#names++}`;
    const inner = depth < 4 && this.#rng.below(5) === 0;
    const source = inner ? `(${this.#select(depth + 1, 3)})` : this.#pick(sources);
    names.push(name);
    return `${source} ${name}`;
  }

  #from(depth: number, names: string[]): string {
    const join = this.#pick([
      ", ",
      " JOIN ",
      " LEFT JOIN ",
      " NATURAL JOIN ",
      " CROSS JOIN ",
      " FULL JOIN ",
    ]);
    return this.#many(() => this.#source(depth, names), join, false);
  }

  /** @param width how many columns it has; 0: any number. */
  #select(depth: number, width = 1): string {
    const maybe = (text: () => string): string => (this.#rng.below(3) === 0 ? text() : "");
    const term = (): string => this.#term(depth);
    const one = (): string => {
      const outer = this.#scope;
      const names: string[] = [];
      const from = this.#from(depth, names);
      this.#scope = names;
      let shown = `${this.#column()} AS id, ${term()} AS c1, ${term()} AS c2`;
      if (width === 0) shown = this.#many(term, ", ");
      if (width === 1) shown = term();
      const where = maybe(() => ` WHERE ${this.#many(term, this.#between())}`);
      const group = maybe(() => ` GROUP BY ${this.#many(term, ", ")}`);
      this.#scope = outer;
      return `SELECT ${maybe(() => "DISTINCT ")}${shown} FROM ${from}${where}${group}`;
    };
    const compound = this.#many(
      one,
      this.#pick([" UNION ", " UNION ALL ", " EXCEPT ", " INTERSECT "]),
    );
    const order = maybe(() => ` ORDER BY ${this.#many(() => "1", ", ")}`);
    return `${compound}${order}${maybe(() => " LIMIT 1 + ?")}`;
  }

  /** Common tables that use one another. */
  #with(): string {
    let before = "a";
    const all = this.#many(() => {
      const name = `w${this.#names++}`;
      const text = `${name} (id, c1, c2) AS (SELECT x.id, y.c1, y.c2 FROM ${before} x, ${before} y)`;
      before = name;
      return text;
    }, ", ");
    return `WITH ${this.#pick(["", "RECURSIVE "])}${all} SELECT * FROM ${before}`;
  }
}
