/**
 * Computes the schema that a node should have when the cluster's schema is replicated data: the cluster's objects, plus
 * those from the node's own files that the cluster has never mentioned.
 */
import {
  type Canary,
  canaryKind,
  canaryOf,
  type CanaryRow,
} from "../../../../core/schema/canary.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import {
  type ClusterSchema,
  conversionKind,
  type Declared,
  goneIn,
  knownKey,
  lateKind,
  localKey,
  schemaFromRows,
  type SchemaRow,
  schemaTable,
} from "../../../../core/schema/schema-rows.ts";
import {
  constraintKey,
  putTogether,
  type TablePart,
  takeApart,
  withOneKey,
} from "../../../../core/schema/schema-text.ts";
import { oneLine } from "../../../../core/sql/sql-tokens.ts";
import type { Db } from "../../../base/sqlite/db.ts";
import { hasSchemaTable } from "./stored-objects.ts";
import {
  type SchemaObject,
  type SchemaSource,
  yieldsName,
} from "../../../../core/schema/schema-source.ts";
import { yieldsTo } from "./yielding-tables.ts";

/** The schema table, cast to the expected types, since a peer can write any type. Rows whose key is not text are ignored. */
export const typedSchemaTable = `(SELECT kind, owner, id, CAST(name AS TEXT) AS name, CAST(sql AS TEXT) AS sql,
    CAST(place AS REAL) AS place, gone, dropped
  FROM ${schemaTable} WHERE typeof(kind) = 'text' AND typeof(owner) = 'text' AND typeof(id) = 'text')`;

/**
 * The schema rows whose statement has arrived. An update may arrive before its insert.
 * @param known the result of an earlier call. Unchanged rows keep their objects, and so what was computed from them.
 */
export function readSchemaRows(db: Db, known: readonly SchemaRow[] = []): SchemaRow[] {
  const rows = db
    .prepare<string[], [string, string, string, string, string, number, number]>(
      `SELECT kind, owner, id, name, sql, place, gone OR dropped FROM ${typedSchemaTable} WHERE name IS NOT NULL AND sql IS NOT NULL AND kind NOT IN (?, ?, ?)`,
    )
    .raw()
    .all(canaryKind, lateKind, conversionKind);
  // New rows come last, so the others keep their positions.
  return rows.map(([kind, owner, id, name, sql, place, isGone], i) => {
    const [old, gone] = [known[i], isGone !== 0];
    const hasSameKey = old?.kind === kind && old.owner === owner && old.id === id;
    return hasSameKey &&
      old.name === name &&
      old.sql === sql &&
      old.place === place &&
      old.gone === gone
      ? old
      : { kind, owner, id, name, sql, place, gone };
  });
}

/** The canary settings. They share the schema table but are not part of the schema. */
export function readCanaries(db: Db): Canary[] {
  const rows = db
    .prepare(
      `SELECT id, name, sql, place FROM ${typedSchemaTable} WHERE kind = ? AND name IS NOT NULL AND sql IS NOT NULL AND NOT gone ORDER BY id`,
    )
    .all(canaryKind) as CanaryRow[];
  return rows.map(canaryOf);
}

/** How these files differ from the cluster's schema; empty if the cluster has none. */
export function unlikeCluster(
  db: Db,
  files: readonly SchemaObject[],
  builtIn: readonly SchemaObject[] = [],
): readonly SchemaDifference[] {
  const rows = hasSchemaTable(db) ? readSchemaRows(db) : [];
  return rows.length === 0 || files.length === 0
    ? []
    : differences(schemaFromRows(rows), files, builtIn);
}

export interface ClusterSources {
  /** The schema's statements. Each source is named after the object that it creates. */
  readonly sources: readonly ClusterSource[];
  /** Objects left out because they conflict with another. */
  readonly left: readonly string[];
  /** How the files differ from the cluster, one line each. */
  readonly unlike: readonly SchemaDifference[];
}

