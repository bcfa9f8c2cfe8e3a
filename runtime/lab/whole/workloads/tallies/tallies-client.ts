/** The client of the workload `tallies`. It inserts, increments, rewrites and deletes rows of counters, and never reuses a key. */
import { below, connect, host, pick, repeat, report } from "../../application/program.ts";

export type Action = "insert" | "count" | "rewrite" | "delete";

/** A write is reported when it is sent, and again if it is known to have changed its row, or not to have. */
export interface Report {
  readonly id: string;
  readonly action: Action;
  readonly hasChanged?: boolean;
}

/** Each tally also has a row in `labels`. A rewrite overwrites all the cells that the insert of that row has set. */
const statements: Record<Action, readonly string[]> = {
  insert: ["INSERT INTO tallies (id) VALUES (?)", "INSERT INTO labels (id) VALUES (?)"],
  count: ["UPDATE tallies SET n = n + 1 WHERE id = ?"],
  rewrite: [
    "UPDATE tallies SET note = random() WHERE id = ?",
    "UPDATE labels SET zone = 'z', note = random() WHERE id = ?",
  ],
  delete: ["DELETE FROM tallies WHERE id = ?", "DELETE FROM labels WHERE id = ?"],
};
const mix = ["count", "count", "rewrite", "rewrite", "rewrite", "insert", "delete"] as const;

const client = connect();

await repeat(400, async () => {
  const ids = (
    await client.query("SELECT id FROM tallies WHERE id NOT LIKE 'reserved-%'").all()
  ).flat() as string[];
  const action = ids.length === 0 ? "insert" : pick(mix);
  const id = action === "insert" ? `${host.name}-${below(2 ** 32).toString(36)}` : pick(ids);
  report<Report>({ id, action });
  const bound = statements[action].map((sql) => [sql, [id]] as const);
  const hasChanged = await client.transaction(bound).then(
    ({ results }) => (results[0]?.rows_affected ?? 0) > 0,
    (error: { mayHaveRun?: boolean }) => (error.mayHaveRun === false ? false : undefined),
  );
  if (hasChanged !== undefined) report<Report>({ id, action, hasChanged });
});
