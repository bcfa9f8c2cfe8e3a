/** Tells the migration lock (`core/migration-lock`) which changes of the cluster's schema a node has. */
import type { Head } from "../../../../../core/wire/migration-messages.ts";
import type { Engine } from "../../database/engine.ts";
import { conversionKind, schemaTable } from "../../../../../core/schema/schema-rows.ts";
import { typedSchemaTable } from "../../schema/cluster-sources.ts";
import { stepKind } from "../../../../../core/schema/schema-history.ts";

export interface ChangeHistory {
  /** The last change of each of the actors that have made one most recently. */
  readonly latest: readonly Head[];
  /** How many changes and conversions other nodes have made. */
  readonly foreign: number;
}

/** `latest` is limited because it is sent with every request to every member. Older changes have had time to spread. */
const maxActors = 8;

export function changeHistory({ plans, statements, identity, actors }: Engine): ChangeHistory {
  if (!plans.has(schemaTable)) return { latest: [], foreign: 0 };
  const byActor = `SELECT substr(id, 1, 32) AS actor, max(CAST(substr(id, 34) AS INTEGER)) AS version, count(*) AS count
    FROM ${typedSchemaTable} WHERE kind IN (?, ?) GROUP BY 1 ORDER BY max(place) DESC`;
  const all = statements.get(byActor).all(stepKind, conversionKind) as (Head & {
    count: number;
  })[];
  // After a rebuild, a change may be held under another actor than that of its id.
  const held = all.filter(({ actor, version }) => actors.find(actor)?.held.has(version) === true);
  return {
    latest: held.slice(0, maxActors).map(({ actor, version }) => ({ actor, version })),
    foreign: all.reduce((sum, one) => sum + (one.actor === identity.actor ? 0 : one.count), 0),
  };
}
