/** Generates a random schema in stages. A node that has rows can migrate from each stage to the next. */
import type { Draw } from "./draw.ts";
import { makeIndex, makeSearch, makeTrigger, makeView } from "./objects.ts";
import { hasReference, type ObjectShape, type SchemaShape, type TableShape } from "./shape.ts";
import { changeDefault, makeColumn, makeTable, planTable, type TablePlan } from "./tables.ts";

const tableWords = ["item", "part", '"order"', "log", "note", "tag"];

export interface StageOptions {
  readonly stages: number;
  /** An SQL expression for the current time. */
  readonly now: string;
  /** Appended to all names, so that several schemas can coexist; empty by default. */
  readonly suffix?: string;
}

export function makeStages(draw: Draw, { stages, now, suffix = "" }: StageOptions): SchemaShape[] {
  const tableNames = tableWords.map((word) => word.replace(/"?$/, (end) => suffix + end));
  const plans: TablePlan[] = [];
  const count = draw.between(1, 4);
  for (let i = 0; i < count; i++) plans.push(planTable(draw, tableNames[i] as string, i > 0));
  const tables = plans.map((plan) => makeTable(draw, plan, plans));
  const objects: ObjectShape[] = [];
  const made: SchemaShape[] = [];
  let number = 0;
  const grow = (list: ObjectShape[], more: number): void => {
    for (let i = 0; i < more; i++) {
      list.push(...makeObject(draw, `x${number++}${suffix}`, tables, now, made.length === 0));
    }
  };
  grow(objects, draw.between(0, 6));
  for (const table of tables) {
    if (draw.chance(60) && !table.isLocal) {
      objects.push(...makeSearch(draw, `x${number++}${suffix}`, table));
    }
  }
  made.push({ tables: [...tables], objects: withoutUnsyncableSearches(tables, objects) });
  while (made.length < stages) {
    for (let i = 0; i < tables.length; i++) {
      tables[i] = changeDefault(draw, tables[i] as TableShape);
      if (!draw.chance(50)) continue;
      const table = tables[i] as TableShape;
      const column = makeColumn(draw, plans[i] as TablePlan, table.columns, plans, true);
      const columns = [...table.columns];
      columns.splice(draw.chance(70) ? columns.length : 1, 0, column);
      tables[i] = { ...table, columns };
    }
    if (plans.length < tableNames.length && draw.chance(40)) {
      const plan = planTable(draw, tableNames[plans.length] as string, true);
      plans.push(plan);
      tables.push(makeTable(draw, plan, plans));
    }
    const gone = new Set(draw.some(objects, 20).map(groupOf));
    const left = objects.filter((object) => !gone.has(groupOf(object)));
    objects.splice(0, objects.length, ...left);
    grow(objects, draw.between(0, 2));
    made.push({ tables: [...tables], objects: withoutUnsyncableSearches(tables, objects) });
  }
  return made;
}

/**
 * Removes virtual tables that even plain SQLite cannot keep in sync with their rows. If a foreign key changes a row
 * during an update, or a trigger re-inserts a row during its delete, SQLite fires the first change's triggers last.
 */
function withoutUnsyncableSearches(
  tables: readonly TableShape[],
  objects: readonly ObjectShape[],
): ObjectShape[] {
  const children = tables.filter(hasReference).map(({ name }) => name);
  const reborn = objects.flatMap(({ bornOfDelete }) => bornOfDelete ?? []);
  const isTold = (table: string): boolean =>
    !children.includes(table) && !(children.length > 0 && reborn.includes(table));
  return objects.filter(({ searches }) => searches === undefined || isTold(searches));
}

/** Groups a view or virtual table with its triggers, so that they are dropped together. */
function groupOf({ name }: ObjectShape): string {
  return name.replace(/_(add|set|end)$/, "");
}

function makeObject(
  draw: Draw,
  name: string,
  tables: readonly TableShape[],
  now: string,
  isFirst: boolean,
): ObjectShape[] {
  const at = draw.between(0, tables.length - 1);
  const table = tables[at] as TableShape;
  // Mostly avoids trigger cycles, which make every statement fail.
  const other = draw.chance(95) ? (tables[at + 1] ?? table) : draw.one(tables);
  const kind = draw.between(0, 10);
  if (kind < 4) return [makeIndex(draw, name, table, isFirst)];
  if (kind < 6) return makeView(draw, name, table, other);
  if (kind < 7 && !table.isLocal) return makeSearch(draw, name, table);
  if (other === table && draw.chance(90)) return [makeIndex(draw, name, table, isFirst)];
  return [makeTrigger(draw, name, table, other, now)];
}
