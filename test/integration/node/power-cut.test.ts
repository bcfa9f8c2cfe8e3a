/** What a node or a command has answered for is there after the power has failed. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, onTestFinished, test } from "vitest";
import { LoadConnection } from "../../../bench/common/http-load.ts";
import { writeCluster } from "../../../runtime/lab/cluster/cluster-files.ts";
import { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { cutPower, type PowerPlan } from "../../search/power/power-cuts.ts";
import { RecordedDisk, whyNoRecordedDisk } from "../../search/power/recorded-disk.ts";
import { kvSchema } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";
import { skipFor } from "../../support/needs.ts";

function ownFolder(): string {
  const dir = mkdtempSync(join(tmpdir(), "patina-power-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

describe("a power cut", skipFor(whyNoRecordedDisk()), () => {
  const plan = (more: Partial<PowerPlan> = {}): PowerPlan => {
    const dir = join(ownFolder(), "machine");
    return {
      seed: "suite",
      dir,
      writes: 400,
      writesPerCut: 250,
      writers: 12,
      looks: 6,
      tell,
      ...more,
    };
  };
  const tell = (): void => {};

  test("loses no acknowledged write with the default settings", async () => {
    const { acknowledged, cuts, lost, wrong } = await cutPower(plan());
    expect([lost, wrong]).toEqual([0, []]);
    expect(acknowledged).toBeGreaterThanOrEqual(400);
    expect(cuts).toBeGreaterThanOrEqual(14);
  });

  test("loses the latest writes if commits do not wait for the disk", async () => {
    const { lost } = await cutPower(plan({ settings: { "db.synchronous": "normal" } }));
    expect(lost).toBeGreaterThan(0);
  });

  test("loses no write on a peer that has confirmed it", async () => {
    const disk = new RecordedDisk(join(ownFolder(), "machine"));
    const names = ["n0", "n1"];
    const plans = await writeCluster({ dir: disk.path, names, schema: kvSchema });
    disk.settle();
    const nodes = await Promise.all(
      plans.map(({ name, configFile }) =>
        NodeProcess.start({ name, configFile, logFile: `${disk.path}.log`, env: disk.environment }),
      ),
    );
    onTestFinished(() => {
      for (const node of nodes) node.poke("SIGKILL");
    });
    const applied: string[] = [];
    const write = async (writer: number): Promise<void> => {
      const connection = await LoadConnection.open((nodes[0] as NodeProcess).api);
      for (let n = 0; applied.length < 100; n++) {
        const statements = [["INSERT INTO kv VALUES (?, '')", [`${writer}/${n}`]]];
        const { body } = await connection.post(
          "/v1/transactions?wait=1&wait_timeout=60",
          JSON.stringify(statements),
        );
        const { peers } = JSON.parse(body) as { peers: { applied: number } };
        if (peers.applied === 1) applied.push(`${writer}/${n}`);
      }
      connection.close();
    };
    await Promise.all([0, 1, 2, 3].map(write));
    const { moment } = disk;
    await Promise.all(nodes.map((node) => node.end("SIGKILL")));
    const left = join(ownFolder(), "left");
    disk.cut(moment, left, "dropped", Math.random);
    for (const { name } of plans) {
      const db = new Database(join(left, `${name}.db`));
      const held = new Set(db.prepare("SELECT k FROM kv").pluck().all());
      db.close();
      expect(applied.filter((key) => !held.has(key))).toEqual([]);
    }
  });

  test("loses no file that a command has written", async () => {
    const disk = new RecordedDisk(join(ownFolder(), "machine"));
    const file = (name: string): string => join(disk.path, name);
    const [node] = await writeCluster({ dir: disk.path, names: ["n0"], schema: kvSchema });
    const { configFile = "", dbPath = "" } = node ?? {};
    const token = `sha256:${"0".repeat(64)}`;
    writeFileSync(
      file("tokens.toml"),
      `inherit = false\n[[api.tokens]]\nname = "old"\nhash = "${token}"\n`,
    );
    disk.settle();
    const logFile = `${disk.path}.log`;
    const running = await NodeProcess.start({
      name: "n0",
      configFile,
      logFile,
      env: disk.environment,
    });
    onTestFinished(() => running.poke("SIGKILL"));
    await running.commit(["INSERT INTO kv VALUES ('a', '1')"]);
    const run = async (...args: string[]): Promise<void> => {
      const { status, stderr } = await patina([...args, "--quiet"], { env: disk.environment });
      expect([status, stderr]).toEqual([0, ""]);
    };
    await run("backup", file("state.backup"), "-c", configFile);
    await running.end("SIGKILL");
    await run("restore", file("state.backup"), "-c", configFile, "--set", `db.path=${dbPath}2`);
    const certs = file("new/certs");
    await run("tls", "init", "--dir", certs, "--cluster", "prod");
    await run("tls", "node", "--dir", certs, "--name", "a", "--address", "127.0.0.1");
    await run("tls", "rotate", "--dir", certs, "--name", "a");
    await run("token", "revoke", "old", "-c", file("tokens.toml"));
    const left = join(ownFolder(), "left");
    disk.cut(disk.moment, left, "dropped", Math.random);
    expect(readdirSync(left)).toEqual(expect.arrayContaining(["n0.db", "n0.db2", "state.backup"]));
    expect(readdirSync(join(left, "new/certs")).sort()).toEqual(readdirSync(certs).sort());
    for (const name of [
      "state.backup",
      "n0.db2",
      "tokens.toml",
      "new/certs/ca.key",
      "new/certs/a.pem",
      "new/certs/a.key",
    ]) {
      expect(readFileSync(join(left, name)).equals(readFileSync(file(name))), name).toBe(true);
    }
  });
});
