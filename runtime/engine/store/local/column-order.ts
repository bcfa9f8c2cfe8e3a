/**
 * SQLite adds a column after the others, wherever the schema declares it. The order of such a table's columns differs from the
 * schema's, and from that on a node which has created the table since.
 */
import { OpError } from "../../../../core/crdt/op-values.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { outlineTable } from "../../../../core/sql/outline-table.ts";
import type { WriteOutline } from "../../../../core/sql/outline-write.ts";
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { columnNames } from "../../../base/sqlite/table-info.ts";
import { storedSchema } from "../file/stored-statements.ts";

/** The tables' column orders under one schema. */
export class ColumnOrders {
  readonly #db: Db;
  readonly #asDeclared = new Set<string>();

  constructor(db: Db) {
    this.#db = db;
  }

  /** @throws OpError if an INSERT without a column list would put its values into other columns than the schema suggests */
  check(write: WriteOutline | null): void {
    if (write?.verb !== "INSERT") return;
    const next = write.tokens[write.bodyAt];
    if (isPunctuation(next, "(") || isWord(next, "DEFAULT")) return;
    const table = foldCase(write.table);
    if (this.#asDeclared.has(table)) return;
    const object = storedSchema(this.#db).find(({ name }) => foldCase(name) === table);
    if (object?.kind !== "table") return;
    const stored = columnNames(this.#db, object.name);
    const places = outlineTable(object.tokens)
      .definitions.map(({ column }) =>
        stored.findIndex((name) => column !== null && foldCase(name) === foldCase(column)),
      )
      .filter((place) => place >= 0);
    if (places.every((place, i) => place === i)) {
      this.#asDeclared.add(table);
      return;
    }
    throw new OpError(
      "SQLITE_ERROR",
      `an INSERT into ${object.name} must name its columns, because a column that was added later is not declared last`,
      `list them after the table's name, as in (${places.map((place) => stored[place]).join(", ")})`,
    );
  }
}
