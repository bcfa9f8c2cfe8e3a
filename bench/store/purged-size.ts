/** The size of the file of a node that holds signed versions, after a purge and beside plain SQLite's for the same rows, for several histories. */
import { join } from "node:path";
import Database from "better-sqlite3";
import { actorId } from "../../core/base/ids.ts";
import { createHash, randomBytes } from "node:crypto";
import { formatBytes } from "../../runtime/cli/common/format.ts";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";

const keyTypes = { integer: "INTEGER", text: "TEXT NOT NULL" };
type Keys = keyof typeof keyTypes;
type Write = readonly [sql: string, parameters: readonly (string | number)[]];

/** Gets the transactions of hosts 0 to 2. */
type History = (rows: number, keys: Keys, commit: (host: number, writes: Write[]) => void) => void;

const keyOf = (keys: Keys, i: number): string | number =>
  keys === "integer" ? i : createHash("md5").update(String(i)).digest("hex");

const insert = (keys: Keys, i: number): Write => [
  "INSERT OR IGNORE INTO t VALUES (?, ?, ?, ?)",
  [keyOf(keys, i), `customer ${i}`, `10.0.${i % 250}.${i % 199}`, i * 7],
];

const all = (rows: number, keys: Keys): Write[] =>
  Array.from({ length: rows }, (_, i) => insert(keys, i));

const histories: Record<string, History> = {
  "bulk import": (rows, keys, commit) => commit(0, all(rows, keys)),
  "a row a transaction, on three hosts": (rows, keys, commit) => {
    for (let i = 0; i < rows; i++) commit(i % 3, [insert(keys, i)]);
  },
  "and four random updates a row": (rows, keys, commit) => {
    for (let i = 0; i < rows; i++) commit(i % 3, [insert(keys, i)]);
    for (let n = 0, seed = 1; n < 4 * rows; n++) {
      seed = (seed * 48_271) % 2_147_483_647;
      const i = seed % rows;
      commit(i % 3, [["UPDATE t SET seen = ? WHERE id = ?", [n, keyOf(keys, i)]]]);
    }
  },
  "three hosts import the same rows": (rows, keys, commit) => {
    for (const host of [0, 1, 2]) commit(host, all(rows, keys));
  },
};

export function measurePurgedSizes(directory: string, rows: number): void {
  const lines = Object.entries(histories).flatMap(([name, history], i) =>
    (["integer", "text"] as const).map((keys) => {
      const [plain, before, after] = sizesOf(join(directory, `${i}-${keys}`), rows, keys, history);
      return [name, keys, ...[plain, before, after].map(formatBytes), (after / plain).toFixed(2)];
    }),
  );
  const head = [`${rows} rows`, "keys", "plain", "before a purge", "after", "after / plain"];
  process.stdout.write(
    `${formatTable([head, ...lines], ["left", "left", "right", "right", "right", "right"]).join("\n")}\n`,
  );
}

function sizesOf(
  prefix: string,
  rows: number,
  keys: Keys,
  history: History,
): [plain: number, before: number, after: number] {
  const table = `CREATE TABLE t (id ${keyTypes[keys]} PRIMARY KEY, name TEXT, host TEXT, seen INTEGER)`;
  const plain = new Database(":memory:").exec(table);
  // Random bytes take as much room as signatures.
  const sealer = { seal: () => randomBytes(72) };
  const [node, ...hosts] = ["d", "a", "b", "c"].map((letter) => {
    const own = letter === "d" ? { path: `${prefix}.db` } : { path: ":memory:", sealer };
    const actor = actorId(letter.repeat(32));
    return new SqliteStore({ ...own, actor, schema: [table], synchronous: "off" });
  }) as [SqliteStore, ...SqliteStore[]];
  let wallMs = 1_780_000_000_000;
  history(rows, keys, (host, writes) => {
    wallMs += 1000;
    const outcome = (hosts[host] as SqliteStore).transact(wallMs, (transaction) => {
      for (const [sql, parameters] of writes) transaction.run(sql, parameters);
    });
    if (outcome.type === "failed") throw new Error(outcome.error);
    node.receive(wallMs, outcome.chunks, []);
    for (const [sql, parameters] of writes) plain.prepare(sql).run(parameters);
  });
  node.checkpoint();
  const before = usedBytes(node.engine.db);
  const stable = node.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
  node.keepCollection({ era: 2, stable, members: [], free: true, erases: true, agreed: null });
  while (node.forgetDead(100_000));
  node.checkpoint();
  const sizes: [number, number, number] = [usedBytes(plain), before, usedBytes(node.engine.db)];
  for (const one of [plain, node, ...hosts]) one.close();
  return sizes;
}

/** A node gives free pages back to the file system. */
function usedBytes(db: Database.Database): number {
  const read = (pragma: string) => db.pragma(pragma, { simple: true }) as number;
  return (read("page_count") - read("freelist_count")) * read("page_size");
}
