/** Operators who change the schema of a simulated cluster. */
import { expect, test } from "vitest";
import { createRng } from "../../../sim/kernel/rng.ts";
import { runScenario } from "../../../sim/run/run.ts";
import { schemaEdit } from "../../../sim/store/schema-edits.ts";
import { buildScenario, findBuiltIn } from "../../../sim/built-in/built-in.ts";

const base = "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT)";

test("SC01: whatever operators do on several nodes at once, amid cuts and crashes, all agree in the end", () => {
  const builtIn = findBuiltIn("schema-changes");
  if (builtIn === null) throw new Error("schema-changes is built in");
  let changes = 0;
  for (let seed = 0; seed < 12; seed++) {
    const result = runScenario(buildScenario(builtIn, 4), { seed: `schema/${seed}` });
    expect(result.violations).toEqual([]);
    expect(result.ok).toBe(true);
    changes += result.faults["alter"] ?? 0;
  }
  expect(changes).toBeGreaterThan(20);
});

test("SC01: operators add, rename and drop, and leave alone what others write", () => {
  const seen = new Set<string>();
  const rng = createRng("edits");
  let schema: readonly string[] = [base];
  for (let n = 0; n < 200; n++) {
    schema = schemaEdit(rng.below(84))(schema);
    for (const sql of schema) seen.add(sql.replace(/\s+/g, " "));
    expect(schema.some((sql) => /^CREATE TABLE kv .*k TEXT NOT NULL.*v TEXT/s.test(sql))).toBe(
      true,
    );
  }
  const all = [...seen].join("\n");
  expect(all).toMatch(/CREATE TABLE x\d \/\* patina: was x\d \*\//);
  expect(all).toMatch(/x\d \/\* patina: was x\d \*\/ (TEXT|INTEGER)/);
});
