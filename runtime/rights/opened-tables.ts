/**
 * Corrects the authorizer's list of the tables that a statement reads. The authorizer also reports CTEs, which may
 * share the name of a table that is never read. And it omits a table that is joined by USING or NATURAL and not
 * mentioned otherwise. The bytecode is reliable, because it opens what it reads (sqlite.org/opcode.html).
 */
import type { DatabaseSync } from "node:sqlite";
import { foldCase } from "../../core/crdt/parse-schema.ts";

const mayName = /\bwith\b/i;
const mayHide = /\b(?:using|natural)\b/i;
const opens = new Set(["OpenRead", "OpenWrite", "ReopenIdx"]);
const explaining = /^\s*explain(?:\s+query\s+plan)?\b/i;

export class OpenedTables {
  readonly #copy: DatabaseSync;
  /** Table names in lower case, by the root page of the table or of one of its indexes. */
  readonly #byRoot = new Map<number, string>();
  /** Eponymous virtual tables and the schema's virtual tables. They have no root page. */
  readonly #modules: ReadonlySet<string>;
  /** Whether some view or trigger has CTEs, or joins that hide a table. */
  readonly #namesInSchema: boolean;
  readonly #hidesInSchema: boolean;

  /** @param copy an empty database with the schema and no authorizer yet. */
  constructor(copy: DatabaseSync) {
    this.#copy = copy;
    const objects = copy.prepare("SELECT type, tbl_name, rootpage, sql FROM sqlite_schema").all();
    for (const { tbl_name: table, rootpage } of objects) {
      if (rootpage !== 0) this.#byRoot.set(Number(rootpage), foldCase(String(table)));
    }
    const texts = objects.flatMap(({ type, sql }) => {
      return type === "view" || type === "trigger" ? [String(sql)] : [];
    });
    this.#namesInSchema = texts.some((text) => mayName.test(text));
    this.#hidesInSchema = texts.some((text) => mayHide.test(text));
    const modules = copy.prepare("SELECT name FROM pragma_module_list").all();
    const virtual = objects.filter(({ type, rootpage }) => type === "table" && rootpage === 0);
    const madeUp = [...modules.map(({ name }) => name), ...virtual.map((row) => row["tbl_name"])];
    this.#modules = new Set(madeUp.map((name) => foldCase(String(name))));
  }

  /** The tables that the statement may read. @param named the tables that the authorizer reported. */
  readBy(named: ReadonlySet<string>, sql: string): ReadonlySet<string> {
    const names = this.#namesInSchema || mayName.test(sql);
    const hides = this.#hidesInSchema || mayHide.test(sql);
    if (!names && !hides) return named;
    const opened = this.#openedBy(sql.replace(explaining, ""));
    if (opened === null) return named;
    const { read, written } = opened;
    const isRead = (table: string): boolean =>
      !names || read.has(table) || written.has(table) || this.#isVirtualOrBuiltIn(table);
    // A written table is scanned too, but that does not count as a read by the statement.
    const hidden = hides ? [...read].filter((table) => !written.has(table)) : [];
    return new Set([...[...named].filter(isRead), ...hidden]);
  }

  #isVirtualOrBuiltIn(table: string): boolean {
    return /^(?:sqlite_|pragma_)/.test(table) || this.#modules.has(table);
  }

  #openedBy(
    sql: string,
  ): { readonly read: ReadonlySet<string>; readonly written: ReadonlySet<string> } | null {
    try {
      const [read, written] = [new Set<string>(), new Set<string>()];
      for (const { opcode, p2, p3 } of this.#copy.prepare(`EXPLAIN ${sql}`).all()) {
        // `p3` is the database; 0 is `main`.
        if (p3 !== 0 || !opens.has(String(opcode))) continue;
        const table = this.#byRoot.get(Number(p2));
        if (table === undefined) continue;
        (opcode === "OpenWrite" ? written : read).add(table);
      }
      return { read, written };
    } catch {
      return null;
    }
  }
}
