/** Analyzes a statement and its triggers, to tell whether running it again (`repeater.ts`) could write something else. */
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { isPunctuation, isWord } from "../../../../core/sql/quoting.ts";
import type { Token } from "../../../../core/sql/sql-tokens.ts";
import {
  outlineInsert,
  outlineWrite,
  type WriteOutline,
} from "../../../../core/sql/outline-write.ts";
import { callAt } from "../../../../core/sql/outline-expression.ts";
import { outlineTrigger } from "../../../../core/sql/outline-create.ts";
import { writtenBy } from "../../../base/sqlite/text/trigger-text.ts";
import type { Engine } from "../../store/database/engine.ts";
import { tokensOf } from "../../store/local/local-statement.ts";
import { actionsOf } from "../../store/tables/reentrant-tables.ts";

export interface Reach {
  /** The case-folded name of the table that the statement itself writes, and how; null for a query. */
  readonly target: string | null;
  readonly event: string;
  /** Whether it writes from a query of a table, whose rows it need not have locked. */
  readonly queries: boolean;
  readonly isRandom: boolean;
  /** Whether what it writes depends only on the rows that it has locked: not on a query, a trigger or a random choice of rows. */
  readonly isClosed: boolean;
  /** Whether it may write a local table, which the store does not capture. */
  readonly writesLocal: boolean;
  readonly writesReplicated: boolean;
  /** Set if it writes a local table itself, and either from a query or in rows that no lock chooses (then only keys count). */
  readonly watched: {
    readonly event: string;
    readonly table: string;
    readonly onlyKeys: boolean;
  } | null;
}

type Finder = (sql: string) => Reach;
const ofSchema = new WeakMap<Engine["plans"], Finder>();
const maxCachedCharacters = 1024 * 1024;

export function reachOf(engine: Engine, sql: string): Reach {
  const find = ofSchema.get(engine.plans) ?? finder(engine);
  ofSchema.set(engine.plans, find);
  return find(sql);
}

function finder({ db, plans }: Engine): Finder {
  const pairs = (sql: string) => db.prepare(sql).raw().all() as [string, string][];
  const types = new Map(pairs("SELECT lower(name), type FROM pragma_table_list"));
  for (const name of plans.keys()) types.set(foldCase(name), "replicated");
  const triggers = pairs(
    "SELECT lower(tbl_name), sql FROM sqlite_schema WHERE type = 'trigger' AND name NOT GLOB 'patina_*'",
  ).map(([table, sql]) => {
    const tokens = tokensOf(sql);
    const writes = outlineTrigger(tokens).statements.flatMap(
      (one) => writtenBy(outlineWrite(one)) ?? [],
    );
    return { table, writes, queries: hasQuery(tokens, types) };
  });
  const actions = actionsOf(db);

  const read: Finder = (sql) => {
    const tokens = tokensOf(sql);
    const write = outlineWrite(tokens);
    const target = writtenBy(write);
    const event = write?.verb ?? "INSERT";
    const written = new Set(target === null ? [] : [target]);
    for (const table of written) {
      for (const [parent, child] of actions) if (parent === table) written.add(child);
      for (const one of triggers)
        if (one.table === table) one.writes.forEach((to) => written.add(to));
    }
    const fired = triggers.filter(({ table }) => written.has(table));
    const queries = target !== null && hasQuery(tokens, types);
    const calls = (name: string): boolean => tokens.some((_, at) => callAt(tokens, at) === name);
    const choosesRows = calls("PG_MAY_CHOOSE");
    const isRandom = choosesRows && (calls("RANDOM") || calls("RANDOMBLOB"));
    const keepsToRows = event === "INSERT" ? !maySkipRows(write) : choosesRows;
    const isWatched = queries || (event !== "INSERT" && !choosesRows);
    return {
      target,
      event,
      queries: queries || fired.some((one) => one.queries),
      isRandom,
      isClosed: keepsToRows && !queries && !isRandom && fired.length === 0,
      writesLocal: [...written].some((table) => types.get(table) === "table"),
      writesReplicated: [...written].some((table) => types.get(table) === "replicated"),
      watched:
        isWatched && target !== null && types.get(target) === "table"
          ? { event, table: target, onlyKeys: !queries }
          : null,
    };
  };
  const known = new Map<string, Reach>();
  let characters = 0;
  return (sql) => {
    if (known.has(sql)) return known.get(sql) as Reach;
    if (characters > maxCachedCharacters) known.clear();
    characters = (known.size === 0 ? 0 : characters) + sql.length;
    return known.set(sql, read(sql)).get(sql) as Reach;
  };
}

function maySkipRows(insert: WriteOutline | null): boolean {
  if (insert === null) return false;
  return insert.or === "IGNORE" || outlineInsert(insert).upserts.some(({ updates }) => !updates);
}

/** Whether the tokens read one of these tables. It may mistake a column for the table of the same name. */
function hasQuery(tokens: readonly Token[], tables: ReadonlyMap<string, unknown>): boolean {
  let hasFrom = false;
  return tokens.some((token, i) => {
    hasFrom ||= isWord(token, "FROM") && !isWord(tokens[i - 1], "DELETE");
    if (token.kind !== "name" || !tables.has(foldCase(token.name))) return false;
    return (hasFrom || isWord(tokens[i - 1], "IN")) && !isPunctuation(tokens[i + 1], ".");
  });
}
