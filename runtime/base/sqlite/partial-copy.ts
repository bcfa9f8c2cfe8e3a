/** An empty in-memory copy of a schema that creates each table or view on demand, since a statement uses few of hundreds. */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import type { SchemaObject } from "../../../core/schema/schema-source.ts";
import { takeApart } from "../../../core/schema/schema-text.ts";
import type { Db } from "./db.ts";
import {
  addStandIns,
  asidePrefix,
  createEach,
  knownColumns,
  namesAside,
  schemaCopy,
} from "./schema-copy.ts";
import type { Column } from "./table-info.ts";

export class PartialCopy {
  /** The copy, which has no triggers. The owner closes it. */
  readonly db: Db = schemaCopy([]);
  /** What has not been created yet, by the folded name of its table or view. */
  readonly #missing: Map<string, SchemaObject[]>;

  constructor(objects: readonly SchemaObject[]) {
    const wanted = objects.filter(({ kind }) => kind !== "trigger");
    this.#missing = Map.groupBy(wanted, ({ table }) => foldCase(table));
    // A virtual table creates shadow tables with other names, so it is added at once.
    for (const { kind, name } of wanted) if (kind === "virtual") this.add(name);
  }

  /** Creates a relation, its indexes and whatever it reads. Does nothing for an unknown name. */
  add(relation: string): void {
    const objects = this.#missing.get(foldCase(relation)) ?? [];
    this.#missing.delete(foldCase(relation));
    for (const object of objects) {
      for (const name of namesReadBy(object)) this.add(name.replace(asidePrefix, ""));
      createEach(this.db, [object.sql]);
      if (namesAside(object.sql)) addStandIns(this.db, true);
    }
  }

  columnsOf(relation: string): Column[] {
    this.add(relation);
    return knownColumns(this.db, relation);
  }
}

/** The folded names that may be those of relations from which the object gets its columns. */
export function namesReadBy({ kind, sql, tokens }: SchemaObject): string[] {
  if (kind === "index" || (kind === "table" && takeApart(sql).parts.length > 0)) return [];
  return tokens.flatMap((token) => ("name" in token ? foldCase(token.name) : []));
}
