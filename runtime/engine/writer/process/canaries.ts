/** Carries out operators' orders about canary tables (`core/schema/canary.ts`), and reports what this node holds back. */
import { type Canary, opOfCanary } from "../../../../core/schema/canary.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { formatHlc } from "../../../../core/clock/hlc.ts";
import type { Op } from "../../../../core/node/store.ts";
import type { CanaryInfo, CanaryOrder } from "../../service/node-service.ts";
import { heldVersions } from "../../store/merge/quarantine.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";

type Ordered = Pick<SqliteStore, "engine" | "schemaChanges">;

export function canariesOf({ engine, schemaChanges }: Ordered): readonly CanaryInfo[] {
  const canaries = schemaChanges.canaries();
  if (canaries.length === 0) return [];
  const held = heldVersions(engine);
  return canaries.flatMap(({ table, first, after }) => {
    const name = engine.byId.get(table)?.schema.name;
    const timed = after === null ? {} : { after };
    return name === undefined ? [] : [{ table: name, first, held: held.get(table) ?? 0, ...timed }];
  });
}

/** Returns the ops to write for the order, and one line per table that describes the effect. */
export function carryOut(
  { engine, schemaChanges }: Ordered,
  { order, tables, first, after = null }: CanaryOrder,
): { readonly ops: readonly Op[]; readonly report: readonly string[] } {
  const running = new Map(schemaChanges.canaries().map((canary) => [canary.table, canary]));
  // Later than every timestamp that this node holds, and earlier than any write by a node that has seen the order.
  const upTo = formatHlc(engine.clock.last);
  const ops = new Map<string, Op>();
  const report = new Set<string>();
  for (const asked of tables) {
    const plans = [...engine.plans.values()];
    const plan = plans.find(({ schema }) => foldCase(schema.name) === foldCase(asked));
    if (plan === undefined) {
      report.add(`${asked}: the table no longer exists`);
      continue;
    }
    const { id, schema } = plan;
    const canary: Canary | undefined = running.get(id);
    if (order === "start") {
      ops.set(id, opOfCanary({ table: id, first, upTo: canary?.upTo ?? upTo, after }));
      const time = after === null ? "" : ` for ${after} s`;
      report.add(
        `${schema.name}: applied first by ${first.join(", ")}, held back by all others${time}`,
      );
    } else if (canary === undefined) {
      report.add(`${schema.name}: not a canary table; nothing is held back`);
    } else if (order === "release") {
      ops.set(id, opOfCanary({ ...canary, upTo }));
      report.add(`${schema.name}: released; later writes are held back again`);
    } else {
      ops.set(id, opOfCanary(canary, true));
      report.add(`${schema.name}: released, and no longer a canary table`);
    }
  }
  return { ops: [...ops.values()], report: [...report] };
}
