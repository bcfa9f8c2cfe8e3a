/** The child process that finds which tables a statement uses, if it may be slow to prepare. `inspections.ts` starts it. */
import { childHeapGrowsPercent, tuneOnceStarted } from "../../base/process/v8-options.ts";
import { serveParent } from "../../base/process/parent-pipe.ts";
import { draftOf } from "../../base/sqlite/schema-draft.ts";
import type { InspectorCalls } from "./inspector-messages.ts";
import { namesOwn } from "./own-tables.ts";
import { type Inspection, SqlInspector } from "./sql-inspector.ts";

/** A statement that is prepared within this much CPU time is `prompt`: safe to prepare on a thread that serves others. */
const promptMs = 3;
/**
 * Up to this it is `moderate`: quick enough for the live query process. A join with the view `catalog_health` takes about
 * `promptMs`.
 */
const moderateMs = 30;

let statements: readonly string[] = [];
const inspector = new SqlInspector(() => statements);

serveParent({
  prepare(schema) {
    if (schema !== null) {
      statements = schema;
      inspector.discard();
    }
    // Build the copies of the schema before timing starts.
    inspector.inspect("SELECT 1");
  },
  inspect(sql, wanted) {
    let [inspection, workedMs] = timed(sql);
    // Measure again: the first statement of its kind may have waited for code to be compiled.
    if (workedMs > promptMs && workedMs < 20 * promptMs) [inspection, workedMs] = timed(`${sql} `);
    const texts = wanted ? inspector.textVariables(sql) : undefined;
    const columns = wanted ? inspector.columns(sql) : undefined;
    const isWithin = (ms: number): boolean => workedMs <= ms && !namesOwn(sql);
    return {
      inspection,
      prompt: isWithin(promptMs),
      moderate: isWithin(moderateMs),
      texts,
      columns,
    };
  },
  draft: (script) => draftOf(statements, script),
} satisfies InspectorCalls);

function timed(sql: string): [inspection: Inspection, workedMs: number] {
  const before = process.cpuUsage();
  const inspection = inspector.inspect(sql);
  const { user, system } = process.cpuUsage(before);
  return [inspection, (user + system) / 1000];
}

tuneOnceStarted(childHeapGrowsPercent);
