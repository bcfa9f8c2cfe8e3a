/**
 * A table gets its capture triggers only when a write may reach it, and loses them to rollbacks, large merges and schema
 * changes. This looks for a write that escapes: a row that the node has and its versions do not.
 */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Op } from "../../../core/node/store.ts";
import { ForeignKeyTriggers } from "../../../runtime/engine/store/local/foreign-key-triggers.ts";
import type { OpenTransaction } from "../../../runtime/engine/store/local/local-transaction.ts";
import type { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { rows, sql, storeMaker, sync, t0 } from "../../unit/runtime/engine/store/stores.ts";

const tables = ["t0", "T1", "t 2", "t3"];
/** Only its triggers connect a local table or a view with the replicated tables. */
const targets = [...tables, "here", "shown"];
const small = fc.integer({ min: 1, max: 4 });
const target = fc.constantFrom(...targets);

const spelled = fc
  .tuple(target, fc.constantFrom('"$"', "[$]", "`$`", "'$'"), fc.boolean())
  .map(([name, form, isUpper]) => form.replace("$", isUpper ? name.toUpperCase() : name));

const write = fc
  .tuple(spelled, small, small)
  .chain(([table, k, v]) =>
    fc.constantFrom(
      `INSERT INTO ${table} (k, v, up) VALUES (${k}, ${v}, NULL)`,
      `REPLACE INTO ${table} (k, v, up) VALUES (${k}, ${v}, ${v})`,
      `UPDATE ${table} SET v = v + ${10 * v} WHERE k >= ${k}`,
      `UPDATE ${table} SET k = k + ${10 * v} WHERE k = ${k}`,
      `DELETE FROM ${table} WHERE k = ${k}`,
      `DELETE FROM ${table}`,
    ),
  );

const trigger = fc.record({
  on: target,
  event: fc.constantFrom("INSERT", "UPDATE", "DELETE"),
  body: write,
});

const design = fc.record({
  parents: fc.array(fc.constantFrom(...tables), { minLength: 5, maxLength: 5 }),
  actions: fc.array(fc.constantFrom("", "CASCADE", "SET NULL"), { minLength: 5, maxLength: 5 }),
  triggers: fc.array(trigger, { maxLength: 4 }),
  indexed: fc.constantFrom(...tables),
});
type Design = typeof design extends fc.Arbitrary<infer T> ? T : never;

function schemaOf({ parents, actions, triggers, indexed }: Design, addedColumns: number): string[] {
  const added = Array.from({ length: addedColumns }, (_, i) => `, added${i} INT`).join("");
  const columns = (i: number): string => {
    const action = actions[i];
    const reference =
      action && `REFERENCES "${parents[i]}" ON DELETE ${action} ON UPDATE ${action}`;
    return `k ${i % 2 ? "INT" : "INTEGER"} NOT NULL PRIMARY KEY, v INT ${i === 3 ? "UNIQUE" : ""}, up INT ${reference}`;
  };
  return [
    ...tables.map((name, i) => `CREATE TABLE "${name}" (${columns(i)}${added})`),
    `CREATE TABLE here /* patina: local */ (${columns(4)})`,
    `CREATE UNIQUE INDEX pairs ON "${indexed}" (k, v)`,
    "CREATE VIEW shown AS SELECT 1 AS k, 1 AS v, 1 AS up",
    ...["INSERT", "UPDATE", "DELETE"].map(
      (event) => `CREATE TRIGGER shown_${event} INSTEAD OF ${event} ON shown BEGIN SELECT 1; END`,
    ),
    ...triggers.map(({ on, event, body }, i) => {
      const when = on === "shown" ? "INSTEAD OF" : "AFTER";
      return `CREATE TRIGGER g${i} ${when} ${event} ON "${on}" BEGIN ${body}; END`;
    }),
  ];
}

const statement = fc.oneof(
  write.map((text) => ({ text })),
  write.map((text) => ({ text: `WITH w AS (SELECT 1) ${text} RETURNING k` })),
  // These are batched, and run as one cached statement in many transactions.
  fc
    .tuple(target, small)
    .map(([table, k]) => ({ text: `INSERT INTO "${table}" (k) VALUES (?)`, values: [20 + k] })),
  target.map((table) => ({ text: `INSERT OR ROLLBACK INTO "${table}" (k) VALUES (9), (9)` })),
);
type Written = { readonly text: string; readonly values?: readonly number[] };

/** A statement that is undone runs again afterwards, when its triggers have gone with the rollback. */
const part = fc.record({
  statement,
  undoneBy: fc.constantFrom(null, null, "savepoint", "mark"),
  returnsRows: fc.boolean(),
});
const body = fc.array(part, { minLength: 1, maxLength: 3 });
type Body = typeof body extends fc.Arbitrary<infer T> ? T : never;

function runBody(transaction: OpenTransaction, parts: Body): void {
  for (const { statement: one, undoneBy, returnsRows } of parts) {
    const run = ({ text, values }: Written): void => {
      try {
        if (returnsRows) transaction.all(text, values);
        else transaction.run(text, values);
      } catch (error) {
        if (!String((error as { code?: unknown }).code).startsWith("SQLITE_")) throw error;
      }
    };
    if (undoneBy === "savepoint") {
      for (const step of [{ text: "SAVEPOINT s" }, one, { text: "ROLLBACK TO s" }]) run(step);
    } else if (undoneBy === "mark" && !one.text.includes("OR ROLLBACK")) {
      transaction.mark();
      run(one);
      transaction.unmark(false);
    }
    run(one);
  }
}

const step = fc.oneof(
  fc.record({
    kind: fc.constant("group"),
    members: fc.array(fc.record({ body, fails: fc.boolean() }), { minLength: 1, maxLength: 3 }),
  }),
  fc.record({ kind: fc.constant("rehearsal"), body }),
  fc.record({ kind: fc.constant("operation"), table: fc.constantFrom(...tables), k: small }),
  fc.record({ kind: fc.constant("merge"), body }),
  // It alters no table, but gives one another plan.
  fc.record({
    kind: fc.constant("index"),
    table: fc.constantFrom(...tables),
    commits: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("change"), triggers: fc.array(trigger, { maxLength: 4 }) }),
  fc.record({ kind: fc.constant("migration"), before: write, after: write, commits: fc.boolean() }),
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

const givenUp = new Error("the client gives up");

class World {
  readonly node: SqliteStore;
  readonly peer: SqliteStore;
  #design: Design;
  #addedColumns = 0;
  #wallMs = t0 + 1e9;

  constructor(open: ReturnType<typeof storeMaker>, first: Design) {
    this.#design = first;
    this.node = open("a", [], { thresholds: { silenceAtChanges: 1 } });
    this.peer = open("b", []);
    this.#change({ ...first, triggers: [] }, 0);
    for (const table of [...tables, "here"])
      sql(this.node, `INSERT INTO "${table}" (k, v) VALUES (1, 1), (2, 2), (3, 3), (4, 4)`);
    for (const table of [...tables, "here"]) sql(this.node, `UPDATE "${table}" SET up = k`);
    this.#change(first, 1);
    sync(this.node, this.peer, this.#wallMs);
  }

  take(next: Step): void {
    const { node, peer } = this;
    const wallMs = this.#wallMs++;
    if (next.kind === "group") {
      const members = next.members.map(({ body: parts, fails }) => (open: OpenTransaction) => {
        runBody(open, parts);
        if (fails) throw givenUp;
      });
      node.commitGroup(wallMs, members);
    } else if (next.kind === "rehearsal") {
      node.rehearse((open) => runBody(open(), next.body));
      node.endRehearsal();
      node.commitGroup(wallMs, [(open) => runBody(open, next.body)]);
    } else if (next.kind === "operation") {
      const { table, k } = next;
      node.commit(wallMs, [["delete", table, { k }] satisfies Op]);
    } else if (next.kind === "merge") {
      peer.commitGroup(wallMs, [(open) => runBody(open, next.body)]);
      sync(peer, node, wallMs);
    } else if (next.kind === "index") {
      const [former, end] = [this.#design, node.schemaChanges.own.enclose()];
      this.#change({ ...former, indexed: next.table }, this.#addedColumns);
      end(next.commits);
      if (!next.commits) this.#design = former;
    } else if (next.kind === "change")
      this.#change({ ...this.#design, triggers: next.triggers }, this.#addedColumns);
    else this.#migrate(next);
  }

  #change(next: Design, addedColumns: number): void {
    const schema = schemaOf(next, addedColumns);
    const outcome = this.node.changeSchema(this.#wallMs++, schema, { mayDrop: () => true });
    expect(outcome.type).toBe("committed");
    [this.#design, this.#addedColumns] = [next, addedColumns];
  }

  #migrate({ before, after, commits }: Extract<Step, { kind: "migration" }>): void {
    const { node } = this;
    const run = (text: string): boolean =>
      node.rehearse((open) => {
        const keys = new ForeignKeyTriggers(node.engine.db);
        keys.prepare(text);
        open().run(text);
        keys.finish();
      }) === null && node.keepRehearsal(this.#wallMs++).type === "committed";
    const addedColumns = this.#addedColumns;
    const end = node.schemaChanges.own.enclose();
    let isDone = run(before);
    if (isDone) this.#change(this.#design, addedColumns + 1);
    isDone &&= run(after) && commits;
    end(isDone);
    if (!isDone) this.#addedColumns = addedColumns;
  }
}

describe("capture on demand", () => {
  const open = storeMaker();

  test("CR19: every change of a row reaches a peer, whatever came before the table's first write", () => {
    fc.assert(
      fc.property(design, fc.array(step, { minLength: 4, maxLength: 10 }), (first, steps) => {
        const world = new World(open, first);
        const { node, peer } = world;
        for (const one of steps) {
          world.take(one);
          expect(node.check()).toEqual([]);
        }
        sync(node, peer);
        for (const table of tables) expect(rows(peer, table)).toEqual(rows(node, table));
        for (const store of [node, peer]) store.close();
      }),
      { numRuns: deep(35) },
    );
  });

  const triggersIn = ({ engine }: SqliteStore): unknown[] =>
    engine.db
      .prepare(
        "SELECT DISTINCT tbl_name FROM temp.sqlite_schema WHERE name GLOB 'patina_capture_*'",
      )
      .pluck()
      .all();
  const many = (more = ""): string[] =>
    Array.from({ length: 60 }, (_, i) => `CREATE TABLE t${i} (k INTEGER PRIMARY KEY, v${more})`);

  test.each([1, 60])(
    "BK30: only the %i written tables have triggers, until a table is altered",
    (count) => {
      const store = open("a", many());
      const names = Array.from({ length: count }, (_, i) => `t${i}`);
      for (const name of names)
        sql(store, `INSERT INTO ${name} VALUES (1, 1)`, "SELECT * FROM t59");
      expect(triggersIn(store)).toEqual(names);
      store.migrate(t0, [...many(), "CREATE INDEX by_v ON t0 (v)", "CREATE VIEW one AS SELECT 1"]);
      expect(triggersIn(store)).toEqual(names);

      const end = store.schemaChanges.own.enclose();
      store.migrate(t0, many(", w"));
      expect(triggersIn(store)).toEqual([]);
      end(false);
      for (const name of names) expect(sql(store, `UPDATE ${name} SET v = 2`)).toHaveLength(1);
      store.migrate(t0, many(", w"));
      expect(triggersIn(store)).toEqual([]);
      for (const name of names) expect(sql(store, `UPDATE ${name} SET w = 2`)).toHaveLength(1);
      expect(store.check()).toEqual([]);
    },
  );

  test("BK30: the triggers of a table outlast the transactions that are rolled back", () => {
    const store = open("a", many());
    for (let i = 0; i < 2; i++) {
      store.rehearse((begin) => begin().run("INSERT INTO t1 VALUES (1, 1)"));
      store.endRehearsal();
    }
    expect(triggersIn(store)).toEqual(["t1"]);
  });
});
