import { globSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { builtPrograms, compileCache } from "./test/built-programs.ts";
import { depth } from "./test/depth.ts";
import { LongestFirst } from "./test/longest-first.ts";
import { type Suite, suiteOf } from "./test/suites.ts";

const root = import.meta.dirname;

const needsOwnProcess =
  /\bvi\.(m|doM)ock\(|quic-carriers|stepped-clock|DueTimers|process\.env\[.*\] = |stubEnv|CpuUsage\(|beginWork|near-cost|limitDeadBuffers|Alarm|StoreUpkeep|kept\.execSync/;

/**
 * Tests that leave nothing behind in their process share it: a third to a half of their time would go into
 * loading the same modules. Not among them: those that replace a module or change the environment, those that keep
 * functions of Node.js from before any simulation, and those that measure CPU time or memory, which would include
 * collecting the garbage of others.
 */
const together = globSync(
  [
    "test/unit/!(runtime)/**/*.test.ts",
    "test/unit/runtime/!(base|engine)/**/*.test.ts",
    "test/unit/runtime/{base,engine}/!(process|transport)/**/*.test.ts",
    "test/{arch,contract,golden,integration,property,seeds}/**/*.test.ts",
  ],
  { cwd: root },
).filter((file) => !needsOwnProcess.test(readFileSync(join(root, file), "utf8")));

/**
 * Node.js loads these itself: through Vitest each use of an import is a call, which slows simulations by a sixth. They
 * import nothing else of the project. Not while files are watched, since Vitest would miss their changes.
 */
const native = process.argv.includes("run")
  ? [
      "core",
      "sim",
      "runtime/engine/store",
      "runtime/base/sqlite",
      "runtime/engine/security",
      "runtime/base/process",
    ].map((folder) => join(root, folder, "/"))
  : [];
// The workers keep what they have stripped of types there too.
process.env["NODE_COMPILE_CACHE"] = compileCache;

/**
 * SQLite allocates and frees small blocks by the million. With longer free lists and a heap that grows in large steps,
 * opening a store takes a fifth less CPU time. Only for the shared workers, since others measure memory.
 */
const fastAllocator = {
  GLIBC_TUNABLES: ["tcache_count=4000", "top_pad=16777216", "hugetlb=1"]
    .map((setting) => `glibc.malloc.${setting}`)
    .join(":"),
};

const files = globSync("test/**/*.test.ts", { cwd: root });

function projectsOf(suite: Suite): TestProjectInlineConfiguration[] {
  const own = files.filter((file) => suiteOf(file) === suite);
  const shared = own.filter((file) => together.includes(file));
  const alone = own.filter((file) => !together.includes(file));
  return [
    { extends: true, test: { name: suite, env: fastAllocator, include: shared, isolate: false } },
    { extends: true, test: { name: `${suite}-alone`, include: alone } },
  ];
}

export default defineConfig({
  plugins: [builtPrograms()],
  // The examples import the package by its name.
  resolve: {
    alias: [
      { find: /^patina\/(sim|testing)$/, replacement: join(root, "packaging/exports/$1.ts") },
    ],
  },
  test: {
    projects: [...projectsOf("quick"), ...projectsOf("long")],
    // The first fixes the seed of every random test.
    setupFiles: ["test/depth.ts", "test/usual-allocator.ts", "test/cpu/worker-times.ts"],
    // These limits only end a test that hangs: a slow or busy machine must not reach them.
    testTimeout: 300_000 * Math.max(1, depth),
    hookTimeout: 300_000,
    // Nodes that are asked more often spend on that what they need for what is waited for.
    expect: { poll: { timeout: 60_000, interval: 100 } },
    server: { deps: { external: native.map((folder) => new RegExp(`^${RegExp.escape(folder)}`)) } },
    pool: "forks",
    // A test of real nodes mostly waits, and uses about half a core. Fewer workers would leave cores idle.
    maxWorkers: availableParallelism() + 2,
    sequence: { sequencer: LongestFirst },
    reporters: ["default", "./test/tally.ts"],
  },
});
