/** Two clusters run the same history, one as it is written here and one respelled (`respelling.ts`). */
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { SchemaDraft } from "../../../runtime/base/sqlite/schema-draft.ts";
import { storedStatements } from "../../../runtime/engine/store/file/stored-statements.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../depth.ts";
import { ask, sync, t0 } from "../../unit/runtime/engine/store/stores.ts";
import { plain, Speller, type Spelling, spellings } from "./respelling.ts";

const tables = [
  `CREATE TABLE %t ( %win INTEGER DEFAULT { 1 } CHECK ( { %win ~< 9 } ) , %n INTEGER+COUNTER NOT NULL DEFAULT { 0 } ,
    %k TEXT , %u INTEGER UNIQUE , %twice AS ( { %win ~* 2 } ) , CONSTRAINT %pk PRIMARY KEY ( %k ) )`,
  "CREATE TABLE IF NOT EXISTS %log ( %id INTEGER PRIMARY KEY , %v INTEGER , %ref TEXT REFERENCES %t ( %k ) ON DELETE SET NULL )",
];

const changes = [
  `CREATE TRIGGER %noted AFTER UPDATE OF %win ON %t FOR EACH ROW WHEN { new . %win ~> old . %win }
    BEGIN INSERT INTO %log ( %v ) VALUES ( { new . %win } ) ; END`,
  `CREATE TRIGGER %refill AFTER INSERT ON %log WHEN { { new . %v } ~> 4 }
    BEGIN UPDATE %t SET %n = counter_reset ( 70 ) , %win = new . %v WHERE { %win ~< new . %v } ; END`,
  `CREATE TRIGGER IF NOT EXISTS %guard DELETE ON %t BEGIN SELECT RAISE ( IGNORE ) WHERE { old . %win ~= 2 } ;
    UPDATE %t SET %n = { counter_reset ( 33 ) } WHERE { %t . %k ~<> old . %k } ; END`,
  "CREATE UNIQUE INDEX %once ON %log ( { %v ~+ 1 } DESC , { %ref } ) WHERE { %v ~> 0 }",
  "CREATE INDEX %sorted ON %t ( { %win } DESC , CASE WHEN %u THEN %win END )",
  "ALTER TABLE %t ADD COLUMN %more INTEGER NOT NULL DEFAULT { - 1 } CHECK ( { %more ~<> 0 } )",
  "ALTER TABLE main . %log ADD COLUMN %next AS ( { %v ~+ 1 } )",
  "ALTER TABLE %t DROP COLUMN %twice",
  "ALTER TABLE %t RENAME COLUMN %win TO %period",
  "ALTER TABLE %log RENAME TO %journal",
];

const insert = "INTO main . %t ( %k , %u , %n ) VALUES ( KEY_ , { NUMBER_ } , 3 )";
const writes = [
  `INSERT ${insert}`,
  `REPLACE ${insert}`,
  `INSERT OR IGNORE ${insert}`,
  `INSERT ${insert} ON CONFLICT ( { %u } ) DO NOTHING`,
  `INSERT ${insert} ON CONFLICT ( { %k } ) DO UPDATE SET %n = { %n ~+ excluded . %n }`,
  `INSERT ${insert} ON CONFLICT DO UPDATE SET %n = counter_reset ( 50 ) , %win = excluded . %u WHERE { %t . %win ~<> excluded . %u }`,
  "UPDATE %t SET %n = counter_reset ( { 100 } ) , %win = NUMBER_ WHERE { { { %win } ~< NUMBER_ } ~AND { %k ~<> 'z' } }",
  "UPDATE %t SET ( %n , %win ) = { ( { %n ~+ 40 } , NUMBER_ ) } WHERE { %win ~= 1 }",
  "UPDATE OR FAIL %t SET %n = { { %n } ~+ NUMBER_ } , %win = { %win ~+ 4 }",
  "UPDATE %t SET %n = { CASE WHEN { %win ~< NUMBER_ } THEN { %n } ELSE { %n ~+ 1 } END } , %win = NUMBER_",
  "UPDATE %t SET %n = { CASE WHEN { %win ~< ( SELECT NUMBER_ ) } THEN { %n ~+ 2 } ELSE { %n ~+ 1 } END }",
  "UPDATE %t SET %n = CASE WHEN 1 THEN %n + 25 END",
  "UPDATE %t SET %n = { coalesce ( { %n } , 0 ) ~+ ( 9 - %win ) } , %win = NUMBER_",
  "UPDATE %t AS %alias SET %n = { counter_reset ( { %alias . %n ~+ 1 } ) }",
  "DELETE FROM %t WHERE { { %k ~= KEY_ } ~OR %win IS NULL }",
  "INSERT INTO main . %log VALUES ( { NULL } , NUMBER_ , 'a' )",
  "WITH %rows ( %v ) AS ( SELECT NUMBER_ ) INSERT INTO %log ( %v ) SELECT %v FROM %rows JOIN %t ON %win WHERE { %k ~= KEY_ }",
];

