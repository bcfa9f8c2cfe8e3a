/** Formats the plan of a schema change as lines of text for an operator to read. */
import type { SchemaPlan } from "./node-status.ts";

/**
 * The prefix that marks the SQL of the console's live queries. A plan omits them, since the console adapts to a new schema by
 * itself.
 */
export const consoleMark = "/* a page in the console */";

export function planLines(plan: SchemaPlan): string[] {
  return [...plan.steps, ...lossLines(plan), ...noteLines(plan), ...subscriptionLines(plan)];
}

export function lossLines({ loses, effects }: SchemaPlan): string[] {
  return loses.map((line, i) => {
    const kind = effects[i]?.kind ?? "dropped";
    return `${kind === "dropped" ? "drops data" : "changes rows"}: ${line}`;
  });
}

export function noteLines(plan: SchemaPlan): string[] {
  return [
    ...plan.notes,
    ...plan.rewrites.map((table) => `rewrites table ${table}; writes are blocked meanwhile`),
    ...(plan.pause === undefined
      ? []
      : [
          `expected pause: ${plan.pause < 1 ? "under 1" : `about ${Math.round(plan.pause)}`} s, on all nodes at once`,
        ]),
    ...plan.nodes,
  ];
}

export function subscriptionLines({ subscriptions }: SchemaPlan): string[] {
  return subscriptions
    .filter(({ sql }) => !sql.startsWith(consoleMark))
    .map(({ id, sql, node, error }) => {
      const where = node === undefined ? "" : ` on ${node}`;
      const short = sql.replace(/\s+/g, " ").replace(/^(.{60}).{4,}(.{60})$/u, "$1 … $2");
      const fate = error === undefined ? "is run again after the change" : `will fail (${error})`;
      return `subscription ${id}${where} ${fate}: ${short}`;
    });
}

/** The entries of `loses` by which rows or values are lost. Filling a new column loses none. */
export function destroyedBy({ loses, effects }: SchemaPlan): string[] {
  return loses.filter((_, i) => effects[i]?.kind !== "filled");
}
