/** The catalog's tables. A node with `[catalog]` adds them to whatever schema it is given. */
import type { NodeConfig } from "../config/node-config.ts";
import { readSchemaFiles } from "../config/schema-files.ts";
import {
  type SchemaSource,
  storedObjects,
  yieldingMark,
  yieldsName,
} from "../../../core/schema/schema-source.ts";
import { formerHealthViews, healthView } from "./health-view.ts";

/** A node's schema files, and the catalog's tables if it has them. @throws ConfigError */
export function configuredSchema({
  db,
  catalog,
}: Pick<NodeConfig, "db" | "catalog">): SchemaSource[] {
  return [...readSchemaFiles(db.schemaPaths), ...(catalog ? [catalogSchema] : [])];
}

interface Defined {
  readonly name: string;
  readonly sql: string;
}

let fixedNames: ReadonlySet<string> | undefined;

/** The names that the catalog cannot do without. */
export function catalogNames(): ReadonlySet<string> {
  return (fixedNames ??= new Set(
    storedObjects([catalogSchema.text]).flatMap((one) => (yieldsName(one) ? [] : one.name)),
  ));
}

/**
 * The objects of a schema that belong to the catalog. A schema that lacks any of `catalogNames` has no catalog: if it has a
 * table called `catalog_nodes`, for example, the user has created that.
 */
export function catalogIn<T extends Defined>(objects: readonly T[]): readonly T[] {
  const names = catalogNames();
  if (!names.isSubsetOf(new Set(objects.map(({ name }) => name)))) return [];
  return objects.filter((one) => names.has(one.name) || yieldsName(one));
}

export function withoutCatalog<T extends Defined>(objects: readonly T[]): readonly T[] {
  const builtIn = catalogIn(objects);
  return objects.filter((one) => !builtIn.includes(one));
}

export const catalogSchema: SchemaSource = {
  name: "the catalog's schema",
  builtIn: true,
  text: `
CREATE TABLE catalog_nodes (
  name             TEXT NOT NULL PRIMARY KEY,
  id               TEXT NOT NULL DEFAULT '',
  address          TEXT NOT NULL DEFAULT '',
  region           TEXT NOT NULL DEFAULT '',
  meta             TEXT NOT NULL DEFAULT '{}' CHECK (json_type(meta) = 'object'),
  tagged_addresses TEXT NOT NULL DEFAULT '{}' CHECK (json_type(tagged_addresses) = 'object'),
  member           TEXT
) STRICT;

CREATE TABLE catalog_instances (
  node             TEXT NOT NULL,
  id               TEXT NOT NULL CHECK (id <> ''),
  service          TEXT NOT NULL,
  tags             TEXT NOT NULL DEFAULT '[]' CHECK (json_type(tags) = 'array'),
  address          TEXT NOT NULL DEFAULT '',
  port             INTEGER NOT NULL DEFAULT 0,
  meta             TEXT NOT NULL DEFAULT '{}' CHECK (json_type(meta) = 'object'),
  tagged_addresses TEXT NOT NULL DEFAULT '{}' CHECK (json_type(tagged_addresses) = 'object'),
  weight_passing   INTEGER NOT NULL DEFAULT 1,
  weight_warning   INTEGER NOT NULL DEFAULT 1,
  tag_override     INTEGER NOT NULL DEFAULT 0,
  registration     TEXT NOT NULL DEFAULT '',
  PRIMARY KEY (node, id)
) STRICT;
CREATE INDEX catalog_instances_service ON catalog_instances (service);

CREATE TABLE catalog_checks (
  node         TEXT NOT NULL,
  id           TEXT NOT NULL,
  instance     TEXT NOT NULL DEFAULT '',
  name         TEXT NOT NULL DEFAULT '',
  type         TEXT NOT NULL DEFAULT '',
  status       TEXT NOT NULL DEFAULT 'critical' CHECK (status IN ('passing', 'warning', 'critical')),
  output       TEXT NOT NULL DEFAULT '',
  notes        TEXT NOT NULL DEFAULT '',
  registration TEXT NOT NULL DEFAULT '',
  PRIMARY KEY (node, id)
) STRICT;
CREATE INDEX catalog_checks_instance ON catalog_checks (node, instance);

CREATE TABLE catalog_keys (
  key   TEXT NOT NULL PRIMARY KEY,
  value ANY NOT NULL DEFAULT '',
  flags INTEGER NOT NULL DEFAULT 0
) STRICT;

CREATE TABLE catalog_removals (
  node         TEXT NOT NULL,
  registration TEXT NOT NULL,
  PRIMARY KEY (node, registration)
) STRICT;

CREATE TABLE catalog_absences (
  node    TEXT NOT NULL PRIMARY KEY,
  away_ms INTEGER NOT NULL DEFAULT 0
) STRICT;

CREATE TABLE catalog_members /* patina: local */ (
  addr  TEXT NOT NULL PRIMARY KEY,
  name  TEXT NOT NULL,
  state TEXT NOT NULL
) STRICT;

CREATE TABLE catalog_distances /* patina: local */ (
  node          TEXT NOT NULL CONSTRAINT ${yieldingMark} PRIMARY KEY,
  region        TEXT NOT NULL,
  region_rank   INTEGER NOT NULL,
  region_rtt_ms INTEGER,
  rtt_ms        INTEGER
) STRICT;

CREATE TABLE catalog_registrations /* patina: local */ (
  kind         TEXT NOT NULL,
  id           TEXT NOT NULL,
  node         TEXT NOT NULL,
  registration TEXT NOT NULL,
  source       TEXT NOT NULL CHECK (source IN ('api', 'file', 'removed')),
  definition   TEXT NOT NULL CHECK (definition ->> 'id' IS id AND (kind = 'instance' OR json_type(definition, '$.probe') IS 'object')),
  PRIMARY KEY (kind, id)
) STRICT;

CREATE TRIGGER catalog_instance_removed AFTER DELETE ON catalog_instances BEGIN
  INSERT OR IGNORE INTO catalog_removals (node, registration)
    SELECT old.node, old.registration WHERE old.registration <> '';
  DELETE FROM catalog_checks WHERE node = old.node AND instance = old.id;
END;

CREATE TRIGGER catalog_check_removed AFTER DELETE ON catalog_checks WHEN old.registration <> '' BEGIN
  INSERT OR IGNORE INTO catalog_removals (node, registration) VALUES (old.node, old.registration);
END;

${healthView};
`,
  supersedes: formerHealthViews,
};
