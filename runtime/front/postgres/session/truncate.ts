/** TRUNCATE, as a DELETE of each table, so that it replicates and merges like one. */
import { foldCase, parseSchema } from "../../../../core/schema/parse-schema.ts";
import { quoteName, quoteText } from "../../../../core/sql/quoting.ts";
import { outlineTrigger } from "../../../../core/sql/outline-create.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import { isDeferred, partsOf } from "../constraints.ts";
import { notSupported } from "../errors.ts";
import type { Truncate } from "../sql/statement.ts";
import { ownPortal, runQuery } from "./queries.ts";
import type { SessionState } from "./state.ts";
import { ownerOf, rightTo } from "../../../../core/schema/sequences.ts";
import type { SchemaObject } from "../../../../core/schema/schema-source.ts";

function hasRandomKeys({ sql, local }: SchemaObject): boolean {
  const parsed = parseSchema([sql]);
  return !local && parsed.ok && parsed.tables[0]?.rowidKey === true;
}

/** Adds its steps to the pipeline. @throws PgError */
export async function truncate(session: SessionState, command: Truncate): Promise<void> {
  const { pipeline, connection } = session;
  session.checkWritable("TRUNCATE TABLE");
  const { statements } = session.schema;
  const { foreignKeys, triggers, sequences, objects } = partsOf(statements);
  const referencing = Map.groupBy(foreignKeys, ({ parent }) => foldCase(parent));
  const named = new Set(command.tables.map(foldCase));
  const visited = new Set<string>();
  /** The DELETE for each table, in the order to run them: a table comes after those whose foreign keys refer to it. */
  const deletes = new Map<string, Awaited<ReturnType<typeof ownPortal>>>();
  const slice = new TimeSlice();
  let hasCycle = false;
  const visit = async (table: string): Promise<void> => {
    if (visited.has(table)) return;
    visited.add(table);
    if (slice.isOver) await slice.next();
    // This checks the right, before any other error can describe the table.
    const own = await ownPortal(session, `DELETE FROM ${quoteName(table)}`);
    for (const { tokens } of triggers.get(table) ?? []) {
      if (outlineTrigger(tokens).event === "DELETE")
        throw notSupported(
          `cannot truncate "${table}", which has a trigger on DELETE`,
          "Use DELETE FROM.",
        );
    }
    for (const key of referencing.get(table) ?? []) {
      const child = foldCase(key.table);
      if (!command.cascades && !named.has(child)) {
        const hint = `Also truncate the tables that refer to "${table}", or use TRUNCATE ... CASCADE.`;
        throw notSupported("cannot truncate a table referenced in a foreign key constraint", hint);
      }
      await visit(child);
      const isInTime =
        (child === table || isDeferred(key)) && !/DELETE RESTRICT/i.test(key.actions);
      hasCycle ||= !deletes.has(child) && !isInTime;
    }
    deletes.set(table, own);
  };
  for (const table of named) await visit(table);
  const defer = { sql: "PRAGMA defer_foreign_keys = ON", parameters: [] };
  if (hasCycle) pipeline.add({ statements: () => [defer], reply() {} });
  for (const { portal, query } of deletes.values())
    await runQuery(session, portal, query, () => Promise.resolve());
  for (const sequence of command.restarts ? sequences.values() : []) {
    if (ownerOf(sequence) === undefined || !deletes.has(rightTo(sequence))) continue;
    const restart = { sql: `SELECT restartval(${quoteText(sequence.name)})`, parameters: [] };
    pipeline.add({ statements: () => [restart], reply() {} });
  }
  pipeline.count(0);
  pipeline.reply(() => {
    if (
      command.restarts &&
      objects.some((one) => visited.has(foldCase(one.name)) && hasRandomKeys(one))
    )
      session.warn("01000", "the generated keys of an INTEGER PRIMARY KEY do not restart");
    connection.out.commandComplete("TRUNCATE TABLE");
  });
}
