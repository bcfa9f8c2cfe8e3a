/** Statements that keep SQLite busy before they run hold nobody up. */
import { readFileSync } from "node:fs";
import { afterEach, describe, expect, test } from "vitest";
import { PrepareCost } from "../../../runtime/engine/rights/prepare-cost.ts";
import { Inspections } from "../../../runtime/engine/rights/inspections.ts";
import { needsLinux } from "../../support/needs.ts";

const names = Array.from({ length: 10 }, (_, i) => `c${i}`);
const columns = names.join(", ");
const wide = `CREATE TABLE a (id INTEGER PRIMARY KEY, ${columns})`;
const indexes = names.map((column, i) => `CREATE INDEX i${i} ON a (${column}, id)`);
const two = (view: string) => [
  wide,
  ...indexes,
  "CREATE TABLE b (id INTEGER PRIMARY KEY, v)",
  view,
];

const times = (n: number, text: (i: number) => string, between = ", "): string =>
  Array.from({ length: n }, (_, i) => text(i)).join(between);

const hard: readonly (readonly [what: string, sql: string])[] = [
  ["joins", `SELECT 1 FROM a t ${times(60, (i) => `JOIN a t${i} USING (id, ${columns})`, " ")}`],
  ["windows", `SELECT ${times(900, (i) => `sum(c1) OVER (PARTITION BY c2 + ${i})`)} FROM a`],
];

test.each([
  `(SELECT @ ORDER BY ${times(30, () => "1")})`,
  `(SELECT @ GROUP BY ${times(30, (i) => `${"0".repeat(i)}1`, ",")})`,
  `(SELECT @ AS x WHERE ${times(30, () => '"x"', "+")})`,
  `(SELECT ${times(30, () => "a", "+")} AS a FROM @)`,
])("nested queries that multiply an expression are not prepared on a shared thread: %#", (form) => {
  const nested = (depth: number): string =>
    depth === 0 ? "a" : form.replace("@", nested(depth - 1));
  expect([1, 4].map((depth) => new PrepareCost([]).isCheap(`SELECT ${nested(depth)}`))).toEqual([
    true,
    false,
  ]);
});

describe("inspections", () => {
  let open: Inspections | null = null;
  afterEach(() => open?.close());

  test.each(hard)(
    "%s that SQLite cannot plan in time are refused, and others go on",
    async (_, sql) => {
      const inspections = new Inspections(() => two("CREATE VIEW w AS SELECT id FROM a"), 300);
      open = inspections;
      let refused = false;
      const asked = Promise.resolve(inspections.inspect(sql, "one")).then((found) => {
        refused = true;
        return found;
      });
      const next = Promise.resolve(inspections.inspect(`${sql} `, "one"));
      const other = inspections.inspect(`SELECT ${times(7, () => "(SELECT id FROM w)")}`, "other");
      // What is easy is known at once.
      expect(inspections.inspect("SELECT v FROM b", "one")).toMatchObject({ prompt: true });
      expect(refused).toBe(false);
      const { inspection } = await asked;
      expect(inspection).toMatchObject({
        type: "refused",
        hint: expect.stringContaining("split it"),
      });
      // It is the other's turn before the next of the same token.
      let first = "";
      void next.then(() => (first ||= "one"));
      expect((await other).inspection).toMatchObject({ type: "statement", reads: ["a"] });
      first ||= "other";
      expect(first).toBe("other");
    },
  );

  test("a third token waits for one statement of each other token, however many they have", async () => {
    const inspections = new Inspections(() => two("CREATE VIEW w AS SELECT id FROM a"));
    open = inspections;
    const senders = ["one", "two", "one", "two", "one", "two", "one", "two", "third", "fourth"];
    const order: string[] = [];
    await Promise.all(
      senders.map(async (who, n) => {
        await inspections.inspect(
          times(7, () => `SELECT ${n} FROM w`, " UNION "),
          who,
        );
        order.push(who);
      }),
    );
    expect(order.slice(0, 6)).toEqual(["one", "two", "third", "fourth", "one", "two"]);
  });

  test("the inspector process gives the same results as an inline inspection", async () => {
    const inspections = new Inspections(() => two("CREATE VIEW w AS SELECT id FROM a"));
    open = inspections;
    const many = times(7, (i) => `SELECT ${i} FROM w`, " UNION ALL ");
    expect(new PrepareCost([]).isCheap(many)).toBe(false);
    const found = await inspections.inspect(many, null);
    expect(found).toMatchObject({
      inspection: { type: "statement", readonly: true, reads: ["a"] },
    });
    // From now on it is known, until the schema changes.
    expect(inspections.inspect(many, null)).toBe(found);
    const error = await inspections.inspect(`${many} UNION ALL SELECT x FROM w`, null);
    expect(error.inspection).toEqual({ type: "error", message: "no such column: x" });
  });

  test(
    "a statement is not to blame for a process that ends before it has begun with it",
    needsLinux,
    async () => {
      const children = (): string[] =>
        readFileSync(`/proc/self/task/${process.pid}/children`, "latin1").trim().split(" ");
      const before = children();
      const inspections = new Inspections(() => two("CREATE VIEW w AS SELECT id FROM a"));
      open = inspections;
      const asked = inspections.inspect(
        times(7, (i) => `SELECT ${i} FROM w`, " UNION "),
        null,
      );
      const [begun] = children().filter((pid) => !before.includes(pid));
      process.kill(Number(begun), "SIGKILL");
      expect((await asked).inspection).toMatchObject({ type: "statement", reads: ["a"] });
    },
  );

  test("a schema change during an inspection takes effect for it", async () => {
    let schema = two("CREATE VIEW w AS SELECT id FROM a");
    const inspections = new Inspections(() => schema);
    open = inspections;
    const asked = inspections.inspect(
      times(7, () => "SELECT id FROM w", " UNION "),
      null,
    );
    schema = two("CREATE VIEW w AS SELECT id FROM b");
    inspections.discard();
    expect((await asked).inspection).toMatchObject({ reads: ["b"] });
  });
});
