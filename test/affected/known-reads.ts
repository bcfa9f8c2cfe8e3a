/**
 * A file that finds the root of the repository is taken to read all of it, and one that names a folder all that is in
 * the folder. This table narrows that for files which many tests reach. An entry replaces only the folders that its
 * file names: imports and single files still count. A missing entry costs time, but a wrong one misses tests.
 */
export interface KnownReads {
  /** Files and folders. What their code imports or names counts too. */
  readonly paths: readonly string[];
  /** They are read only on request: by a test whose text matches, or that of its support code. */
  readonly onlyIf?: RegExp;
  /** It also reads the files that Markdown pages link to. */
  readonly followsLinks?: boolean;
  /** An import that the programs which it starts never run. */
  readonly neverLoads?: string;
}

const code = ["core", "sim", "runtime", "experiments", "packaging/exports"];
const manual = ["README.md", "CONTRIBUTING.md", "docs"];
const published = [...code, ...manual, "packaging", "visualizer", "CHANGELOG.md", "SECURITY.md"];
const nothing: KnownReads = { paths: [] };

export const knownReads: Readonly<Record<string, KnownReads>> = {
  // These read from Git's history or from `node_modules`, or only compute paths for their callers.
  "bench/common/releases.ts": nothing,
  "packaging/kept-builds.ts": nothing,
  "packaging/patina.mjs": nothing,
  "packaging/pinned-manifest.mjs": nothing,
  "packaging/prepare.mjs": nothing,
  "packaging/script-names.ts": nothing,
  "runtime/base/program-folder.ts": nothing,
  "runtime/cli/demo/proxy-demo.ts": nothing,
  "runtime/cli/experiment/experiment-source.ts": nothing,
  "runtime/front/postgres/system-catalogs/catalog.ts": nothing,
  "runtime/lab/os/builtins/fs-sync.ts": nothing,
  "runtime/lab/os/program/constant-files.ts": nothing,
  "test/releases/sources.ts": nothing,
  "test/support/whole-cluster.ts": nothing,
  "test/unit/runtime/lab/os/user-programs.test.ts": nothing,

  // It also hashes all code, but no test can expect a certain hash.
  "runtime/cli/common/version.ts": { paths: ["docs/schemas"] },
  "runtime/cli/docs/docs.ts": { paths: ["packaging/site/main.ts"], onlyIf: /"docs"|patina docs/ },
  "runtime/engine/config/user-module.ts": {
    paths: ["sim", "core", "trace"].map((name) => `packaging/exports/${name}.ts`),
    onlyIf: /patina\/|examples/,
  },
  "runtime/front/http/pages/bundle.ts": {
    paths: ["visualizer"],
    onlyIf: /html|\/ui\b|assets|ensureBundle|playwright|"(replay|repeat|demo)"/i,
  },
  "runtime/lab/os/user/resolve.ts": {
    paths: ["client", "drizzle", "kysely"].map((name) => `packaging/exports/${name}.ts`),
    onlyIf: /patina\/|examples/,
  },
  "runtime/lab/cluster/node-process.ts": { paths: [], neverLoads: "runtime/cli/program.ts" },
  "runtime/lab/whole/hosts/host.ts": { paths: ["runtime/cli/main.ts"] },
  "experiments/framework/folder.ts": { paths: ["experiments"], onlyIf: /experiment/ },

  "bench/common/programs.ts": { paths: code },
  "packaging/build.mjs": { paths: published },
  "packaging/bundle.mjs": { paths: ["runtime/cli/main.ts", "packaging/exports"] },
  "packaging/pack-client.mjs": { paths: published },
  "packaging/reference/entries.ts": { paths: code },
  "packaging/release/main.ts": { paths: published },
  "packaging/site/build.ts": { paths: published, followsLinks: true },
  "test/e2e/client.test.ts": { paths: ["test/e2e/pages", "packaging/exports"] },
  "test/integration/manual/examples.test.ts": { paths: published },
  "test/integration/manual/examples.ts": { paths: manual },
  "test/integration/manual/programs.ts": { paths: code },
  "test/integration/manual/recipes.test.ts": { paths: code },
  "test/integration/manual/reference.test.ts": { paths: code },
  "test/integration/manual/shell-run.ts": { paths: code },
  "test/integration/manual/site.test.ts": { paths: published },
  "test/integration/packaging/package.test.ts": { paths: published },
  "test/releases/exports.test.ts": { paths: ["test/releases/programs"] },
  "test/releases/surface.ts": { paths: [...code, "test/golden/releases"] },
  "test/unit/runtime/lab/testing.test.ts": nothing,
};

/** All tests depend on these, on what Vitest's configuration loads, and on the other settings in the root. */
export const ofAllTests: readonly string[] = [
  ".ci/install-programs",
  "packaging/bundle.mjs",
  "test/support/create-catalog-image.ts",
];
