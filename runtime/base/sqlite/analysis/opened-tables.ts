/**
 * Corrects the list that SQLite's authorizer gives of the tables that a statement reads. The authorizer also reports CTEs, which
 * may share the name of a table that is never read. And it omits a table that is joined by USING or NATURAL and not mentioned
 * otherwise. The bytecode is reliable, because it opens what it reads (sqlite.org/opcode.html).
 */
import type { DatabaseSync } from "node:sqlite";
import { unlessThrown } from "../../../../core/base/unless-thrown.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteName } from "../../../../core/sql/quoting.ts";
import { eachPart } from "../../../../core/sql/sql-text.ts";
import { explain, type Program } from "./bytecode.ts";
import type { Db } from "../db.ts";

/** A view or a trigger. */
export interface Definition {
  readonly type: string;
  readonly name: string;
  /** The table that a trigger is on. */
  readonly table: string;
  readonly sql: string;
}

const mayName = /\bwith\b/i;
const mayHide = /\b(?:using|natural)\b/i;
const opens = new Set(["OpenRead", "OpenWrite", "ReopenIdx"]);
/** The tokens that can precede the name of a table that is read. */
const beforeSource = new Set(["from", "join", "in", ",", "("]);
const explaining = new Set(["explain", "query", "plan"]);
/** Table-valued functions that SQLite lists as modules only after their first use. */
const madeOnDemand = /^(?:pragma|jsonb?)_/;
/** The root page of `sqlite_schema`, in every database. */
const schemaRoot = 1;

/** What the authorizer reported. Both include views. */
interface Reported {
  readonly reads: ReadonlySet<string>;
  readonly writes: ReadonlySet<string>;
}

export class OpenedTables {
  readonly #copy: DatabaseSync;
  /** Table names in lower case, by the root page of the table or of one of its indexes. */
  readonly #byRoot = new Map([[schemaRoot, "sqlite_schema"]]);
  /** Eponymous virtual tables and the schema's virtual tables. They have no root page. */
  readonly #virtual: ReadonlySet<string>;
  /** Views by their folded name, and triggers by that of their table. */
  readonly #views: ReadonlyMap<string, readonly Definition[]>;
  readonly #triggers: ReadonlyMap<string, readonly Definition[]>;
  /** Whether some view or trigger may have a CTE (`#namesInSchema`), or a USING or NATURAL join (`#hidesInSchema`). */
  readonly #namesInSchema: boolean;
  readonly #hidesInSchema: boolean;

  /** @param copy an empty database that has the schema, and has no authorizer yet. */
  constructor(copy: DatabaseSync, definitions: readonly Definition[]) {
    this.#copy = copy;
    const objects = copy.prepare("SELECT type, tbl_name, rootpage FROM sqlite_schema").all();
    for (const { tbl_name: table, rootpage } of objects) {
      if (rootpage !== 0) this.#byRoot.set(Number(rootpage), foldCase(String(table)));
    }
    const byTable = (kind: string): Map<string, Definition[]> =>
      Map.groupBy(
        definitions.filter(({ type }) => type === kind),
        ({ table }) => foldCase(table),
      );
    this.#views = byTable("view");
    this.#triggers = byTable("trigger");
    this.#namesInSchema = definitions.some(({ sql }) => mayName.test(sql));
    this.#hidesInSchema = definitions.some(({ sql }) => mayHide.test(sql));
    const modules = copy.prepare("SELECT name FROM pragma_module_list").all();
    const virtual = objects.filter(({ type, rootpage }) => type === "table" && rootpage === 0);
    const names = [...modules.map(({ name }) => name), ...virtual.map((row) => row["tbl_name"])];
    this.#virtual = new Set(names.map((name) => foldCase(String(name))));
  }

  /** The tables that the statement reads; null if its bytecode opens something that cannot be identified. */
  readBy(sql: string, { reads, writes }: Reported): ReadonlySet<string> | null {
    const names = this.#namesInSchema || mayName.test(sql);
    const hides = this.#hidesInSchema || mayHide.test(sql);
    if (!names && !hides) return reads;
    const { sources, joined } = this.#sourcesOf(sql, writes);
    const opened = this.#openedBy(sql, sources.union(writes));
    if (opened === null) return null;
    const { read, written } = opened;
    const named = [...reads].filter((table) => !names || read.has(table) || written.has(table));
    // An UPDATE or DELETE scans its own table. That counts as a read only if a join names the table as well.
    const isScan = (table: string): boolean =>
      (written.has(table) || writes.has(table)) && !joined.has(table);
    return new Set([...named, ...(hides ? [...read].filter((table) => !isScan(table)) : [])]);
  }