export interface ClusterSource extends SchemaSource {
  /** The table's current statement in the database; null if it does not exist or this is not a table. */
  readonly stored: string | null;
  /** Whether it comes from this node's files, and not from the cluster. */
  readonly isOwn: boolean;
}

/** One difference between a node's schema files and the cluster's schema. */
export interface SchemaDifference {
  readonly what: string;
  /** Whether the files declare something that is not in effect. */
  readonly asks: boolean;
}

/**
 * Combines the cluster's schema, the node's own objects, and existing tables that neither mentions. @param stored what the
 * database has.
 * @param files what the node's schema files say; null: there are none.
 */
export function clusterSources(
  rows: readonly SchemaRow[],
  stored: readonly SchemaObject[],
  files: readonly SchemaObject[] | null,
  builtIn: readonly SchemaObject[],
): ClusterSources {
  const cluster = schemaFromRows(rows);
  const ids = idsOf(cluster);
  const had = new Map(stored.filter(holdsRows).map((object) => [keyOf(object), object]));
  const owned = Map.groupBy(rows, ({ owner }) => owner);
  const objects = cluster.objects.map((object) => {
    const old = had.get(keyOf(object));
    return object.kind === "table" && old !== undefined && !yieldsName(old)
      ? withLocalParts(object, old, owned)
      : object;
  });
  const names = new Set((files ?? stored).map(({ name }) => foldCase(name)));
  const added = builtIn.filter((one) => !names.has(foldCase(one.name)) && !yieldsTo(one, stored));
  const own = [...(files ?? stored), ...added].filter(
    (object) => !cluster.known.has(keyOf(object, ids)),
  );
  const named = new Set([...objects, ...own].map((object) => keyOf(object)));
  const gone = goneIn(rows);
  const kept = stored.filter((object) => {
    const { kind, name, local, sql } = object;
    const id = kind === "table" ? (takeApart(sql).was ?? name) : foldCase(name);
    const isGone = local ? gone.local.has(localKey(kind, id)) : gone.tables.has(id);
    return holdsRows(object) && !isGone && !named.has(keyOf(object));
  });
  const ownObjects = new Set<Declared>(own);
  return {
    sources: [...objects, ...kept, ...own].map((object) => {
      const name = `${object.kind} ${foldCase(object.name)}`;
      const isOwn = ownObjects.has(object);
      return { name, text: object.sql, stored: had.get(keyOf(object))?.sql ?? null, isOwn };
    }),
    left: cluster.left,
    unlike: files === null ? [] : differences(cluster, files, builtIn),
  };
}

/** An object's identity, regardless of renames. @param ids table ids by current name. */
function keyOf(
  { kind, name, sql }: Declared,
  ids: ReadonlyMap<string, string> = new Map(),
): string {
  if (kind !== "table") return knownKey(kind, foldCase(name));
  return knownKey(kind, ids.get(foldCase(name)) ?? takeApart(sql).was ?? name);
}

/** The ids of the cluster's tables, by case-folded name. */
function idsOf({ objects }: ClusterSchema): ReadonlyMap<string, string> {
  const tables = objects.filter(({ kind }) => kind === "table");
  return new Map(tables.map(({ name, sql }) => [foldCase(name), takeApart(sql).was ?? name]));
}

/** Whether the object holds data. Such an object is not dropped merely because a schema omits it. */
export function holdsRows({ kind, local }: Declared): boolean {
  return kind === "table" || (kind === "virtual" && local);
}

/** The table, plus the columns and constraints that this node has and the cluster does not know. */
function withLocalParts(
  table: Declared,
  stored: SchemaObject,
  owned: ReadonlyMap<string, readonly SchemaRow[]>,
): Declared {
  if (table.sql === stored.sql) return table;
  const [text, old] = [takeApart(table.sql), takeApart(stored.sql)];
  const id = text.was ?? text.name;
  const known = new Set(owned.get(id)?.map(({ kind, id: part }) => `${kind} ${part}`));
  const more = old.parts.filter((part) => !known.has(keyOfPart(part)));
  if (more.length === 0) return table;
  const isColumn = ({ column }: TablePart): boolean => column !== null;
  const all = [...text.parts, ...more];
  // The cluster's primary key takes precedence, wherever the files declare theirs.
  const keyed = withOneKey(all);
  const parts = [...keyed.filter(isColumn), ...keyed.filter((part) => !isColumn(part))];
  return { ...table, sql: putTogether({ ...text, parts }) };
}

