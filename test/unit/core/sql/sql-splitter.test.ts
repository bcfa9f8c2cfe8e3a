import fc from "fast-check";
import { expect, test } from "vitest";
import { StatementSplitter } from "../../../../core/sql/sql-splitter.ts";

const statements = [
  "INSERT INTO t VALUES ('a;''b', \"c;\", `d;`, [e;], 1 - -2, 4 / 2);",
  "SELECT 1 -- no end;\n/* nor; * here **/;",
  "CREATE TEMP TRIGGER t AFTER INSERT ON t BEGIN\n SELECT CASE 1 WHEN 1 THEN 2 END; SELECT 'END;';\nEND /**/;",
  "create trigger t after update of begin on t begin select new.end; end;",
  "'a;' * 2;",
  "- 1;",
  ".mode csv\nx;",
];
const gaps = ["", "\n", " ;; ", "-- it's;\n", "/* ';\n */", "\r\n"];

test("statements and their lines do not depend on where the text is cut", () => {
  const parts = fc.array(fc.tuple(fc.constantFrom(...gaps), fc.constantFrom(...statements)));
  fc.assert(
    fc.property(
      parts,
      fc.integer({ min: 1, max: 9 }),
      fc.constantFrom("", "x"),
      (pairs, size, last) => {
        let text = "";
        const expected = [...pairs, ["\n", last] as const].flatMap(([gap, sql]) => {
          const line = (text + gap).split("\n").length;
          const from = (text + gap).length;
          text += gap + sql;
          return sql === "" ? [] : { sql: sql.replace(/;$/, ""), lead: "", from, line };
        });
        const splitter = new StatementSplitter();
        const pieces = text.match(new RegExp(`[^]{1,${size}}`, "g")) ?? [];
        expect([...pieces, null].flatMap((piece) => Array.from(splitter.split(piece)))).toEqual(
          expected,
        );
      },
    ),
  );
});
