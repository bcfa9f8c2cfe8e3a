/** A clone keeps its own package.json, also where `npm pack` is killed. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testFolder } from "../../support/folders.ts";
import { needs } from "../../support/needs.ts";

const root = join(import.meta.dirname, "../../..");

/** As much of a clone as npm's scripts look at. It was built just now, so that nothing is to be built. */
function builtClone(): string {
  const clone = testFolder();
  const folders = ["core", "sim", "runtime", "visualizer", "experiments", "packaging", "dist"];
  for (const name of folders) mkdirSync(join(clone, name));
  const files = ["prepare.mjs", "pinned-manifest.mjs"].map((name) => `packaging/${name}`);
  for (const name of ["package.json", "package-lock.json", ...files]) {
    copyFileSync(join(root, name), join(clone, name));
  }
  writeFileSync(join(clone, "dist/package.json"), "{}");
  return clone;
}

test("a clone that npm links keeps its package.json", () => {
  const clone = builtClone();
  const prefix = join(clone, "dist/global");
  const cache = join(clone, "dist/cache");
  const env = { ...process.env, npm_config_prefix: prefix, npm_config_cache: cache };
  const install = ["install", "--global", "--offline", "--omit=dev", "--install-links=false", "."];
  const { stderr } = spawnSync("npm", install, { cwd: clone, env, encoding: "utf8" });
  expect(existsSync(join(prefix, "lib/node_modules/patina")), stderr).toBe(true);
  const own = readFileSync(join(root, "package.json"), "utf8");
  expect(readFileSync(join(clone, "package.json"), "utf8")).toBe(own);
});

test("the manifest of the package is not left in the clone", needs("ps"), async () => {
  const clone = builtClone();
  const at = (name: string): string => join(clone, name);
  // In place of npm, which is at writing the package when it is killed.
  writeFileSync(at("npm"), '"$NODE" packaging/prepare.mjs; echo packs; read line');
  const env = { PATH: process.env["PATH"], NODE: process.execPath, npm_package_resolved: clone };
  const npm = spawn("sh", [at("npm"), "pack"], {
    cwd: clone,
    env,
    stdio: ["pipe", "pipe", "inherit"],
  });
  await once(npm.stdout, "data");
  const manifest = (): string => readFileSync(at("package.json"), "utf8");
  expect(JSON.parse(manifest())).not.toHaveProperty("scripts");
  npm.kill("SIGKILL");
  const own = readFileSync(join(root, "package.json"), "utf8");
  await expect.poll(() => manifest(), { interval: 20 }).toBe(own);
  await expect.poll(() => existsSync(at("npm-shrinkwrap.json")), { interval: 20 }).toBe(false);
});
