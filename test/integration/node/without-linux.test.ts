/** The demo and a node's life with only what every Unix has. This imitates macOS, and does not replace a run there. */
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { signal } from "../../../runtime/base/process/child.ts";
import { livingProcesses } from "../../../runtime/base/process/process-table.ts";
import { suiteFolder } from "../../support/folders.ts";
import { findProgram, needs } from "../../support/needs.ts";
import { plannedCluster, untilWriting } from "../../support/node-process.ts";
import { patina, printedJson } from "../../support/patina-process.ts";

const folder = suiteFolder();
for (const name of ["ps", "bash", "sleep"])
  symlinkSync(findProgram(name) ?? name, join(folder, name));
const preload = join(import.meta.dirname, "../../support/like-macos.ts");
const env = { PATH: folder, NODE_OPTIONS: `--import="${preload}"` };

const all = () => livingProcesses() ?? expect.fail("cannot list the processes");
const living = (pids: number[]) => all().flatMap(({ pid }) => (pids.includes(pid) ? pid : []));
const childrenOf = (of: number) => all().flatMap(({ pid, parent }) => (parent === of ? pid : []));

describe("without /proc, setpriv and 127.0.0.2", needs("ps", "bash"), () => {
  test("the demo runs", async () => {
    const words = ["demo", "--once", "--json", "--nodes", "2", "--dir", join(folder, "demo")];
    expect(printedJson(await patina(words, { env }))).toMatchObject({
      ok: true,
      cluster: { agreed: true },
    });
  });

  test("a node that is killed in a long write leaves no process, and works again", async () => {
    const cluster = await plannedCluster({ nodes: 1, settings: { "catalog.enabled": true } });
    const { dbPath, configFile } = cluster.plan(0);
    const run = (command: string, ...words: string[]) =>
      patina([command, "-c", configFile, ...words], { env });
    const end = async (how: NodeJS.Signals): Promise<void> => {
      const children = childrenOf(cluster.node(0).pid);
      onTestFinished(() => living(children).forEach((pid) => signal(pid, "SIGKILL")));
      expect(children).not.toEqual([]);
      cluster.node(0).poke(how);
      await expect.poll(() => living(children)).toEqual([]);
      await cluster.stop(0, "SIGKILL");
    };

    const first = await cluster.start(0, [], { env });
    await first.commit(["INSERT INTO kv VALUES ('a', '')"]);
    const endless =
      "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i FROM c) SELECT count(*) FROM c";
    first.transact([`INSERT INTO kv VALUES ('b', (${endless}))`]).catch(() => {});
    await untilWriting(dbPath);
    await end("SIGKILL");

    const second = await cluster.start(0, [], { env });
    await second.commit(["INSERT INTO kv VALUES ('c', '')"]);
    expect((await run("query", "SELECT k FROM kv ORDER BY k")).stdout).toBe("a\nc\n");
    expect(await run("backup", join(folder, "backup.db"))).toMatchObject({ status: 0 });
    expect(await run("reload")).toMatchObject({ status: 0 });

    await second.post("/v1/agreement", { order: "init", voters: ["n0"], prefixes: ["locks/"] });
    // The worker has a process group of its own, which only ps reveals.
    const script =
      "set -m; sleep 100 >/dev/null 2>&1 & echo $!; kill $(ps -o ppid= -p $PPID); wait";
    const locked = await run("lock", "a", "--", "bash", "-c", script);
    expect(locked).toMatchObject({ status: 143, stdout: expect.stringMatching(/^\d+\n$/) });
    expect(living([Number(locked.stdout)])).toEqual([]);
    await end("SIGTERM");
  });
});
