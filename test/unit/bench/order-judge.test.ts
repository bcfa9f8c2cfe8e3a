/** The judge of order accepts every state that a writer had, and no other. SQLite plays the node. */
import Database from "better-sqlite3";
import { expect, onTestFinished, test } from "vitest";
import { Judge } from "../../../bench/order/judge.ts";
import {
  markOthers,
  orderSchema,
  type Row,
  stepsOf,
  type View,
  views,
} from "../../../bench/order/script.ts";
import { migrationViolations } from "../../search/order/migration.ts";

const judge = new Judge();
const [a, b] = [send("a"), send("b")];

/** @returns the statements of a run that is long enough to delete entries of its log */
function send(run: string): string[] {
  const steps = stepsOf(run, 1000).take(70).toArray();
  for (const step of steps) judge.sent(run, step);
  return steps.map(({ sql }) => sql);
}

function rowsAfter(statements: readonly string[], view: View = "all"): Row[] {
  const db = new Database(":memory:");
  onTestFinished(() => void db.close());
  db.exec(orderSchema + statements.join(";"));
  return db.prepare(views[view]).raw().all() as Row[];
}

function brokenRules(statements: readonly string[], view: View = "all"): string[] {
  return judge
    .violations(rowsAfter(statements, view), view)
    .map(({ rule, run }) => `${rule} ${run}`);
}

test.each(["all", "instances"] as const)(
  "OR01: any beginnings of two runs are accepted in the view %s",
  (view) => {
    for (let steps = 0; steps <= a.length; steps++)
      expect(brokenRules([...a.slice(0, steps), ...b.slice(0, b.length - steps)], view)).toEqual(
        [],
      );
  },
);

test("OR01: a gap at any step is found, in its own run only", () => {
  for (let gap = 0; gap + 3 <= a.length; gap++)
    expect(brokenRules([...a.slice(0, gap + 3).toSpliced(gap, 1), ...b]), a[gap]).toEqual([
      "OR01 a",
    ]);
});

test("OR01: a live query that loses the old instance before it has the new one is found", () => {
  const added = a.findIndex((sql) => sql.includes("instance 2"));
  expect(brokenRules(a.slice(0, added + 3).toSpliced(added, 1), "instances")).toEqual(["OR01 a"]);
});

test("OR01: a step may be missing once its own node or another has overwritten it", () => {
  expect(brokenRules(a.filter((sql) => !sql.includes("SET round = 2 ")))).toEqual([]);
  expect(brokenRules([...a, ...b, markOthers("b")])).toEqual([]);
});

test("OR01: rows of a run that nobody sent are found", () => {
  expect(brokenRules([stepsOf("c", 1).next().value.sql])).toEqual(["OR01 c"]);
});

test("OR02: a row that has an update but no insert is found", () => {
  const invented = "INSERT INTO order_log (run, name, marks) VALUES ('a', 'entry 1', 2)";
  expect(brokenRules([...a.slice(0, 2), invented])).toEqual(["OR02 a"]);
});

test("WT01: rows cover a step only if they show all steps up to it", () => {
  const rows = rowsAfter([...a.slice(0, 20), ...b]);
  expect([19, 20, 21].map((step) => judge.covers(rows, "a", step))).toEqual([true, true, false]);
  expect(judge.covers(rowsAfter(a.slice(0, 20).toSpliced(18, 1)), "a", 20)).toBe(false);
  expect(judge.covers([], "a", 1)).toBe(false);
});

test.each([
  ["a whole migration", "[[2,1,2],[2,2000,2]]", 0],
  ["tables without their rows", "[]", 1],
  ["a record without its data", "[[2,1,1],[2,2000,1]]", 1],
  ["data without its record", "[[1,1,2],[1,2000,2]]", 1],
  ["a part of the rows", "[[2,1,2],[2,2000,0]]", 1],
  ["both columns", "[[1,1,1,0],[1,2000,1,0]]", 1],
])("OR03: %s, read as %s, has %d violations", (_, rows, count) => {
  expect(migrationViolations(JSON.parse(rows) as unknown[][])).toHaveLength(count);
});
