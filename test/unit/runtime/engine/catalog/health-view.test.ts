import { createHash } from "node:crypto";
import { join } from "node:path";
import Database from "better-sqlite3";
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../../../core/base/ids.ts";
import {
  formerHealthViews,
  healthView,
  overlaidHealthView,
} from "../../../../../runtime/engine/catalog/health-view.ts";
import { catalogSchema } from "../../../../../runtime/engine/catalog/schema.ts";
import { SqliteStore } from "../../../../../runtime/engine/store/sqlite-store.ts";
import { deep } from "../../../../depth.ts";
import { suiteFolder } from "../../../../support/folders.ts";

const folder = suiteFolder();

/** Instances in a row that have the same node, service and check. The sizes lie around those at which the view searches otherwise. */
const batch = fc.record({
  node: fc.constantFrom("silent", "silent", "silent", "alive", "down", "plain", "missing"),
  service: fc.constantFrom("web", "web", "db"),
  status: fc.constantFrom("passing", "warning", "critical", "critical"),
  count: fc.constantFrom(1, 3, 4, 5, 30, 64),
});

test("CA10: the view gives what a search of the whole service for each instance gives", () => {
  const db = new Database(":memory:");
  db.exec(`${catalogSchema.text};
    ${formerHealthViews[1]?.replace("catalog_health", "searched")};
    ${overlaidHealthView.replace("catalog_health", "overlaid")};
    INSERT INTO catalog_members VALUES ('1', 'silent', 'silent'), ('2', 'alive', 'alive'), ('3', 'down', 'down');
    INSERT INTO catalog_nodes (name, member) SELECT name, addr FROM catalog_members UNION SELECT 'plain', NULL`);
  const addInstance = db.prepare(
    "INSERT INTO catalog_instances (node, id, service) VALUES (?, ?, ?)",
  );
  const addCheck = db.prepare(
    "INSERT INTO catalog_checks (node, id, instance, status) VALUES (?, ?, ?, ?)",
  );
  const rowsOf = (view: string) =>
    db.prepare(`SELECT id || state || reason FROM ${view} ORDER BY id`).pluck().all();
  fc.assert(
    fc.property(fc.array(batch, { size: "max", maxLength: 10 }), (batches) => {
      db.exec("DELETE FROM catalog_instances");
      for (const [at, { node, service, status, count }] of batches.entries())
        for (let i = 0; i < count; i++) {
          const id = `${at}.${i}`;
          addInstance.run(node, id, service);
          addCheck.run(node, id, id, status);
        }
      const expected = rowsOf("searched");
      expect(rowsOf("catalog_health")).toEqual(expected);
      expect(rowsOf("overlaid")).toEqual(expected);
    }),
    { numRuns: deep(53) },
  );
});

test("the former views have the text that releases have stored", () => {
  const digests = formerHealthViews.map((sql) => createHash("sha256").update(sql).digest("hex"));
  expect(digests.map((digest) => digest.slice(0, 16))).toEqual([
    "3a63c7e890cf92c5",
    "d5fe01ae2a5c75fd",
  ]);
});

test.each([0, 1])("a file with former view %i gets today's when it is opened", (i) => {
  const options = { path: join(folder, `${i}.db`), actor: actorId("a".repeat(32)) };
  const former = catalogSchema.text.replace(healthView, () => formerHealthViews[i] ?? "");
  new SqliteStore({ ...options, schema: [former] }).close();
  const store = new SqliteStore({ ...options, schema: [catalogSchema] });
  const stored = "SELECT sql FROM sqlite_schema WHERE name = 'catalog_health'";
  expect(store.engine.db.prepare(stored).pluck().get()).toBe(healthView);
  store.close();
});
