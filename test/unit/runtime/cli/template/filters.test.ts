/** Filters give what Liquid's do, also for values that JavaScript has no plain number for. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TemplateFile } from "../../../../../runtime/cli/template/template-file.ts";
import { examplesOf } from "../../../../integration/manual/examples.ts";
import { testFolder } from "../../../../support/folders.ts";

const rows = [
  { id: 9007199254740993n, data: new Uint8Array([0, 255]), part: 0.5 },
  { id: 2, data: null, part: { real: 10 } },
];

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
  ["r | sum: 'part'", "10.5"],
  ["r | sort: 'id' | map: 'id' | join", "2 9007199254740993"],
  ["7 | divided_by: 2", "3"],
  ["-7 | divided_by: '2'", "-4"],
  ["r[0].id | divided_by: 10", "900719925474099"],
  ["20 | divided_by: 7.0", "2.857142857142857"],
  ["10.0 | divided_by: 4", "2.5"],
  ["7 | times: 1.0 | plus: 3 | abs | round: 1 | at_least: 0 | divided_by: 4", "2.5"],
  ["7.5 | round | divided_by: 3", "2"],
  ["r[1].part | divided_by: 4", "2.5"],
  ["r[1].part", "10"],
  ["r | where: 'part', 10 | map: 'part' | json", "[10]"],
  ["r | concat: r | group_by: 'part' | size", "2"],
  ["0.1 | plus: 0.2", "0.3"],
  ["183.357 | modulo: 12", "3.357"],
  ["183.357 | times: 12", "2200.284"],
  ["4503599627370497 | times: 3", "13510798882111491"],
  ["9007199254740993 | minus: r[0].id", "0"],
  ["'x' | plus: nil | plus: 1", "1"],
  ["0 | default: 1", "0"],
  ["r[1].data | default: 1", "1"],
  ["nil", ""],
  ["r | concat: r | uniq: 'id' | map: 'part' | join", "0.5 10"],
  ["r | compact: 'data' | size", "1"],
  [
    `'{"a":[9007199254740993,true,null,0.5]}' | parse_json | json`,
    '{"a":[9007199254740993,true,null,0.5]}',
  ],
  [`'[{"w":10.0}]' | parse_json | map: 'w' | first | divided_by: 4`, "2.5"],
  ["'[1.0, 1.0, 2]' | parse_json | uniq | join", "1 2"],
  ["r[1].data | parse_json | default: 'none'", "none"],
  ["r[1].id | parse_json", "2"],
  ["'{' | parse_json", expect.stringContaining("the value is not JSON text")],
  ["1 | divided_by: 0", "division by zero"],
  ["1 | modulo: 0.0", "division by zero"],
])("{{ %s }} is %s", async (expression, text) => {
  const folder = testFolder();
  const path = join(folder, "a.liquid");
  writeFileSync(path, `{% sql r %}SELECT * FROM t{% endsql %}{{ ${expression} }}`);
  const rendering = new TemplateFile(path, () => Promise.resolve(rows)).render();
  expect(await rendering.catch(({ message }: Error) => message.split(":1: ")[1])).toEqual(text);
});

test("the manual's template reads a JSON column, also one that lacks keys", async () => {
  const path = join(testFolder(), "a.liquid");
  const examples = examplesOf("docs/discovery/templates.md");
  writeFileSync(path, examples.find(({ text }) => text.includes("parse_json"))?.text ?? "");
  const machines = [
    { id: "a", config: '{"ports":[80,443],"env":{"A":"1","B":"2"}}' },
    { id: "b", config: '{"ports":[],"weight":0,"env":{}}' },
  ];
  const text = await new TemplateFile(path, () => Promise.resolve(machines)).render();
  expect(text.trim()).toBe(
    "a listens on 80,443 with weight 1\nA=1 B=2 \nb listens on  with weight 0",
  );
});
