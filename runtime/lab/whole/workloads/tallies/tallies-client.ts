/** Inserts, counts in, rewrites and deletes tallies. No key is used twice. */
import { below, connect, host, pick, repeat, report } from "../../application/program.ts";

export type Action = "insert" | "count" | "rewrite" | "delete";

/** A write is reported when it is sent, and again if it is known to have changed its row, or not to have. */
export interface Report {
  readonly id: string;
  readonly action: Action;
  readonly hasChanged?: boolean;
}

const statements: Record<Action, string> = {
  insert: "INSERT INTO tallies (id) VALUES (?)",
  count: "UPDATE tallies SET n = n + 1 WHERE id = ?",
  rewrite: "UPDATE tallies SET note = random() WHERE id = ?",
  delete: "DELETE FROM tallies WHERE id = ?",
};
const mix = ["count", "count", "count", "count", "rewrite", "rewrite", "insert", "delete"] as const;

const client = connect();

await repeat(700, async () => {
  const ids = (await client.query("SELECT id FROM tallies").all()).flat() as string[];
  const action = ids.length === 0 ? "insert" : pick(mix);
  const id = action === "insert" ? `${host.name}-${below(2 ** 32).toString(36)}` : pick(ids);
  report<Report>({ id, action });
  const hasChanged = await client.execute(statements[action], [id]).then(
    ({ rows_affected }) => rows_affected > 0,
    (error: { mayHaveRun?: boolean }) => (error.mayHaveRun === false ? false : undefined),
  );
  if (hasChanged !== undefined) report<Report>({ id, action, hasChanged });
});
