/**
 * During a rebuild, finds this node's rows for the snapshot's local tables in its former file. While the node was away, tables and
 * columns may have been renamed, dropped or restored, so they are matched by id.
 */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { type SchemaStep, stepsIn } from "../../../../core/schema/schema-history.ts";
import type { Declared } from "../../../../core/schema/schema-rows.ts";
import { restoredBy } from "../../../../core/schema/schema-undo.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { allColumnsOf, keyOf, rowidOf } from "../../../base/sqlite/table-info.ts";
import { storedSchema } from "../../store/file/stored-statements.ts";
import { declaredColumns, idOfTable } from "../../store/migration/local-tables.ts";
import { savedLocalTables } from "../../store/migration/schema-undo.ts";
import { readSchemaRows } from "../../store/schema/cluster-sources.ts";
import { hasSchemaTable } from "../../store/schema/stored-objects.ts";

/** A local table of the former file, or the rows that were saved when it or its columns were dropped. */
interface FormerTable {
  readonly was: Declared;
  readonly name: string;
  /** The id of the change that saved the rows; null for the table itself. */
  readonly savedBy: string | null;
  /** The SQL expression for a row's original rowid; "NULL" if the table has none. */
  readonly rowid: string;
  readonly columns: readonly string[];
  /** The columns of the primary key; empty for saved rows. */
  readonly key: readonly string[];
}

export interface Source extends FormerTable {
  /** The columns that it supplies, by their names in the snapshot. */
  readonly supplies: ReadonlyMap<string, string>;
}

/** Ids, by name. */
type Ids = ReadonlyMap<string, string>;

export class FormerTables {
  readonly #tables: readonly FormerTable[];
  readonly #steps: readonly SchemaStep[];
  readonly #present: Ids;
  /** Without a common history, as on a new node, equal tables may have different ids. */
  readonly #matchesNames: boolean;
  readonly #lastMissed: SchemaStep | undefined;

  constructor(former: Db, snapshot: Db) {
    const own = localTablesOf(former).map((was) => {
      return { was, name: was.name, savedBy: null, rowid: rowidOf(former, was.name) ?? "NULL" };
    });
    const saved = savedLocalTables(former).map(({ was, copy, record }) => {
      return { was, name: copy, savedBy: record.id, rowid: "patina_rowid" };
    });
    this.#tables = [...own, ...saved.toReversed()]
      .filter(({ was }) => was.kind === "table")
      .map((one) => ({
        ...one,
        key: keyOf(former, one.name),
        columns: allColumnsOf(former, one.name).map(({ name }) => name),
      }))
      .filter(({ columns }) => columns.length > 0);
    this.#steps = stepsOf(snapshot);
    this.#present = new Map(localTablesOf(snapshot).map((one) => [one.name, this.#idOf(one)]));
    const known = new Set(stepsOf(former).map(({ id }) => id));
    this.#matchesNames = !this.#steps.some(({ id }) => known.has(id));
    this.#lastMissed = this.#steps.findLast(({ id, undoes }) => undoes === null && !known.has(id));
  }

  /**
   * The tables whose rows an undo may need, by the change that saves them. The snapshot cannot be relied on to list
   * them: a verified one has no undo data.
   */
  toSave(snapshot: Db): Map<string, Declared[]> {
    const kept = [...localTablesOf(snapshot), ...savedLocalTables(snapshot).map(({ was }) => was)]
      .filter(({ kind }) => kind === "table")
      .flatMap((table) => this.sourcesOf(table))
      .filter(({ columns, supplies }) => supplies.size === columns.length)
      .map(({ name }) => name);
    const found = new Map<string, Declared[]>();
    for (const { was, name, savedBy } of this.#tables.toReversed()) {
      const id = savedBy ?? (kept.includes(name) ? undefined : this.#lastMissed?.id);
      if (id !== undefined) found.set(id, [...(found.get(id) ?? []), was]);
    }
    return found;
  }

  /** Where the former file has rows for this table of the snapshot: the table itself first, then its saved rows, newest first. */
  sourcesOf(table: Declared): Source[] {
    const own = this.#tables.filter(({ savedBy }) => savedBy === null);
    const had = new Map(own.map(({ was }) => [was.name, this.#idOf(was)]));
    const id = this.#idOf(table);
    const name = this.#match(new Map(this.#present).set(table.name, id), had).get(table.name);
    return this.#tables
      .filter((one) => (one.savedBy === null ? one.name === name : this.#idOf(one.was) === id))
      .map((one) => {
        const columns = one.columns.filter((column) => column !== "patina_rowid");
        const wanted = this.#columnIds(table, columns);
        const pairs = this.#match(wanted, this.#columnIds(one.was, columns));
        return { ...one, supplies: new Map([...pairs].filter(([, was]) => columns.includes(was))) };
      });
  }

  /** The former name of each of `wanted` that has one. */
  #match(wanted: Ids, had: Ids): Map<string, string> {
    const names = new Map([...had].map(([name, id]) => [id, name]));
    const taken = new Set([...wanted.values()].map((id) => names.get(id)));
    const free = this.#matchesNames ? [...had.keys()].filter((name) => !taken.has(name)) : [];
    return new Map(
      [...wanted].flatMap(([name, id]) => {
        const was = names.get(id) ?? free.find((one) => foldCase(one) === foldCase(name));
        return was === undefined ? [] : [[name, was] as const];
      }),
    );
  }

  /** An undo assigns new ids, so the latest ones are compared. */
  #idOf(object: Declared): string {
    const table = idOfTable(object);
    return restoredBy(this.#steps, { table, columns: null })?.table ?? table;
  }

  /** @param otherwise the columns of a table that was created by AS SELECT, and so declares none */
  #columnIds(object: Declared, otherwise: readonly string[]): Ids {
    const table = idOfTable(object);
    const ids = [...declaredColumns(object)].map(([id, { name }]) => {
      return [name, restoredBy(this.#steps, { table, columns: [id] })?.columnOf(id) ?? id] as const;
    });
    return new Map(ids.length > 0 ? ids : otherwise.map((name) => [name, name]));
  }
}

function localTablesOf(db: Db): Declared[] {
  return storedSchema(db).filter(({ kind, local }) => local && kind === "table");
}

function stepsOf(db: Db): readonly SchemaStep[] {
  return hasSchemaTable(db) ? stepsIn(readSchemaRows(db)) : [];
}
