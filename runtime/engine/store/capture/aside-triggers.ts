/**
 * Extends the user's triggers to rows that "stand aside": rows that a merge keeps in a separate table, as after a UNIQUE conflict.
 * A table's triggers also fire for its aside rows, and a trigger's UPDATE or DELETE also applies to the target's aside rows. This
 * is done by TEMP triggers, which exist only while rows stand aside.
 */
import { foldCase, parseSchema } from "../../../../core/schema/parse-schema.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { columnNames } from "../../../base/sqlite/table-info.ts";
import { storedSchema } from "../file/stored-statements.ts";
import { isPunctuation, quoteName } from "../../../../core/sql/quoting.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";
import { edited, replacing } from "../../../../core/sql/sql-edits.ts";
import { wordsOf } from "../../../../core/sql/token-lists.ts";
import { outlineWrite } from "../../../../core/sql/outline-write.ts";
import { outlineTrigger } from "../../../../core/sql/outline-create.ts";
import {
  readTrigger,
  type TriggerStatement,
  type TriggerText,
} from "../../../base/sqlite/text/trigger-text.ts";
import { guardedTrigger } from "../../../base/sqlite/text/user-trigger.ts";
import { tablesFiringTriggers } from "../tables/reentrant-tables.ts";
import { lastKeysInTrigger } from "../tables/last-key.ts";
import { askInTrigger, keyedTables } from "../tables/keyless-insert.ts";
import { asideNameOf, type TablePlan } from "../tables/table-plan.ts";

/** Creates the TEMP triggers, and returns their names. @param plans the descriptors of the tables that have rows standing aside */
export function makeAsideTriggers(db: Db, plans: Iterable<TablePlan>): string[] {
  const objects = storedSchema(db);
  const triggers = objects.filter(({ kind }) => kind === "trigger");
  if (triggers.length === 0) return [];
  const making = new Making(db, objects, plans);
  for (const object of triggers) making.make(object);
  return making.names;
}

class Making {
  readonly names: string[] = [];
  readonly #db: Db;
  /** Aside table names, by case-folded table name. */
  readonly #asides: ReadonlyMap<string, string>;
  readonly #virtual: ReadonlySet<string>;
  readonly #stirring: ReadonlySet<string>;
  readonly #find: ReturnType<typeof keyedTables>;

  constructor(db: Db, objects: readonly SchemaObject[], plans: Iterable<TablePlan>) {
    this.#db = db;
    const names = [...plans].map(({ schema }) => schema.name);
    this.#asides = new Map(names.map((name) => [foldCase(name), asideNameOf(name)]));
    const virtual = objects.filter(({ kind }) => kind === "virtual");
    this.#virtual = new Set(virtual.map(({ name }) => foldCase(name)));
    const stirring = [...tablesFiringTriggers(db)];
    this.#stirring = new Set([...stirring, ...stirring.map(asideNameOf)]);
    const tables = objects.filter(({ kind, local }) => kind === "table" && !local);
    const parsed = parseSchema(tables.map(({ sql }) => sql));
    this.#find = keyedTables(db, parsed.ok ? parsed.tables : []);
  }

  make(object: SchemaObject): void {
    const text = readTrigger(object);
    if (text === null) return;
    // Virtual tables do not index rows that stand aside.
    const own = text.statements.filter(({ writes }) => !this.#virtual.has(writes ?? ""));
    const reaching = own.flatMap((statement) => this.#rewriteForAside(statement) ?? []);
    if (reaching.length > 0) this.#create(object, text.head, reaching);
    const aside = this.#asides.get(text.table);
    if (text.insteadOf || text.onInsert || aside === undefined || own.length === 0) return;
    const all = own.flatMap((statement) => [
      statement.sql,
      ...(this.#rewriteForAside(statement) ?? []),
    ]);
    this.#create(object, headOn(object.sql, aside), all);
  }

  /** The statement rewritten for the aside table; null if it cannot affect aside rows. */
  #rewriteForAside({ sql, writes }: TriggerStatement): readonly string[] | null {
    const aside = this.#asides.get(writes ?? "");
    const tokens = wordsOf(sql);
    const write = outlineWrite(tokens);
    if (aside === undefined || write === null || write.verb === "INSERT") return null;
    const edits = [replacing(write.target, quoteName(aside))];
    let isRead = false;
    tokens.forEach((token, i) => {
      if (i < write.bodyAt || token.kind !== "name" || foldCase(token.name) !== writes) return;
      if (isPunctuation(tokens[i + 1], ".")) edits.push(replacing([token], quoteName(aside)));
      else isRead = true;
    });
    // If the statement also reads the table, the tokens do not show which use a qualified column means.
    return isRead && edits.length > 1 ? null : [edited(sql, edits)];
  }

  #create(object: SchemaObject, head: string, statements: readonly string[]): void {
    const body = statements.map((statement) => `${statement};`).join(" ");
    const sql = `CREATE TRIGGER ${quoteName(object.name)} ${head} ${body} END`;
    const tokens = wordsOf(sql);
    const guarded = guardedTrigger({ ...object, sql, tokens }, this.#stirring);
    const name = `patina_aside_trigger_${this.names.length}`;
    const withKeys = lastKeysInTrigger(this.#db, guarded, this.#find);
    const rest = askInTrigger(withKeys, this.#find).slice(tokens[2]?.end);
    this.#db.exec(`CREATE TEMP TRIGGER ${name}${rest}`);
    const table = readTrigger({ ...object, sql, tokens });
    if (table !== null && this.#compiles(table)) this.names.push(name);
    else this.#db.exec(`DROP TRIGGER temp.${name}`);
  }

  /** Whether the trigger compiles. It does not if it uses a column that the aside table lacks. */
  #compiles({ table, onInsert, onDelete }: TriggerText): boolean {
    const names = columnNames(this.#db, table);
    const set = names.map((name) => `${quoteName(name)} = ${quoteName(name)}`);
    const target = `main.${quoteName(table)}`;
    try {
      if (onInsert) this.#db.prepare(`INSERT INTO ${target} DEFAULT VALUES`);
      else if (onDelete) this.#db.prepare(`DELETE FROM ${target}`);
      else this.#db.prepare(`UPDATE ${target} SET ${set.join(", ")}`);
      return true;
    } catch {
      return false;
    }
  }
}

/** The trigger's head, rewritten to be on another table. */
function headOn(sql: string, table: string): string {
  const { head, target } = outlineTrigger(wordsOf(sql));
  const upToBody = sql.slice(0, head.at(-1)?.end);
  return edited(upToBody, [replacing(target, `main.${quoteName(table)}`)]).slice(head[0]?.at);
}
