/** Changes an existing table in place: new columns, other CHECKs, and definitions that leave every value as it is. */
import Database from "better-sqlite3";
import { idOf, type TableSchema } from "../../../../core/crdt/schema.ts";
import { type Value, valuesEqual } from "../../../../core/crdt/value.ts";
import { closing } from "../../../base/closing.ts";
import type { Engine } from "../database/engine.ts";
import { checkExpressions } from "../../../base/sqlite/text/check-expressions.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { type SchemaObject, splitSchema } from "../../../../core/schema/schema-source.ts";
import { birthsAfter } from "../tables/table-plan.ts";
import {
  addColumns,
  changeChecks,
  fillVaryingDefaults,
  redefine,
  workOutColumns,
} from "./add-columns.ts";
import { literal } from "./aside-schema.ts";
import { countDefaults, hasUnwritten, losesNulls } from "./column-contents.ts";
import { defaultClause, givesNull } from "./expression-defaults.ts";
import { withKeyNotNull } from "./key-not-null.ts";
import { essenceOf } from "./loose-definitions.ts";
import { type Obstacle, type Redefined, tableDiff } from "./schema-diff.ts";
import { attempt, refuseObject } from "./schema-refusal.ts";
import { formatBirths, parseBirths, type StoredObject } from "./stored-objects.ts";

/** Makes a change that existing rows may block, and moves those rows out of the table. @param before its former columns. */
export type DespiteRows = (
  object: SchemaObject,
  schema: TableSchema,
  before: TableSchema,
  change: () => void,
) => void;

export class TableAlterer {
  readonly #engine: Engine;
  readonly #despiteRows: DespiteRows;
  readonly #isForCluster: boolean;

  /** @param isForCluster all nodes make the change, so defaults, NOT NULL and foreign keys may change if the rows allow it */
  constructor(engine: Engine, isForCluster: boolean, despiteRows: DespiteRows) {
    this.#isForCluster = isForCluster;
    this.#engine = engine;
    this.#despiteRows = despiteRows;
  }

