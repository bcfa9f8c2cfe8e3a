/** Builds the scenario of a fork, a "what if" rerun of the open trace: the original scenario plus one fault or write. */
import type { TableSchema } from "../../core/crdt/schema.ts";

export type ForkAddition =
  | {
      readonly kind: "fault";
      readonly fault: Readonly<Record<string, unknown>>;
      /** The fault that ends it, if a separate one is needed (restart, resume). */
      readonly ending?: Readonly<Record<string, unknown>> | undefined;
    }
  | {
      readonly kind: "write";
      readonly node: number;
      readonly atMs: number;
      readonly table: string;
      readonly row: Readonly<Record<string, unknown>>;
    };

/** The minimum time that the run continues after the addition, so that its effects are visible. */
const roomMs = 2000;

/** @param scenario a resolved scenario, as the header of a trace holds it. */
export function forkScenario(
  scenario: Readonly<Record<string, unknown>>,
  addition: ForkAddition,
): Record<string, unknown> {
  const list = (key: string): unknown[] => {
    const value = scenario[key];
    return Array.isArray(value) ? value : [];
  };
  const name = typeof scenario["name"] === "string" ? scenario["name"] : "run";
  const fork: Record<string, unknown> = {
    ...scenario,
    name: name.endsWith("-fork") ? name : `${name}-fork`,
  };
  const times: number[] = [];
  if (addition.kind === "write") {
    const { node, atMs, table, row } = addition;
    times.push(atMs);
    fork["workload"] = [
      ...list("workload"),
      { kind: "ops", atMs, node, ops: [["upsert", table, row]] },
    ];
  } else {
    const added =
      addition.ending === undefined ? [addition.fault] : [addition.fault, addition.ending];
    for (const fault of added) times.push(...endsOf(fault));
    fork["faults"] = [...list("faults"), ...added];
  }
  const durationMs = typeof scenario["durationMs"] === "number" ? scenario["durationMs"] : 0;
  const last = Math.max(0, ...times);
  // The original lifted its faults at `durationMs`. Once that lies in the past, it must not move.
  const key = Math.min(...times) > durationMs ? "lateUntilMs" : "durationMs";
  if (last > Number(scenario[key] ?? 0)) fork[key] = Math.ceil(last + roomMs);
  return fork;
}

/** A row that the table takes, as a scenario writes it: the key, the first other column, and those that cannot be NULL. */
export function sampleRow({
  columns,
  keyColumns,
  dataColumns,
}: TableSchema): Record<string, unknown> {
  const row: Record<string, unknown> = {};
  for (const [i, { name, affinity, notNull, customPolicy }] of columns.entries()) {
    const isKey = keyColumns.includes(i);
    const isFirst = i === dataColumns[0] && customPolicy === undefined;
    if (!isKey && !isFirst && !notNull) continue;
    if (affinity === "text") row[name] = isKey ? "forked" : "what if";
    else if (affinity === "blob") row[name] = { blob: "f0" };
    else row[name] = (isKey ? 1_000_000 : 1) + (affinity === "real" ? 0.5 : 0);
  }
  return row;
}

function endsOf(fault: Readonly<Record<string, unknown>>): number[] {
  return [fault["atMs"], fault["untilMs"]].filter((time) => typeof time === "number");
}
