/** Finds the defaults, views and triggers that depend on the clock or a time zone, so that a session can substitute its own. */
import { foldCase } from "../../../../../core/schema/parse-schema.ts";
import { type SchemaObject, targetOf } from "../../../../../core/schema/schema-source.ts";
import { isPunctuation } from "../../../../../core/sql/quoting.ts";
import {
  findClause,
  keywordAt,
  nameOf,
  textOf,
  wordsOf,
} from "../../../../../core/sql/token-lists.ts";
import type { PartialCopy } from "../../../../base/sqlite/partial-copy.ts";
import { convertsZone, dependsOnSession, marked, replaceMarked } from "../../marked-expressions.ts";
import { typeOfDeclared } from "../../types/types.ts";
import { currentTime } from "../defaults.ts";

export interface SessionView {
  readonly name: string;
  readonly columns: readonly string[];
  /** In SQLite's SQL, with the marks of `marked-expressions.ts`. */
  readonly query: string;
}

const lacksZone = (type: string): boolean => /^(?:date|time|timestamp)$/.test(type);

/**
 * A default with the marks that a session fills in; null if it is the same in every session.
 * @param text as SQLite's pragmas give it
 */
export function sessionDefaultOf(text: string | null, type: string): string | null {
  if (text === null) return null;
  if (dependsOnSession(`(${text})`)) return `(${text})`;
  // Both dialects have these keywords. SQLite's own functions, such as datetime('now'), mean UTC.
  const fits = /^current_time$/i.test(text) ? /^time(?:tz)?$/ : /^(?:date|timestamp(?:tz)?)$/;
  if (/^current_(?:date|time|timestamp)$/i.test(text) && fits.test(type))
    return marked({ kind: "clock", text }, text);
  const isInstant = type === "timestamptz" && text === currentTime("timestamp");
  return isInstant ? marked({ kind: "clock", text: "now()" }, text) : null;
}

export class SchemaClocks {
  readonly #copy: PartialCopy;
  readonly #relations: ReadonlyMap<string, SchemaObject>;
  readonly #triggers: ReadonlyMap<string, readonly SchemaObject[]>;

  constructor(objects: readonly SchemaObject[], copy: PartialCopy) {
    this.#copy = copy;
    const relations = objects.filter(({ kind }) => kind === "table" || kind === "view");
    this.#relations = new Map(relations.map((one) => [foldCase(one.name), one]));
    const triggers = objects.filter(({ kind }) => kind === "trigger");
    this.#triggers = Map.groupBy(triggers, (one) => foldCase(targetOf(one)));
  }

  /** The view and those that it reads, if any of them has marks that a session fills in. */
  sessionViews(name: string): SessionView[] {
    const views = this.#viewsOf(name);
    if (!views.some(({ sql }) => dependsOnSession(sql))) return [];
    return views.map((view) => {
      const tokens = wordsOf(view.sql);
      const query = tokens.slice(findClause(tokens, 0, "AS") + 1);
      const columns = this.#copy.columnsOf(view.name).map((column) => column.name);
      return { name: view.name, columns, query: textOf(view.sql, query) };
    });
  }

  /**
   * Names a view that is read with this relation, or a trigger that a write to it may fire, in which SQLite takes the
   * time in UTC where PostgreSQL would take the session's. Null if there is none.
   */
  utcClock(name: string): string | null {
    const isView = this.#relations.get(foldCase(name))?.kind === "view";
    const objects = isView ? this.#viewsOf(name) : this.#triggersOf(name);
    const found = objects.find((one) => this.#hasKeyword(one) || this.#usesDefault(one));
    return found === undefined ? null : `${found.kind} "${found.name}"`;
  }

  #viewsOf(name: string): SchemaObject[] {
    const first = this.#relations.get(foldCase(name));
    const views = new Set(first?.kind === "view" ? [first] : []);
    for (const view of views)
      for (const one of this.#namedBy(view)) if (one.kind === "view") views.add(one);
    return [...views];
  }

  #triggersOf(table: string): SchemaObject[] {
    const triggers = new Set(this.#triggers.get(foldCase(table)));
    for (const trigger of triggers) {
      for (const { name } of this.#namedBy(trigger, ["INTO", "UPDATE"]))
        for (const next of this.#triggers.get(foldCase(name)) ?? []) triggers.add(next);
    }
    return [...triggers];
  }

  /** @param after the keywords before the names that count. By default, all that are not qualified do. */
  #namedBy({ tokens }: SchemaObject, after?: readonly string[]): SchemaObject[] {
    return tokens.flatMap((token, i) => {
      const counts =
        after?.includes(keywordAt(tokens, i - 1)) ?? !isPunctuation(tokens[i - 1], ".");
      return (counts && this.#relations.get(foldCase(nameOf(token) ?? ""))) || [];
    });
  }

  /** CURRENT_TIMESTAMP is an instant, so the zone matters only if it meets a column that has none. */
  #hasKeyword(object: SchemaObject): boolean {
    const tokens = wordsOf(
      replaceMarked(object.sql, ({ kind }) => (kind === "clock" ? "0" : null)),
    );
    const words = new Set(tokens.map((_, at) => keywordAt(tokens, at)));
    if (words.has("CURRENT_DATE") || words.has("CURRENT_TIME")) return true;
    if (!words.has("CURRENT_TIMESTAMP")) return false;
    const names = new Set(tokens.map((token) => foldCase(nameOf(token) ?? "")));
    const inserted = this.#namedBy(object, ["INTO"]);
    return this.#namedBy(object).some((relation) =>
      this.#copy
        .columnsOf(relation.name)
        .filter(({ name }) => inserted.includes(relation) || names.has(foldCase(name)))
        .some(({ type }) => lacksZone(typeOfDeclared(type).name)),
    );
  }

  /** A trigger's INSERT gets its defaults from SQLite. */
  #usesDefault(object: SchemaObject): boolean {
    return this.#namedBy(object, ["INTO"]).some((table) =>
      this.#copy.columnsOf(table.name).some(({ name, type, dflt_value: text }) => {
        if (object.tokens.some((token) => nameOf(token) === name)) return false;
        const typeName = typeOfDeclared(type).name;
        const sql = sessionDefaultOf(text, typeName);
        return sql !== null && (convertsZone(sql) || lacksZone(typeName));
      }),
    );
  }
}