/** A change of the schema, or a write that both nodes make before they hear of each other. */
interface Step {
  readonly template: string;
  readonly keys?: readonly string[];
  readonly number?: number;
}

const anyKey = fc.constantFrom("'a'", "'b'", "'c'");
const anyChanges = fc.subarray(changes).map((all) => all.map((template): Step => ({ template })));
const anyWrites = fc.array(
  fc.record({
    template: fc.constantFrom(...writes),
    keys: fc.tuple(anyKey, anyKey),
    number: fc.integer({ min: 2, max: 6 }),
  }),
  { maxLength: 8, size: "max" },
);
const histories = fc.tuple(anyWrites, anyChanges, anyWrites).map((parts): Step[] => parts.flat());

/** All that a program could see. */
function run(steps: readonly Step[], spelling: Spelling): unknown[] {
  const speller = new Speller(spelling);
  const renamed = new Map<string, string>();
  const spelled = (template: string) =>
    speller.write(template.replace(/%\w+/g, (name) => renamed.get(name) ?? name));
  const schema = tables.map(spelled);
  const stores = ["a", "b"].map(
    (letter) => new SqliteStore({ path: ":memory:", actor: actorId(letter.repeat(32)), schema }),
  );
  const [a, b] = stores as [SqliteStore, SqliteStore];
  const seen: unknown[] = [];
  const first: Step = { template: "INSERT INTO %t ( %k , %n ) VALUES ( 'a' , 10 )" };
  let nowMs = t0;
  try {
    for (const { template, keys = [], number } of [first, ...steps]) {
      if (changes.includes(template)) {
        using draft = new SchemaDraft(storedStatements(a.engine.db));
        draft.run(spelled(template));
        seen.push(a.changeSchema(++nowMs, draft.files(), { mayDrop: () => true }).type);
        const [, from, to] = /(%\w+) (?:RENAME )?TO (%\w+)/.exec(template) ?? [];
        if (from && to) renamed.set(from, to);
      } else {
        for (const [i, store] of stores.entries()) {
          const text = spelled(
            template.replaceAll("KEY_", keys[i] ?? "").replaceAll("NUMBER_", String(number)),
          );
          const outcome = store.transact(++nowMs, (transaction) => void transaction.run(text, []));
          if (outcome.type === "failed")
            expect(outcome.code, `${outcome.error}: ${text}`).toMatch(/CONSTRAINT/);
          seen.push(outcome.type === "failed" ? outcome.code : outcome.type);
        }
      }
      sync(a, b, nowMs);
      sync(b, a, nowMs);
      for (const store of stores)
        seen.push({
          template,
          rows: ask(store, spelled("SELECT * FROM %t ORDER BY %k")),
          log: ask(store, spelled("SELECT %v , %ref FROM %log ORDER BY 1 , 2")),
          conflicts: ask(store, "SELECT count(*) FROM patina_conflicts"),
          objects: storedStatements(store.engine.db).length,
          left: store.cluster.left,
        });
    }
    return seen;
  } finally {
    for (const store of stores) store.close();
  }
}

function expectSame(steps: readonly Step[], spelling: Spelling): void {
  expect(run(steps, spelling)).toEqual(run(steps, plain));
}

test("CR34: a history of writes, triggers and schema changes does the same in any spelling", () => {
  fc.assert(fc.property(histories, spellings, expectSame), {
    numRuns: deep(3),
    endOnFailure: true,
  });
});

// The names are those of %t, %win and %n.
test.each<[string, string[], Partial<Spelling>]>([
  [
    "a column named begin does not begin a trigger's body",
    ["%noted", "{ 100 }"],
    { names: ["t", "begin"] },
  ],
  [
    "a table named begin does not begin one either",
    ["%guard", "DELETE FROM"],
    { names: ["begin"] },
  ],
  ["the END of a CASE does not read a column named end", ["+ 25"], { names: ["t", "end"] }],
  ["a line comment does not hide the rest of a generated column", ["%next"], { choices: [7] }],
  ["an increment is one with coalesce in quotes", ["coalesce ("], { choices: [3] }],
])("CR34: %s", (_, parts, spelling) => {
  const steps = parts.map((part) => ({
    template: [...changes, ...writes].find((one) => one.includes(part)) as string,
    keys: ["'a'", "'a'"],
    number: 3,
  }));
  expectSame(steps, { ...plain, ...spelling });
});
