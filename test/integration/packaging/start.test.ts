/** What the threads and processes of a bundled node load. Loading is most of a start's work, and much of its memory. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";

interface Loads {
  readonly atMs: number;
  /** The size of each file, by URL. */
  readonly files: Readonly<Record<string, number>>;
  readonly builtIn: readonly string[];
}

/** About a tenth above what is loaded. Before you raise a limit, try to import the new code on demand. */
const limits = {
  "cli/main.js": { files: 28, kiB: 1650 },
  "replication/net-worker.js": { files: 8, kiB: 1150 },
  "writer/main.js": { files: 19, kiB: 1700 },
  "readers/main.js": { files: 19, kiB: 240 },
};

/** Large parts of Node.js that one careless import would load. */
const unused = /^NativeModule (http2|https|inspector|.*\/(undici|webcrypto|amaro)\b.*)$/;

test("a node that has answered a write and a query has loaded few files, and no unused part of Node.js", async () => {
  const schema = "CREATE TABLE t (id INTEGER PRIMARY KEY);";
  await using cluster = await LocalCluster.create({ nodes: 1, schema });
  const hook = new URL("note-loads.mjs", import.meta.url);
  const env = { NODE_OPTIONS: `--import=${hook.href}`, PATINA_TEST_LOADS: cluster.dir };
  const node = await cluster.start(0, [], { env });
  await cluster.meet();
  await node.commit(["INSERT INTO t VALUES (1)"]);
  expect(await node.rows("SELECT sum(id) FROM t")).toEqual([[1]]);

  const answeredMs = Date.now();
  const reports = (): Loads[] =>
    globSync(join(cluster.dir, "[0-9]*-*.json"))
      .map((file) => JSON.parse(readFileSync(file, "utf8")) as Loads)
      .filter(({ atMs }) => atMs > answeredMs);
  await expect.poll(() => reports().length).toBe(Object.keys(limits).length);
  for (const [entry, limit] of Object.entries(limits)) {
    const { files, builtIn } = reports().find((one) =>
      Object.keys(one.files).some((url) => url.endsWith(entry)),
    ) as Loads;
    const sizes = Object.values(files);
    const listed = `${entry} loads ${JSON.stringify(files, null, 2)}`;
    expect.soft(sizes.length, listed).toBeLessThanOrEqual(limit.files);
    expect.soft(sizes.reduce((a, b) => a + b) / 1024, listed).toBeLessThanOrEqual(limit.kiB);
    expect
      .soft(
        builtIn.filter((name) => unused.test(name)),
        entry,
      )
      .toEqual([]);
  }
});
