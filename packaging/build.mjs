/**
 * Builds what the published package holds, into `dist/`: the programs and the entries of `exports/`, their types, the
 * visualizer's page, the manual's site, and the empty database for PostgreSQL's system catalogs.
 * `npm pack` runs it (`prepack`).
 */
import { spawnSync } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "..");
const dist = join(root, "dist");
const tools = {
  tsc: "node_modules/typescript/bin/tsc",
  vite: "node_modules/vite/bin/vite.js",
  rolldown: "node_modules/rolldown/package.json",
  vitepress: "node_modules/vitepress/package.json",
};

for (const tool of Object.values(tools)) {
  if (existsSync(join(root, tool))) continue;
  // For `npm install -g ADDRESS`, npm does not install the tools.
  process.stderr.write(
    "patina: the build tools are not installed. In a clone, run npm ci first. To install globally " +
      "from a git address, run npm pack ADDRESS, and give its file to npm install -g\n",
  );
  process.exit(1);
}
rmSync(dist, { recursive: true, force: true });
// `npm run check` checks the types, which takes far longer than writing their declarations.
run(tools.tsc, "-p", "packaging/tsconfig.json", "--noCheck");
const page = join(dist, "visualizer/dist");
run(tools.vite, "build", "visualizer", "--outDir", page, "--emptyOutDir", "--logLevel", "error");
run("packaging/site/main.ts", dist);
const { bundle } = await import("./bundle.mjs");
await bundle(dist);
const { noClient, PgCatalog } = await import(
  "../runtime/front/postgres/system-catalogs/catalog.ts"
);
const schema = () => ({ statements: [], version: 0 });
const catalog = new PgCatalog({ schema, folder: join(dist, "pg-catalog") });
// The first query creates the empty database.
await catalog.describe("SELECT 1", [], noClient);
await catalog.close();

function run(script, ...args) {
  const { status } = spawnSync(process.execPath, [join(root, script), ...args], {
    cwd: root,
    stdio: ["ignore", 2, 2],
  });
  if (status !== 0) process.exit(status ?? 1);
}
