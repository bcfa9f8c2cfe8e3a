/** Commands in the folders of several projects that have the same address, while one of them runs. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { withNode } from "../../../runtime/cli/common/find-node.ts";
import { testFolder } from "../../support/folders.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

function project(files: Record<string, string>): string {
  const folder = testFolder();
  for (const [name, text] of Object.entries({ ...files, "src/deep/a.txt": "" })) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
  return folder;
}

test("a command reaches only the node that its folder means", async () => {
  const cluster = await plannedCluster({ nodes: 1, settings: { "api.workers": 1 } });
  const node = await cluster.start(0);
  const config = readFileSync(cluster.plan(0).configFile, "utf8");
  const onlyAddress = `[api]\naddr = "${cluster.plan(0).api}"`;
  const before = process.cwd();
  onTestFinished(() => process.chdir(before));
  const insert = (folder: string, key: string, flags = {}) => {
    process.chdir(folder);
    return withNode(flags, (client) => client.execute(`INSERT INTO kv VALUES ('${key}', '')`), 0);
  };

  const neverStarted = project({ "patina.toml": config });
  for (const [folder, why] of [
    [project({ ".patina-dev/n1.toml": config }), "patina dev is not running in"],
    [project({ "patina.toml": onlyAddress, "state.db": "" }), "another database"],
    [neverStarted, "another database"],
  ] as const) {
    const refusal = { exitCode: 4, message: expect.stringContaining(why) as string };
    await expect(insert(folder, "wrong")).rejects.toMatchObject(refusal);
    await expect(insert(join(folder, "src/deep"), "wrong")).rejects.toMatchObject(refusal);
  }
  expect(await patina(["lock", "a", "true"], { cwd: neverStarted })).toMatchObject({ status: 4 });

  await insert(neverStarted, "flag", { apiAddr: node.api });
  await insert(project({ "patina.toml": onlyAddress }), "address");
  const linked = project({ "patina.toml": `${onlyAddress}\n[db]\npath = "data/n0.db"` });
  symlinkSync(cluster.dir, join(linked, "data"));
  await insert(join(linked, "src/deep"), "subfolder");
  expect(await node.rows("SELECT k FROM kv ORDER BY k")).toEqual([
    ["address"],
    ["flag"],
    ["subfolder"],
  ]);
});
