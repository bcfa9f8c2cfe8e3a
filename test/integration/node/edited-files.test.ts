/** A node whose operator edits its files, and makes mistakes. */
import { generateKeyPairSync } from "node:crypto";
import { appendFileSync, copyFileSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { needsLinux } from "../../support/needs.ts";
import { plannedCluster } from "../../support/node-process.ts";
import { patina } from "../../support/patina-process.ts";

test(
  "a reload refuses unusable keys, and ping finds the node despite any edit",
  needsLinux,
  async () => {
    const cluster = await plannedCluster({ nodes: 1 });
    const at = (name: string): string => join(cluster.dir, name);
    const configFile = cluster.plans[0]?.configFile as string;
    const node = await cluster.start(0, ["--dir", cluster.dir]);
    const reload = async () => (await node.post("/v1/reload", {})).text();
    const ping = () => patina(["ping"], { cwd: cluster.dir });
    const responds = { status: 0, stdout: `the node responds at ${node.api}\n` };

    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    writeFileSync(at("api.key"), privateKey.export({ type: "pkcs8", format: "pem" }));
    appendFileSync(configFile, '\n[api.tls]\ncert_file = "n0.pem"\nkey_file = "api.key"\n');
    expect(await reload()).toMatch(/certificates: refused: api\.tls.*the key does not belong/);
    expect(await ping()).toMatchObject(responds);

    copyFileSync(at("n0.key"), at("api.key"));
    expect(await reload()).not.toContain("refused");
    for (const key of ["api.key", "n0.key"]) {
      copyFileSync(at(key), at("saved"));
      writeFileSync(at(key), "damaged");
      expect(await reload()).toContain("certificates: refused");
      copyFileSync(at("saved"), at(key));
    }

    appendFileSync(configFile, "[unfinished");
    expect(await ping()).toMatchObject(responds);
  },
);

test("with --require-setup, a node without settings does not create a database", async () => {
  const { dir } = await plannedCluster({ nodes: 1 });
  const cwd = join(dir, "empty");
  mkdirSync(cwd);
  const refused = await patina(["agent", "--require-setup"], { cwd });
  expect(refused).toMatchObject({ status: 3, stderr: expect.stringContaining("patina setup") });
  expect(readdirSync(cwd)).toEqual([]);
});