  /** Alters the table from `stored` to the definition `object`. @param schema null for a local table. @throws SchemaRefusedError */
  alter(object: SchemaObject, stored: StoredObject, schema: TableSchema | null): void {
    // The comment may have come before the statement, and so be missing from its stored text.
    const text = stored.local === 1 ? `/* patina: local */ ${stored.sql}` : stored.sql;
    const now = splitSchema([{ name: "stored", text }]);
    const before = now.ok ? now.objects[0] : undefined;
    if (before === undefined)
      throw new Error(`could not parse the stored definition of table ${stored.name}`);
    const diff = tableDiff(before, object, this.#isForCluster);
    if (diff.type === "refused") refuseObject(object, whyIn(object, diff));
    const { added, dropped } = diff.checks;
    const isRewritten = diff.redefined.length + added.length + dropped.length > 0;
    if (isRewritten) this.#refuseInvalidSql(object);
    const definitions = diff.redefined.map((one) => this.#definitionInPlace(object, one, schema));
    if (definitions.length > 0) {
      const checks = diff.redefined.map((one) => this.#checkRows(object, one, schema));
      attempt(object, () => redefine(this.#engine.db, object.name, definitions));
      for (const check of checks) check?.();
    }
    // A CHECK added in the same change may refer to a new column.
    if (diff.added.length > 0) this.#addColumns(object, diff.added, schema);
    if (added.length + dropped.length > 0)
      attempt(object, () => changeChecks(this.#engine.db, object.name, diff.checks));
    if (isRewritten && schema === null) this.#refuseViolatedChecks(object);
    const births =
      schema === null
        ? "[]"
        : formatBirths(birthsAfter(parseBirths(stored.since), schema, this.#engine.lastId));
    this.#engine.db
      .prepare("UPDATE patina_object SET sql = ?, since = ? WHERE n = ?")
      .run(object.sql, births, stored.n);
  }

  /**
   * Tries the statement on an empty database. SQLite would notice errors in the edited text only when it reloads the
   * schema.
   */
  #refuseInvalidSql(object: SchemaObject): void {
    using db = closing(new Database(":memory:"));
    attempt(object, () => db.exec(object.sql));
  }

  /** Refuses CHECKs that existing rows break: local tables allow no exceptions. */
  #refuseViolatedChecks(object: SchemaObject): void {
    const { db } = this.#engine;
    for (const { sql } of checkExpressions(object.sql)) {
      const broken = db.prepare(
        `SELECT 1 FROM ${quoteName(object.name)} WHERE NOT (${sql}) LIMIT 1`,
      );
      attempt(object, () => {
        if (broken.get() !== undefined)
          throw new Error(`an existing row violates CHECK (${sql}); correct it first`);
      });
    }
  }

  /**
   * Checks that a column's definition can change in place, and returns it. Rows that were inserted without the column
   * must keep the same value. Key columns must keep their type, and columns of local tables also their NOT NULL.
   */
  #definitionInPlace(
    object: SchemaObject,
    { column, was, sql, obstacle }: Redefined,
    schema: TableSchema | null,
  ): string {
    const plan = this.#engine.plans.get(object.name);
    const valueIn = (table: TableSchema | undefined): Value =>
      table?.columns.find(({ name }) => name === column)?.defaultValue ?? null;
    const before = plan?.schema.columns.findIndex(({ name }) => name === column) ?? -1;
    const isKey = plan?.schema.keyColumns.includes(before) ?? true;
    const isFixed = schema === null || isKey;
    const keeps = {
      type: isFixed || schema.strict,
      notNull: schema === null,
      references: !this.#isForCluster,
    };
    if (essenceOf(was, keeps) !== essenceOf(sql, keeps))
      refuseObject(object, whyIn(object, obstacle));
    const sameDefault = defaultIn(was) === defaultIn(sql) || (givesNull(was) && givesNull(sql));
    if (schema === null || plan === undefined) {
      if (!sameDefault) refuseObject(object, whyIn(object, obstacle));
    } else if (!this.#isForCluster) {
      const [value, next] = [valueIn(plan.schema), valueIn(schema)];
      // Rows with no value in the column show the default, which must be the same on all nodes.
      if (!valuesEqual(value, next)) {
        const loosened = next === null && defaultIn(was) === undefined && sameDefault;
        const mend = loosened
          ? `write DEFAULT ${literal(this.#engine.db, value)} where NOT NULL was`
          : "restore the DEFAULT and give the value in the INSERT, or add a column with another name";
        refuseObject(object, `${obstacle.problem}; ${mend}`);
      }
      const isOld = (plan.births.get(idOfColumn(plan.schema, column))?.since ?? 0) === 0;
      if (!sameDefault && !givesNull(was) && !isOld) refuseObject(object, whyIn(object, obstacle));
    }
    return schema === null ? sql : withKeyNotNull(sql, schema, column);
  }

  /** Refuses a definition under which a row would change. @returns the rest of the check, to run after the change */
  #checkRows(
    object: SchemaObject,
    { column, was, sql, obstacle }: Redefined,
    schema: TableSchema | null,
  ): (() => void) | null {
    const { db, plans } = this.#engine;
    const plan = plans.get(object.name);
    const [from, to] = [plan?.schema, schema].map((table) =>
      table?.columns.find(({ name }) => name === column),
    );
    if (!this.#isForCluster || plan === undefined || from === undefined || to === undefined)
      return null;
    const refuse = () => refuseObject(object, whyIn(object, obstacle));
    if (losesNulls(db, plan, from, to)) refuse();
    if (!valuesEqual(from.defaultValue, to.defaultValue) && hasUnwritten(db, plan, from)) refuse();
    const wasAdded = (plan.births.get(idOf(from))?.since ?? 0) > 0;
    if (!wasAdded || defaultIn(was) === defaultIn(sql) || (givesNull(was) && givesNull(sql)))
      return null;
    const count = countDefaults(db, plan, from);
    return () => {
      if (count > 0 && countDefaults(db, plan, from) !== count) refuse();
    };
  }

  #addColumns(object: SchemaObject, added: readonly string[], schema: TableSchema | null): void {
    const add = () => addColumns(this.#engine.db, object.name, added);
    const plan = this.#engine.plans.get(object.name);
    if (schema === null || plan === undefined) {
      attempt(object, () => {
        add();
        fillVaryingDefaults(this.#engine.db, object.name, added);
      });
      return;
    }
    this.#despiteRows(object, schema, plan.schema, () => {
      add();
      workOutColumns(this.#engine.db, object.name);
    });
  }
}

/**
 * The message for a change that cannot be made in place. Adds that local tables are never rewritten, if that would have
 * helped.
 */
function whyIn({ local }: SchemaObject, { problem, advice, needsRewrite }: Obstacle): string {
  const never = local && needsRewrite ? ", and local tables are never rewritten" : "";
  return `${problem}${never}; ${advice}`;
}

function idOfColumn({ columns }: TableSchema, name: string): string {
  const column = columns.find((one) => one.name === name);
  return column === undefined ? name : idOf(column);
}

function defaultIn(definition: string): string | undefined {
  return defaultClause(definition)?.expression;
}
