/**
 * INSERTs of every kind while rows stand aside, alone and behind a statement that takes away who was in their
 * way. A model holds all rows in one list, with the conflicts that merges have brought, and lets no new one
 * come about. In the end all nodes show the same and put the same aside.
 */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { anyThresholds } from "../arbitraries.ts";

const t0 = 1_780_000_000_000;

interface Person {
  readonly id: number;
  readonly mail: string | null;
  readonly seat: number | null;
  readonly note: string | null;
}
type People = readonly Person[];
type Same = (a: Person, b: Person) => boolean;

const equal = (a: unknown, b: unknown) => a !== null && a === b;
const folded = (text: string | null) => text?.toLowerCase() ?? null;
/** Each with what it says of two rows. */
const indexes: readonly (readonly [sql: readonly string[], same: Same])[] = [
  [["(mail)"], (a, b) => equal(a.mail, b.mail)],
  [["(mail COLLATE NOCASE)"], (a, b) => equal(folded(a.mail), folded(b.mail))],
  [["(seat, mail)"], (a, b) => equal(a.mail, b.mail) && equal(a.seat, b.seat)],
  [["(mail)", "(seat)"], (a, b) => equal(a.mail, b.mail) || equal(a.seat, b.seat)],
  [["(lower(mail))"], (a, b) => equal(folded(a.mail), folded(b.mail))],
  [
    ["(mail) WHERE seat IS NOT NULL"],
    (a, b) => equal(a.mail, b.mail) && a.seat !== null && b.seat !== null,
  ],
];

const id = fc.nat(5);
const mail = fc.constantFrom("a", "A", "b", null);
const seat = fc.constantFrom(1, 2, 3, null);
const person = fc.record({ id, mail, seat, note: fc.constantFrom("x", "y") });
const insert = fc.record({
  type: fc.constant("insert" as const),
  how: fc.constantFrom("", "OR ABORT", "OR IGNORE", "OR REPLACE", "NOTHING", "UPDATE"),
  row: person,
});
const leave = fc.oneof(
  fc.record({ type: fc.constant("delete" as const), id }),
  fc.record({
    type: fc.constant("update" as const),
    id,
    mail,
    seat,
    how: fc.constantFrom("", "OR REPLACE"),
  }),
);
type Change =
  typeof insert extends fc.Arbitrary<infer T>
    ? T | (typeof leave extends fc.Arbitrary<infer U> ? U : never)
    : never;

const text = (value: string | number | null) =>
  typeof value === "string" ? `'${value}'` : String(value);

function sqlOf(change: Change): string {
  if (change.type === "delete") return `DELETE FROM person WHERE id = ${change.id}`;
  if (change.type === "update") {
    const set = `mail = ${text(change.mail)}, seat = ${text(change.seat)}`;
    return `UPDATE ${change.how} person SET ${set} WHERE id = ${change.id}`;
  }
  const { how, row } = change;
  const values = `(id, mail, seat) VALUES (${row.id}, ${text(row.mail)}, ${text(row.seat)})`;
  if (how === "NOTHING") return `INSERT INTO person ${values} ON CONFLICT DO NOTHING`;
  if (how !== "UPDATE") return `INSERT ${how} INTO person ${values}`;
  return `INSERT INTO person ${values} ON CONFLICT (id) DO UPDATE SET mail = excluded.mail, seat = excluded.seat`;
}

/** Null: it fails. */
function modelled(people: People, change: Change, same: Same): People | null {
  const key = change.type === "insert" ? change.row.id : change.id;
  const had = people.find((other) => other.id === key);
  const others = people.filter((other) => other !== had);
  if (change.type === "delete") return others;
  if (change.type === "update" && had === undefined) return people;
  const given = change.type === "insert" ? change.row : change;
  const updates = change.type === "update" || change.how === "UPDATE";
  const note = updates && had !== undefined ? had.note : null;
  const row = { id: key, mail: given.mail, seat: given.seat, note };
  const isOld = (other: Person) => updates && had !== undefined && same(had, other);
  const rivals = others.filter((other) => same(row, other) && !isOld(other));
  if (change.how === "OR REPLACE") return [...others.filter((o) => !rivals.includes(o)), row];
  const isTaken = rivals.length > 0 || (had !== undefined && !updates);
  if (!isTaken) return [...others, row];
  return change.how === "OR IGNORE" || change.how === "NOTHING" ? people : null;
}

/**
 * Of rows that had values of this one before, OR REPLACE may leave some; and they may come to share those of
 * a further index with it, or be kept from that.
 */
