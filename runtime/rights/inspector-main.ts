/** The process that inspects statements which may be slow to prepare. */
import { childHeapGrowsPercent, tuneOnceStarted } from "../process/v8-options.ts";
import { ParentPipe } from "../process/parent-pipe.ts";
import type { InspectorAnswer, InspectorCommand } from "./inspector-messages.ts";
import { namesOwn } from "./own-tables.ts";
import { type Inspection, SqlInspector } from "./sql-inspector.ts";

/** A statement that is prepared within this much CPU time counts as `prompt`. */
const promptMs = 3;

// The parent stops this process. Signals that a terminal sends to the whole group are the parent's to handle.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => {});

let statements: readonly string[] = [];
const inspector = new SqlInspector(() => statements);

const pipe: ParentPipe<InspectorCommand> = new ParentPipe((command) => {
  if (command.type === "schema") {
    statements = command.statements;
    inspector.forget();
    return;
  }
  const { sql, texts: wanted } = command;
  // Build the copies of the schema before timing starts.
  inspector.inspect("SELECT 1");
  send({ type: "begun" });
  let [inspection, workedMs] = timed(sql);
  // Measure again: the first statement of its kind may have waited for code to be compiled.
  if (workedMs > promptMs && workedMs < 20 * promptMs) [inspection, workedMs] = timed(`${sql} `);
  const texts = wanted ? inspector.textVariables(sql) : undefined;
  send({
    type: "found",
    found: { inspection, prompt: workedMs <= promptMs && !namesOwn(sql), texts },
  });
});

function send(answer: InspectorAnswer): void {
  pipe.send(answer);
}

function timed(sql: string): [inspection: Inspection, workedMs: number] {
  const before = process.cpuUsage();
  const inspection = inspector.inspect(sql);
  const { user, system } = process.cpuUsage(before);
  return [inspection, (user + system) / 1000];
}

tuneOnceStarted(childHeapGrowsPercent);
