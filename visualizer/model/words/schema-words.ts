/** What a commit does to the cluster's schema, in words, read from its rows (`core/schema/schema-rows.ts`). */
import { memoizeWeakly } from "../../../core/base/memoize.ts";
import { canaryKind } from "../../../core/schema/canary.ts";
import { objectKinds, schemaTable } from "../../../core/schema/schema-rows.ts";
import { Policies } from "../policies.ts";
import { sideObject, type Trace } from "../trace.ts";

const maxPhrases = 3;
const schemaKinds: ReadonlySet<string> = new Set([...objectKinds, "column", "constraint"]);

/** By version id, for those that change the schema: "adds column note to kv". */
export const schemaChanges = memoizeWeakly(readChanges);

function readChanges(trace: Trace): ReadonlyMap<number, string> {
  const { rows, versions } = trace;
  const changes = new Map<number, string>();
  const table = rows.tables.findIndex(({ name }) => name === schemaTable);
  if (table < 0) return changes;
  const writers = new Set<number>();
  for (let row = 0; row < rows.count; row++) {
    if (rows.table[row] !== table) continue;
    for (const v of rows.writeVersion.subarray(rows.writeStart[row], rows.writeStart[row + 1]))
      writers.add(v);
  }
  const narrator = new Narrator(new Policies(trace));
  const commitOf = (v: number): number => versions.commit[v] as number;
  for (const version of [...writers].sort((a, b) => commitOf(a) - commitOf(b))) {
    const written = sideObject(trace, versions.side[version] as number)["changes"] as Change[];
    const text = narrator.tell(written.filter(([name]) => name === schemaTable).map(rowOf));
    if (text !== null) changes.set(version, text);
  }
  return changes;
}

type Change = readonly [string, readonly unknown[], number, readonly [string, unknown][]];

interface Row {
  readonly kind: string;
  readonly owner: string;
  readonly id: string;
  readonly cells: ReadonlyMap<string, unknown>;
}

function rowOf([, [kind, owner, id], , cells]: Change): Row {
  return { kind: String(kind), owner: String(owner), id: String(id), cells: new Map(cells) };
}

/** Follows the names of tables and columns from change to change: rows have only their ids. */
class Narrator {
  /** The schema with which the trace begins. */
  readonly #first: Policies;
  readonly #names = new Map<string, string>();

  constructor(first: Policies) {
    this.#first = first;
  }

  /** @returns null for rows that are not part of the schema */
  tell(rows: readonly Row[]): string | null {
    const told = rows.filter(({ kind }) => kind === canaryKind || schemaKinds.has(kind));
    if (told.length === 0) return null;
    const newTables = told.filter((row) => row.owner === "" && this.#isNew(row));
    const phrases = told
      .filter(({ owner }) => !newTables.some(({ id }) => id === owner))
      .flatMap((row) => this.#phrase(row) ?? []);
    for (const { kind, owner, id, cells } of told)
      if (cells.has("name")) this.#names.set(`${kind} ${owner} ${id}`, String(cells.get("name")));
    if (phrases.length === 0) return "the cluster adopts it unchanged";
    const more = phrases.length - maxPhrases;
    return phrases.slice(0, maxPhrases).join(", ") + (more > 0 ? ` and ${more} more` : "");
  }

  #phrase(row: Row): string | null {
    const { kind, owner, id, cells } = row;
    const isGone = cells.get("gone") === 1 || cells.get("dropped") === 1;
    const table = this.#tableName(kind === canaryKind ? id : owner);
    if (kind === canaryKind) {
      if (isGone) return `ends the canary of ${table}`;
      if (!cells.has("name")) return `changes the canary of ${table}`;
      return `has ${table} applied first on ${String(cells.get("name")).split("\n").join(", ")}`;
    }
    const was = this.#names.get(`${kind} ${owner} ${id}`) ?? id;
    const name = cells.has("name") ? String(cells.get("name")) : was;
    const called = (text: string): string =>
      kind === "constraint" ? "a constraint" : `${nouns.get(kind) ?? kind} ${text}`;
    const of = (word: string): string => (owner === "" ? "" : ` ${word} ${table}`);
    if (isGone) return `drops ${called(name)}${of("of")}`;
    if (this.#isNew(row)) return `adds ${called(name)}${of("to")}`;
    if (name !== was && kind !== "constraint")
      return `renames ${called(was)}${of("of")} to ${name}`;
    // The first change writes rows for all that the schema files had, too.
    return isInsert(row) || !cells.has("sql") ? null : `changes ${called(name)}${of("of")}`;
  }

  #isNew(row: Row): boolean {
    const { kind, owner, id } = row;
    if (!isInsert(row)) return false;
    if (kind === "table") return this.#first.table(id) === undefined;
    if (kind !== "column") return true;
    return this.#first.table(owner)?.columns.some(({ name }) => name === id) !== true;
  }

  #tableName(id: string): string {
    return this.#names.get(`table  ${id}`) ?? id;
  }
}

const nouns = new Map([
  ["local", "local table"],
  ["virtual", "virtual table"],
]);

/** An insert lists all columns; no update writes both of these. */
function isInsert({ cells }: Row): boolean {
  return cells.has("gone") && cells.has("dropped");
}
