/** A built-in object that a release lacks must not disturb what its users have stored under that name. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { storedObjects } from "../../core/schema/schema-source.ts";
import { catalogNames } from "../../runtime/engine/catalog/schema.ts";
import { writeCluster } from "../../runtime/lab/cluster/cluster-files.ts";
import { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { suiteFolder } from "../support/folders.ts";
import { skipFor } from "../support/needs.ts";
import { patina } from "../support/patina-process.ts";
import { unpackRelease } from "../../bench/common/releases.ts";
import { releasedProgram } from "./sources.ts";

const released = unpackRelease("fa794c8d");
const folder = suiteFolder();
const load = (file: string) => import(pathToFileURL(join(released as string, file)).href);
const columns = "(node TEXT NOT NULL PRIMARY KEY, region, region_rank, region_rtt_ms, rtt_ms)";
const other = "CREATE TABLE other (id INTEGER NOT NULL PRIMARY KEY);";

describe(
  "names",
  skipFor(released === null ? "needs git, tar and the commit fa794c8d" : null),
  () => {
    afterAll(() => rmSync(released as string, { recursive: true, force: true }));

    test("the catalog insists on no name that the release left free", async () => {
      const { catalogSchema } = await load("runtime/engine/catalog/schema.ts");
      expect([...catalogNames()]).toEqual(
        storedObjects([catalogSchema.text]).map(({ name }) => name),
      );
    });

    test.each([
      ["table", "files", `CREATE TABLE catalog_distances ${columns};`],
      ["table", "cluster", `CREATE TABLE catalog_distances ${columns};`],
      ["local table", "cluster", `CREATE TABLE Catalog_Distances /* patina: local */ ${columns};`],
      ["view", "cluster", "CREATE VIEW catalog_distances AS SELECT 'mine' AS node;"],
    ])(
      "a user's %s from the %s survives an upgrade and reaches a new node",
      async (kind, from, sql) => {
        const dir = join(folder, `${kind} ${from}`);
        const schema = other + (from === "files" ? sql : "");
        const settings = { "catalog.enabled": true };
        const plans = await writeCluster({ dir, names: ["a", "b"], schema, settings });
        const start = async (i: number, program?: string) => {
          const node = await NodeProcess.start({
            ...plans[i]!,
            program,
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

        const old = await start(0, (await releasedProgram("fa794c8d")) as string);
        if (from === "cluster") await apply(old, other + sql);
        if (kind !== "view")
          await old.transact(["INSERT INTO catalog_distances (node) VALUES ('mine')"]);
        await old.end("SIGTERM");
        const [upgraded, added] = [await start(0), await start(1)];
        await nodesAt(added).toEqual(kind === "local table" ? [] : ["mine"]);
        expect(await run(upgraded, "sql", "-e", ".schema")).toMatch(/catalog_distances/i);
        await nodesAt(upgraded).toEqual(["mine"]);

        writeFileSync(join(dir, "schema.sql"), other);
        await apply(upgraded, other);
        if (kind === "local table") await apply(upgraded, other);
        for (const node of [upgraded, added]) await nodesAt(node).toEqual(["a", "b"]);
      },
    );
  },
);
