/** Where live queries run, and what the list of subscriptions shows meanwhile. */
import { describe, expect, onTestFinished, test } from "vitest";
import { SubscribedQuery } from "../../../../../../../runtime/engine/live/process/queries/live-query.ts";
import { QueryRunner } from "../../../../../../../runtime/engine/live/process/scheduling/query-runner.ts";
import {
  infoOf,
  subscriptionOf,
} from "../../../../../../../runtime/engine/live/process/subscription.ts";
import { storeFiles } from "../../../store/files.ts";

const walk = "WITH c (x) AS (SELECT 1 UNION ALL SELECT p FROM e, c WHERE id = x) SELECT x FROM c";

describe("a live query", () => {
  const files = storeFiles([
    "CREATE TABLE e (id INTEGER PRIMARY KEY, p INT)",
    `CREATE VIEW v AS ${walk}`,
  ]);
  const queryOf = (sql: string): SubscribedQuery => {
    files.open("a", { synchronous: "off" });
    const runner = new QueryRunner(files.path("state.db"), 1);
    onTestFinished(() => runner.close());
    const request = {
      statement: { sql, parameters: [] },
      reads: ["e"],
      schemaVersion: 0,
      prompt: true,
      ordered: false,
    };
    const query = new SubscribedQuery(runner, request);
    runner.begin();
    query.adopt(runner.schema);
    return query;
  };

  test.each([
    [walk, false],
    ["SELECT count(*) FROM v", false],
    ["WITH c AS (SELECT p FROM e) SELECT * FROM c", true],
    ["SELECT p FROM e ORDER BY id DESC LIMIT 9", true],
    ["SELECT lower(p) FROM e WHERE p LIKE '%a%' ORDER BY 1", true],
    ["SELECT printf('%5d', p), replace(p, 'a', 'b'), instr(p, 'a') FROM e WHERE id = 1", true],
    ["SELECT count(*) FROM e", false],
    ["SELECT id FROM e ORDER BY p LIMIT 9", false],
    ["SELECT value FROM e, json_each(p)", true],
    ["SELECT count(*) FROM e WHERE p = 1", true],
    ["SELECT a.id FROM e a LEFT JOIN (SELECT p, count(*) FROM e GROUP BY p) b ON b.p < a.id", true],
    ["SELECT zeroblob(p) FROM e", false],
    ["SELECT printf(p, 1) FROM e", false],
    ["SELECT replace(p, 'a', p) FROM e", false],
    ["SELECT id FROM e WHERE 'abc' LIKE p", false],
  ])("LQ07: %s may run in the shared process: %s", (sql, isQuick) => {
    expect(queryOf(sql).mayRunInline()).toBe(isQuick);
  });

  test("shows the lag and cost of a run that has not finished", () => {
    const live = subscriptionOf(queryOf(walk), 1, "a", 0);
    live.listeners.add(1);
    live.running = { staleMs: 0 };
    live.query.readingSinceMs = 1000;
    expect(infoOf(live, 7000)).toMatchObject({ lagSeconds: 7, cost: 0.1 });
  });
});
