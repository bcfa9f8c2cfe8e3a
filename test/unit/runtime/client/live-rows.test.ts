/** The rows that a program sees of a live query, however often it looks and whichever node tells them. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { LiveRows, OutOfStepError, type RowChange } from "../../../../runtime/client/live-rows.ts";
import { ResultList } from "../../../../runtime/client/wire/result-list.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

type Row = readonly unknown[];

const rows = (): LiveRows<Row> =>
  new LiveRows(() => (cells) => JSON.parse(cells) as readonly unknown[]);

const rng = createRng("live rows");

/** A node's side: what it tells of one list after the other. */
class Teller {
  #list = new ResultList();
  #now: readonly Row[] = [];

  begin(live: LiveRows<Row>, now: readonly Row[]): void {
    this.#list = new ResultList([], rng.below(5));
    this.#list.replace(
      now.map((row) => JSON.stringify(row)),
      true,
    );
    live.begin(["a", "b"]);
    for (const { row, cells } of this.#list.rows) live.row(row, cells);
    live.ready();
    this.#now = now;
  }

  tell(live: LiveRows<Row>, now: readonly Row[]): void {
    const cells = now.map((row) => JSON.stringify(row));
    for (const change of this.#list.replace(cells, true)) live.change(change);
    this.#now = now;
  }

  get now(): readonly Row[] {
    return this.#now;
  }
}

/** As a program does that keeps a list of its own. */
function applied(before: readonly Row[], changes: readonly RowChange<Row>[]): Row[] {
  const list = [...before];
  for (const change of changes) {
    if (change.type === "delete") expect(list.splice(change.at, 1)).toEqual([change.row]);
    if (change.type === "update") expect(list.splice(change.from, 1)).toEqual([change.old]);
    if (change.type !== "delete") list.splice(change.at, 0, change.row);
  }
  return list;
}

const someRows = fc.array(fc.tuple(fc.nat(6), fc.nat(3)), { maxLength: 8 });
const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ does: fc.constant("tell" as const), now: someRows }) },
  { weight: 1, arbitrary: fc.record({ does: fc.constant("begin" as const), now: someRows }) },
  { weight: 2, arbitrary: fc.record({ does: fc.constant("look" as const), now: someRows }) },
);

describe("rows of a live query", () => {
  test("match the node's whenever a program reads them, and the changes lead from one read to the next", () => {
    fc.assert(
      fc.property(someRows, fc.array(step, { maxLength: 30 }), (first, steps) => {
        const live = rows();
        const node = new Teller();
        node.begin(live, first);
        let seen: readonly Row[] = [];
        const look = (): void => {
          const found = live.take();
          if (found === null) expect(seen).toEqual(node.now);
          else {
            expect(found.rows).toEqual(node.now);
            expect(applied(seen, found.changes)).toEqual(found.rows);
            seen = found.rows;
          }
        };
        look();
        for (const { does, now } of steps) {
          if (does === "look") look();
          else node[does](live, now);
        }
        look();
        expect(live.take()).toBeNull();
      }),
      { numRuns: 300 },
    );
  });

  test("a program that falls behind gets a diff, not every change", () => {
    const live = rows();
    const node = new Teller();
    node.begin(live, [
      ["a", 0],
      ["b", 0],
    ]);
    const [first] = live.take()?.rows ?? [];
    for (let i = 1; i <= 3000; i++)
      node.tell(live, [
        ["a", 0],
        ["b", i],
      ]);
    const found = live.take();
    expect(found?.changes).toEqual([
      { type: "update", row: ["b", 3000], old: ["b", 0], from: 1, at: 1 },
    ]);
    expect(found?.rows[0]).toBe(first);
    for (let i = 2999; i >= 0; i--)
      node.tell(live, [
        ["a", 0],
        ["b", i],
        ["c", i % 2],
      ]);
    node.tell(live, [
      ["a", 0],
      ["b", 3000],
    ]);
    expect(live.take()).toBeNull();
  });

  test("another node sends the same rows: nothing has changed, and they are the same objects", () => {
    const live = rows();
    new Teller().begin(live, [
      ["a", 0],
      ["b", 0],
    ]);
    const before = live.take()?.rows ?? [];
    new Teller().begin(live, [
      ["a", 0],
      ["b", 0],
    ]);
    expect(live.take()).toBeNull();
    new Teller().begin(live, [
      ["b", 0],
      ["a", 0],
      ["c", 0],
    ]);
    const { rows: now = [], changes = [] } = live.take() ?? {};
    expect([now[0] === before[1], now[1] === before[0]]).toEqual([true, true]);
    expect(changes.map(({ type }) => type).toSorted()).toEqual(["insert", "update"]);
  });

  test("with different columns every row is new", () => {
    const live = rows();
    new Teller().begin(live, [["a", 0]]);
    live.take();
    live.begin(["c"]);
    live.row(1, '["a",0]');
    live.ready();
    expect(live.take()).toEqual({
      columns: ["c"],
      rows: [["a", 0]],
      changes: [
        { type: "delete", row: ["a", 0], at: 0 },
        { type: "insert", row: ["a", 0], at: 0 },
      ],
    });
  });

  test("if a node sends no positions, new rows go at the end", () => {
    const live = rows();
    new Teller().begin(live, []);
    live.change({ type: "insert", row: 7, cells: "[2]", place: null });
    live.change({ type: "insert", row: 8, cells: "[1]", place: null });
    live.change({ type: "update", row: 7, cells: "[3]", place: null });
    expect(live.take()?.rows).toEqual([[3], [1]]);
    expect(() => live.change({ type: "delete", row: 9, cells: "[1]", place: null })).toThrow(
      OutOfStepError,
    );
  });
});