  /**
   * Finds the names that may be tables in the statement, its views and its triggers.
   * @returns `sources`: all these names. `joined`: those that occur in SQL with USING or NATURAL.
   */
  #sourcesOf(sql: string, writes: ReadonlySet<string>): Record<"sources" | "joined", Set<string>> {
    const [sources, joined] = [new Set<string>(), new Set<string>()];
    const triggers = [...writes].flatMap((table) => this.#triggers.get(table) ?? []);
    const views = [...writes].flatMap((table) => this.#views.get(table) ?? []);
    const texts = new Set([sql, ...[...triggers, ...views].map((one) => one.sql)]);
    // The loop also visits the texts that it adds.
    for (const text of texts) {
      const hides = mayHide.test(text);
      for (const name of sourceNames(text)) {
        sources.add(name);
        if (hides) joined.add(name);
        for (const view of this.#views.get(name) ?? []) texts.add(view.sql);
      }
    }
    return { sources, joined };
  }

  #openedBy(
    sql: string,
    sources: ReadonlySet<string>,
  ): Record<"read" | "written", Set<string>> | null {
    const program = this.#programOf(withoutExplain(sql));
    if (program === null) return null;
    const [read, written] = [new Set<string>(), new Set<string>()];
    let byAddress: ReadonlyMap<string | null, string> | null = null;
    for (const { opcode, p2, p4 } of program) {
      const isVirtual = opcode === "VOpen";
      if (!isVirtual && !opens.has(opcode)) continue;
      const table = isVirtual
        ? (byAddress ??= this.#byAddress(sources)).get(p4)
        : this.#byRoot.get(p2);
      if (table === undefined) return null;
      (opcode === "OpenWrite" ? written : read).add(table);
    }
    return { read, written };
  }

  /** Bytecode identifies a virtual table by its address in memory, so each candidate is opened once for comparison. */
  #byAddress(names: ReadonlySet<string>): ReadonlyMap<string | null, string> {
    const found = new Map<string | null, string>();
    for (const name of names) {
      if (!this.#virtual.has(name) && !madeOnDemand.test(name)) continue;
      if (this.#views.has(name)) continue;
      const program = this.#programOf(`SELECT 1 FROM ${quoteName(name)}`);
      const open = program?.find(({ opcode }) => opcode === "VOpen");
      if (open !== undefined) found.set(open.p4, name);
    }
    return found;
  }

  #programOf(sql: string): Program | null {
    return unlessThrown(() => explain(this.#copy, sql)(), null);
  }
}

/** The tables that a statement opens: by itself, and with its triggers and foreign keys. */
export type TablesUsed = Readonly<Record<"direct" | "all", ReadonlySet<string>>>;

export function tablesUsed(db: Db, program: Program): TablesUsed {
  const tableAt = db.prepare("SELECT tbl_name FROM main.sqlite_schema WHERE rootpage = ?").pluck();
  const used = { direct: new Set<string>(), all: new Set<string>() };
  // The programs of triggers follow that of the statement, and each begins with Init.
  let programs = 0;
  for (const { opcode, p2, p3 } of program) {
    if (opcode === "Init") programs++;
    const name = opens.has(opcode) && p3 === 0 ? tableAt.get(p2) : undefined;
    if (typeof name !== "string") continue;
    used.all.add(name);
    if (programs === 1) used.direct.add(name);
  }
  return used;
}

/** The tables whose existing rows a statement or its triggers read, change or drop. An INSERT alone does none of these. */
export function tablesVisited(db: Db, program: Program): string[] {
  const roots = new Set<number>();
  const rootOfCursor = new Map<number, number>();
  for (const { opcode, p1, p2, p3 } of program) {
    if (opcode === "Init") rootOfCursor.clear();
    else if (opcode === "OpenWrite" && p3 === 0) rootOfCursor.set(p1, p2);
    else if (opcode === "OpenRead" && p3 === 0) roots.add(p2);
    else if ((opcode === "Clear" && p2 === 0) || (opcode === "Destroy" && p3 === 0)) roots.add(p1);
    else if (/^(Rewind|Last|Seek(Rowid|[GL][ET]))$/.test(opcode) && rootOfCursor.has(p1))
      roots.add(rootOfCursor.get(p1) as number);
  }
  const tableAt = db.prepare("SELECT tbl_name FROM main.sqlite_schema WHERE rootpage = ?").pluck();
  return [...roots].flatMap((root) => tableAt.all(root) as string[]);
}

/** The statement without leading semicolons, comments and EXPLAIN [QUERY PLAN], none of which may follow an EXPLAIN. */
export function withoutExplain(sql: string): string {
  let start = -1;
  eachPart(sql, (text, at) => {
    if (start < 0 && !explaining.has(foldCase(text))) start = at;
  });
  return sql.slice(Math.max(start, 0));
}

/** The folded names in positions where a table can be read. This includes some columns, but no targets of writes. */
function sourceNames(sql: string): ReadonlySet<string> {
  const names = new Set<string>();
  let [last, isSource] = ["", false];
  const take = (text: string, isQuoted: boolean): void => {
    const name = foldCase(text);
    if (isSource) names.add(name);
    const isSchema = isSource && (name === "main" || name === "temp");
    isSource = isSchema || (!isQuoted && beforeSource.has(name) && last !== "delete");
    last = isQuoted ? "" : name;
  };
  eachPart(
    sql,
    (text) => take(text, false),
    (text) => take(text, true),
  );
  return names;
}
