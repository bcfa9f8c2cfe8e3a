/** The writer answers a client before it reports the version to the network thread, which the status comes from. */
import { expect, test } from "vitest";
import { startedCluster } from "../../support/node-process.ts";

const schema = "CREATE TABLE item (id INTEGER PRIMARY KEY NOT NULL, v BLOB);";

test("the status includes every write that the node has acknowledged", async () => {
  const node = (await startedCluster({ nodes: 1, schema })).node(0);
  for (let id = 1; id <= 40; id++) {
    // A large version takes longer to reach the network thread than the answer takes to reach the client.
    const { version } = await node.transact([
      `INSERT INTO item VALUES (${id}, randomblob(900000))`,
    ]);
    const { actor_id, heads, db } = await node.status();
    expect({ head: heads[actor_id], rows: db.rows }).toEqual({ head: version, rows: id });
  }
});
