/** The plan of a schema change, for people. */
import type { SchemaPlan } from "./node-status.ts";

export function planLines(plan: SchemaPlan): string[] {
  return [
    ...plan.steps,
    ...plan.loses.map((line, i) => {
      const kind = plan.effects[i]?.kind ?? "dropped";
      return `${kind === "dropped" ? "drops data" : "changes rows"}: ${line}`;
    }),
    ...plan.notes,
    ...plan.rewrites.map((table) => `rewrites table ${table}; writes are blocked meanwhile`),
    ...(plan.pause === undefined
      ? []
      : [
          `expected pause: ${plan.pause < 1 ? "under 1" : `about ${Math.round(plan.pause)}`} s, on all nodes at once`,
        ]),
    ...plan.nodes,
    ...plan.subscriptions.map(({ id, sql, node }) => {
      const where = node === undefined ? "" : ` on ${node}`;
      const short = sql.replace(/\s+/g, " ").replace(/^(.{60}).{4,}(.{60})$/u, "$1 … $2");
      return `subscription ${id}${where} is affected by the change: ${short}`;
    }),
  ];
}

/** The entries of `loses` by which rows or values are lost. Filling a new column loses none. */
export function destroyedBy({ loses, effects }: SchemaPlan): string[] {
  return loses.filter((_, i) => effects[i]?.kind !== "filled");
}
