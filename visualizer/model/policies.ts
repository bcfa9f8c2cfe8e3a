import { parseSchema } from "../../core/schema/parse-schema.ts";
import type { MergePolicy, TableSchema } from "../../core/crdt/schema.ts";
import type { Trace } from "./trace.ts";

/**
 * The merge policies in the trace's schema. A schema that does not parse leaves everything at
 * last-writer-wins.
 */
export class Policies {
  readonly #tables = new Map<string, TableSchema>();

  constructor(trace: Trace) {
    const parsed = parseSchema(trace.header.schema);
    if (parsed.ok) for (const table of parsed.tables) this.#tables.set(table.name, table);
  }

  get tables(): TableSchema[] {
    return [...this.#tables.values()];
  }

  table(name: string): TableSchema | undefined {
    return this.#tables.get(name);
  }

  /** By index in `columns`: the merge policy. */
  of(table: string, columns: readonly string[]): MergePolicy[] {
    const schema = this.#tables.get(table);
    return columns.map(
      (name) => schema?.columns.find((column) => column.name === name)?.policy ?? "lww",
    );
  }

  /** The name of a column's custom policy, if it has one. */
  custom(table: string, column: string): string | undefined {
    return this.table(table)?.columns.find(({ name }) => name === column)?.customPolicy;
  }
}
