/** The settings of a node that runs with a configuration file, found by whoever names that file. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { orOfRunningNode } from "../../../../../runtime/cli/common/running-settings.ts";
import { stoppedConfigOf } from "../../../../../runtime/cli/backup/restore.ts";
import { testFolder } from "../../../../support/folders.ts";
import { needsLinux, skipFor } from "../../../../support/needs.ts";

const isLinux = process.platform === "linux";
const isolates =
  isLinux && spawnSync("unshare", ["--user", "--map-root-user", "--mount", "true"]).status === 0;

interface Place {
  readonly file: string;
  /** Something that looks like a node with that file in the list of processes. */
  readonly run: (dbPath: string, ...under: readonly string[]) => ChildProcess;
  readonly found: () => string | undefined;
}

function place(): Place {
  const folder = testFolder();
  const at = (name: string): string => join(folder, name);
  for (const name of ["node.toml", "other.toml"]) writeFileSync(at(name), "");
  writeFileSync(at("patina"), "echo runs; read line");
  return {
    file: at("node.toml"),
    run(dbPath, ...under) {
      const [program, ...args] = [...under, "sh", at("patina"), "agent", "-c", at("node.toml")];
      const env = { PATH: process.env["PATH"], PATINA__DB__PATH: dbPath };
      const child = spawn(program, args, { env, stdio: ["pipe", "pipe", "inherit"] });
      onTestFinished(() => void child.kill("SIGKILL"));
      return child;
    },
    found: () =>
      orOfRunningNode({ file: at("node.toml"), set: [], env: {}, cwd: folder }).env[
        "PATINA__DB__PATH"
      ],
  };
}

test("are those of its environment, unless two nodes have the file", needsLinux, async () => {
  const { file, run, found } = place();
  expect(found()).toBeUndefined();
  run("/one.db");
  await expect.poll(() => found(), { interval: 20 }).toBe("/one.db");
  // Restore and reseed are meant for a stopped node, not for this one.
  writeFileSync(file, '[db]\npath = "stopped.db"');
  expect(stoppedConfigOf({ config: file }).config.db.path).toMatch(/stopped\.db$/);
  run("/two.db");
  await expect.poll(() => found(), { interval: 20 }).toBeUndefined();
});

test(
  "are not those of a container that has another file under that name",
  skipFor(isolates ? null : "needs unshare and user namespaces"),
  async () => {
    const { file, run, found } = place();
    const script = `mount --bind ${file.replace("node.toml", "other.toml")} ${file} && exec "$@"`;
    const child = run(
      "/one.db",
      "unshare",
      "--user",
      "--map-root-user",
      "--mount",
      "sh",
      "-c",
      script,
      "sh",
    );
    await new Promise((resolve) => child.stdout?.once("data", resolve));
    expect(found()).toBeUndefined();
  },
);
