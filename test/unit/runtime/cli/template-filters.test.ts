/** Liquid's filters on values that JavaScript has no plain number for. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { shownRow } from "../../../../runtime/cli/template/live-answers.ts";
import { TemplateFile } from "../../../../runtime/cli/template/template-file.ts";

const rows = [
  { id: 9007199254740993n, data: new Uint8Array([0, 255]), part: 0.5 },
  { id: 2, data: null, part: 1 },
].map(shownRow);

test.each([
  ["r[0] | json", '{"id":9007199254740993,"data":"00ff","part":0.5}'],
  ["r | map: 'id' | inspect", "[9007199254740993,2]"],
  ["r | map: 'id' | jsonify: 1", "[\n 9007199254740993,\n 2\n]"],
  ["r[0].id | plus: 2", "9007199254740995"],
  ["0 | minus: r[0].id | abs | round | ceil | floor | to_integer", "9007199254740993"],
  ["r[0].id | times: '3' | divided_by: 3", "9007199254740993"],
  ["r[0].id | divided_by: 10, true", "900719925474099"],
  ["r[0].id | modulo: 10", "3"],
  ["r[0].id | at_least: 1 | at_most: r[0].id", "9007199254740993"],
  ["r[0].id | times: 0.5", "4503599627370496"],
  ["r | sum: 'id'", "9007199254740995"],
  ["r | map: 'id' | sum", "9007199254740995"],
  ["r | sum: 'part'", "1.5"],
  ["r | sort: 'id' | map: 'id' | join", "2 9007199254740993"],
  ["7 | divided_by: 2", "3.5"],
])("{{ %s }} is %s", async (expression, text) => {
  const folder = mkdtempSync(join(tmpdir(), "patina-filters-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "a.liquid");
  writeFileSync(path, `{% sql r %}SELECT * FROM t{% endsql %}{{ ${expression} }}`);
  expect(await new TemplateFile(path, () => Promise.resolve(rows)).render()).toBe(text);
});
