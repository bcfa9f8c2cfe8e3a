/** A built-in object that a release lacks must not disturb what its users have stored under that name. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { storedObjects } from "../../core/schema/schema-source.ts";
import { catalogNames } from "../../runtime/engine/catalog/schema.ts";
import { writeCluster } from "../../runtime/lab/cluster/cluster-files.ts";
import { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { suiteFolder } from "../support/folders.ts";
import { patina } from "../support/patina-process.ts";
import { unpackStored } from "./stored-files.ts";

const folder = suiteFolder();
const other = "CREATE TABLE other (id INTEGER NOT NULL PRIMARY KEY);";

unpackStored("0.4.0-dev-names", folder);

test("the catalog insists on no name that the release left free", () => {
  const released = storedObjects([readFileSync(join(folder, "catalog.sql"), "utf8")]);
  expect([...catalogNames()]).toEqual(released.map(({ name }) => name));
});

// Each folder has the database of node a, where `catalog_distances` is the user's, and shows the row 'mine'.
test.each([
  ["table", "files"],
  ["table", "cluster"],
  ["local table", "cluster"],
  ["view", "cluster"],
])("a user's %s from the %s survives an upgrade and reaches a new node", async (kind, from) => {
  const dir = join(folder, `${kind} ${from}`);
  const schema = readFileSync(join(dir, "schema.sql"), "utf8");
  const settings = { "catalog.enabled": true };
  const plans = await writeCluster({ dir, names: ["a", "b"], schema, settings });
  const start = async (i: number) => {
    const node = await NodeProcess.start({
      ...plans[i]!,
      logFile: join(dir, `${i}.log`),
    });
    onTestFinished(async () => void (await node.end("SIGKILL")));
    return node;
  };
  const run = async ({ api }: NodeProcess, ...args: string[]) => {
    const { status, stdout, stderr } = await patina([...args, "--api-addr", api], {
      cwd: dir,
    });
    expect(status, stderr).toBe(0);
    return stdout;
  };
  const apply = (node: NodeProcess, text: string) => {
    writeFileSync(join(dir, "next.sql"), text);
    return run(node, "schema", "apply", "next.sql", "--allow-destructive");
  };
  const nodesAt = (node: NodeProcess) =>
    expect.poll(async () =>
      (await node.rows("SELECT node FROM catalog_distances ORDER BY 1")).flat(),
    );

  const [upgraded, added] = [await start(0), await start(1)];
  await nodesAt(added).toEqual(kind === "local table" ? [] : ["mine"]);
  expect(await run(upgraded, "sql", "-e", ".schema")).toMatch(/catalog_distances/i);
  await nodesAt(upgraded).toEqual(["mine"]);

  writeFileSync(join(dir, "schema.sql"), other);
  await apply(upgraded, other);
  if (kind === "local table") await apply(upgraded, other);
  for (const node of [upgraded, added]) await nodesAt(node).toEqual(["a", "b"]);
});