function keyOfPart({ column, was, sql }: TablePart): string {
  return column === null ? `constraint ${constraintKey(sql)}` : `column ${was ?? column}`;
}

function differences(
  cluster: ClusterSchema,
  files: readonly SchemaObject[],
  builtIn: readonly SchemaObject[],
): SchemaDifference[] {
  const found: SchemaDifference[] = [];
  const ids = idsOf(cluster);
  const said = new Map(cluster.objects.map((object) => [keyOf(object), object]));
  const named = new Set([...files, ...builtIn].map((object) => keyOf(object, ids)));
  for (const object of files) {
    const { kind, name, sql } = object;
    const theirs = said.get(keyOf(object, ids));
    const what = `${kind} ${name}`;
    if (theirs === undefined) {
      const isGone = cluster.known.has(keyOf(object, ids));
      if (isGone) found.push({ what: `${what} no longer exists in the cluster`, asks: true });
    } else if (theirs.name !== name) {
      found.push({ what: `${what} is called ${theirs.name} in the cluster`, asks: true });
    } else if (kind === "table") found.push(...tableDifferences(name, theirs.sql, sql));
    else if (oneLine(theirs.sql) !== oneLine(sql))
      found.push({ what: `${what} is defined differently in the cluster`, asks: true });
  }
  for (const [key, { kind, name }] of said) {
    if (!named.has(key)) found.push({ what: `the files lack ${kind} ${name}`, asks: false });
  }
  return found;
}

const traits = [
  ["regional", "is regional"],
  ["wholeRows", "merges whole rows"],
  ["skipUnchanged", "skips unchanged values"],
  ["noHistory", "has no history"],
] as const;

function tableDifferences(table: string, cluster: string, file: string): SchemaDifference[] {
  const [theirs, ours] = [cluster, file].map((sql) => {
    return new Map(
      takeApart(sql).parts.map((part) => {
        const { column } = part;
        return [column === null ? constraintKey(part.sql) : `column ${foldCase(column)}`, part];
      }),
    );
  }) as [Map<string, TablePart>, Map<string, TablePart>];
  const told = ({ column, sql }: TablePart): string => {
    return column === null ? `«${sql}» of ${table}` : `column ${column} of ${table}`;
  };
  const found: SchemaDifference[] = [];
  const [inCluster, inFiles] = [takeApart(cluster), takeApart(file)];
  for (const [trait, is] of traits) {
    if (inCluster[trait] === inFiles[trait]) continue;
    const where = inCluster[trait] ? "the cluster" : "the files";
    found.push({ what: `table ${table} ${is} only in ${where}`, asks: true });
  }
  const renamed = new Map<string, string>(
    [...theirs.values()].flatMap(({ column, was }) => {
      return column === null || was === null ? [] : [[`column ${foldCase(was)}`, column] as const];
    }),
  );
  for (const [key, part] of ours) {
    const other = theirs.get(key);
    const name = renamed.get(key);
    if (other === undefined && name !== undefined) {
      theirs.delete(`column ${foldCase(name)}`);
      found.push({ what: `${told(part)} is called ${name} in the cluster`, asks: true });
    } else if (other === undefined) {
      found.push({ what: `${told(part)} is only in the files`, asks: true });
    } else if (oneLine(other.sql) !== oneLine(part.sql)) {
      const what = `${told(part)} is «${oneLine(other.sql)}» in the cluster and «${oneLine(part.sql)}» in the files`;
      found.push({ what, asks: true });
    }
  }
  for (const [key, part] of theirs) {
    if (!ours.has(key)) found.push({ what: `the files lack ${told(part)}`, asks: false });
  }
  return found;
}