function isOpen(people: People, change: Change, same: Same, several: boolean): boolean {
  if (change.type === "delete" || !(several || change.how === "OR REPLACE")) return false;
  if (change.type === "insert" && change.how !== "UPDATE") return false;
  const key = change.type === "insert" ? change.row.id : change.id;
  const had = people.find((other) => other.id === key);
  return had !== undefined && people.some((other) => other !== had && same(had, other));
}

function sync(from: SqliteStore, to: SqliteStore): void {
  const wants = from.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
  const { chunks, overwritten } = from.serve(wants, Number.MAX_SAFE_INTEGER);
  to.receive(t0, chunks, overwritten);
}

function read(store: SqliteStore, ...tables: string[]): People {
  let found: Person[] = [];
  store.transact(t0, (transaction) => {
    const parts = tables.map((table) => `SELECT id, mail, seat, note FROM ${table}`);
    found = transaction.all(`${parts.join(" UNION ALL ")} ORDER BY id`).map((row) => {
      const [key, who, place, note] = row as [number, string | null, number | null, string | null];
      return { id: key, mail: who, seat: place, note };
    });
  });
  return found;
}

const all = (store: SqliteStore) => read(store, "person", "patina_aside_person");
const inOrder = (people: People) => people.toSorted((a, b) => a.id - b.id);

describe("rows that stand aside", () => {
  test("CR27: are met by INSERTs as if the table held them, and inserted rows are kept", () => {
    let compared = 0;
    const steps = fc.array(
      fc.oneof(
        {
          weight: 5,
          arbitrary: fc.record({ at: fc.nat(1), first: fc.option(leave), last: insert }),
        },
        { weight: 1, arbitrary: fc.record({ from: fc.nat(1) }) },
      ),
      { minLength: 4, maxLength: 16 },
    );
    const keys = fc.constantFrom("INTEGER PRIMARY KEY", "INT NOT NULL PRIMARY KEY");
    const first = fc.array(person, { minLength: 2, maxLength: 5 });
    fc.assert(
      fc.property(
        fc.constantFrom(...indexes),
        keys,
        first,
        first,
        steps,
        anyThresholds,
        (index, key, ours, theirs, history, thresholds) => {
          const [sqls, same] = index;
          const schema = [
            `CREATE TABLE person (id ${key}, mail TEXT, seat INT, note TEXT)`,
            ...sqls.map((sql, i) => `CREATE UNIQUE INDEX unique_${i} ON person ${sql}`),
          ];
          const stores = ["a", "b"].map((letter) => {
            return new SqliteStore({
              path: ":memory:",
              thresholds,
              actor: actorId(letter.repeat(32)),
              schema,
            });
          });
          const [a, b] = stores as [SqliteStore, SqliteStore];
          let wallMs = t0;
          const run = (store: SqliteStore, ...statements: string[]) =>
            store.transact(wallMs++, (transaction) => {
              for (const statement of statements) transaction.run(statement);
            });
          try {
            [ours, theirs].forEach((people, i) => {
              for (const { id: own, mail: who, seat: place, note } of people) {
                const values = [own, who, place, note].map(text).join(", ");
                run(stores[i] as SqliteStore, `INSERT OR IGNORE INTO person VALUES (${values})`);
              }
            });
            sync(a, b);
            sync(b, a);
            for (const step of history) {
              if ("from" in step) {
                sync(stores[step.from] as SqliteStore, stores[1 - step.from] as SqliteStore);
                continue;
              }
              const store = stores[step.at] as SqliteStore;
              const before = all(store);
              if (store.counts().aside > 0) compared++;
              const changes = step.first === null ? [step.last] : [step.first, step.last];
              let expected: People | null = before;
              let open = false;
              for (const change of changes) {
                if (expected === null) break;
                open ||= isOpen(expected, change, same, sqls.length > 1);
                expected = modelled(expected, change, same);
              }
              if (open) continue;
              const outcome = run(store, ...changes.map(sqlOf));
              expect(outcome.type).toBe(expected === null ? "failed" : "committed");
              expect(all(store)).toEqual(inOrder(expected ?? before));
              const { row, how } = step.last;
              const isNew = how === "OR REPLACE" || !before.some((other) => other.id === row.id);
              const isThere = expected?.some((other) => other.id === row.id) === true;
              if (!isNew || !isThere) continue;
              expect(read(store, "person").map((other) => other.id)).toContain(row.id);
            }
            sync(a, b);
            sync(b, a);
            expect([...b.rows("person")]).toEqual([...a.rows("person")]);
            expect(b.conflicts()).toEqual(a.conflicts());
            expect([...a.check(), ...b.check()]).toEqual([]);
          } finally {
            for (const store of stores) store.close();
          }
        },
      ),
      { numRuns: deep(14) },
    );
    expect(compared).toBeGreaterThan(0);
  });
});
