/**
 * Finds every refused statement in schema files. The store stops at the first refusal, so this removes that statement
 * and retries until the rest is accepted.
 */
import { foldCase } from "../../../core/schema/parse-schema.ts";
import { SchemaRefusedError } from "../../engine/store/schema/schema-refusal.ts";
import {
  formatRefusal,
  type SchemaRefusal,
  type SchemaSource,
  splitSchema,
  statementAt,
} from "../../../core/schema/schema-source.ts";

/** Further refusals would only be repetitive. */
const maxReported = 50;

/**
 * @param stored the database's current `CREATE` statements. If a change to an object is refused, its stored form is
 *   used to check the rest.
 * @param apply throws SchemaRefusedError for the first refusal
 * @returns the refusals, one line each
 */
export function schemaRefusals(
  sources: readonly SchemaSource[],
  stored: readonly string[],
  apply: (sources: readonly SchemaSource[]) => void,
): string[] {
  const reported: string[] = [];
  const without = new Without(sources, stored);
  for (let tries = 0; tries < maxReported; tries++) {
    try {
      apply(without.sources);
      break;
    } catch (error) {
      if (!(error instanceof SchemaRefusedError)) throw error;
      const { refusal } = error;
      const line = formatRefusal(refusal);
      // If several statements share a line, the wrong one may have been removed, so a refusal can repeat.
      if (!without.explains(refusal) && !reported.includes(line)) reported.push(line);
      if (!without.take(refusal)) break;
    }
  }
  return reported;
}

/** Schema files without the statements that were refused. */
class Without {
  sources: readonly SchemaSource[];
  readonly #stored = new Map<string, string>();
  readonly #removed = new Set<string>();

  constructor(sources: readonly SchemaSource[], stored: readonly string[]) {
    this.sources = sources;
    const split = splitSchema(stored.map((text, i) => ({ name: `stored ${i}`, text })));
    if (!split.ok) return;
    for (const { name, sql } of split.objects) this.#stored.set(foldCase(name), sql);
  }

  /** Whether the refusal only says that an object removed earlier is missing. */
  explains({ why, needs }: SchemaRefusal): boolean {
    // The pattern matches SQLite's own error messages.
    const missing = needs ?? /no such (?:table|column|view): (?:main\.)?(.+)$/.exec(why)?.[1];
    return missing !== undefined && this.#removed.has(foldCase(missing));
  }

  /** Removes the refused statement, or restores its stored form. @returns false if the statement is not found. */
  take({ source: name, line, omitted }: SchemaRefusal): boolean {
    if (omitted !== undefined) return this.#restoreStored(omitted);
    const at = this.sources.findIndex((source) => source.name === name);
    const source = this.sources[at];
    if (source === undefined) return false;
    const found = statementAt(source.text, line);
    if (found === null) return false;
    const { from, to } = found;
    const object = found.name === null ? null : foldCase(found.name);
    const before = object === null ? undefined : this.#stored.get(object);
    const text = source.text.slice(from, to);
    if (before === text) return false;
    if (object !== null && before === undefined) this.#removed.add(object);
    // Keep the line count, so that the next refusal has the right line number.
    const lines = "\n".repeat(text.split("\n").length - 1);
    const rest = source.text.slice(0, from) + lines + source.text.slice(to);
    this.sources = this.sources.with(at, { name, text: rest });
    if (before !== undefined && object !== null) this.#restoreStored(object);
    return true;
  }

  #restoreStored(name: string): boolean {
    const sql = this.#stored.get(foldCase(name));
    if (sql === undefined) return false;
    this.sources = [...this.sources, { name: "the database", text: sql }];
    return true;
  }
}
