/**
 * Bundles the programs and the entries of `exports/` into a few files each, without comments: they
 * start faster, and a node uses 7 MB less. Third-party packages stay external, as npm installs
 * them. The tests use the same bundles (`test/built-programs.ts`): `node packaging/bundle.mjs
 * FOLDER`.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { rolldown } from "rolldown";
import { bundledName, scriptUrl } from "./script-names.ts";

const root = join(import.meta.dirname, "..");
const { exports, version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));

const escaped = (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, "0")}`;
/** A single character beyond Latin-1 doubles the memory that V8 keeps for its source file. */
const ascii = {
  name: "ascii",
  generateBundle(_options, files) {
    for (const file of Object.values(files)) {
      file.code = file.code.replace(/[^\0-\x7f]/g, escaped);
    }
  },
};

/**
 * What every node loads is bundled apart. Code that is shared with all other programs is split into hundreds of files,
 * which makes a start a sixth slower.
 */
const apart = [
  "runtime/cli/agent/agent.ts",
  "runtime/engine/replication/thread/net-worker.ts",
  "runtime/engine/writer/process/main.ts",
  // The agent and the command line must have the same class CliError.
  "runtime/cli/common/exit-codes.ts",
].map((path) => join(root, path));

export async function bundle(folder) {
  const named = new Set();
  const inputOf = (path) => [bundledName(path).replace(/\.js$/, ""), path];
  for (const path of apart) await build(folder, [inputOf(path)], (script) => named.add(script));
  const entries = Object.values(exports).flatMap((entry) =>
    [entry.default ?? [], entry.browser ?? []].flat(),
  );
  const input = new Map([
    ...["runtime/cli/main", ...entries.map(nameOf)].map((name) => [name, join(root, `${name}.ts`)]),
    ...[...named].map(inputOf),
  ]);
  await build(folder, input, (id, context) => {
    if (!input.has(inputOf(id)[0]))
      context.emitFile({ type: "chunk", id, fileName: bundledName(id) });
  });
  writeFileSync(join(folder, "package.json"), `${JSON.stringify({ version, type: "module" })}\n`);
}

async function build(folder, input, addScript) {
  const built = await rolldown({
    input: Object.fromEntries(input),
    platform: "node",
    external: (id) => !/^[./]/.test(id),
    makeAbsoluteExternalsRelative: false,
    plugins: [scripts(addScript), ascii],
    checks: { moduleLevelDirective: false },
  });
  await built.write({
    dir: folder,
    format: "esm",
    entryFileNames: "[name].js",
    // All files are two folders deep, as `runtime/base/program-folder.ts` assumes.
    chunkFileNames: "runtime/shared/[name]-[hash].js",
    // Without the banner, React would treat it as a server component.
    banner: ({ name }) => (name === "packaging/exports/react" ? '"use client";' : ""),
    comments: { legal: true, annotation: false, jsdoc: false },
  });
  await built.close();
}

/** "./dist/packaging/exports/main.js" was "packaging/exports/main.ts". */
function nameOf(file) {
  return relative("dist", file).replace(/\.js$/, "");
}

/** Scripts of workers and child processes are named by URL: each is a program of its own. */
function scripts(addScript) {
  const urlOf = (path) => `../../${bundledName(path)}`;
  return {
    name: "scripts",
    resolveId(id, importer) {
      const path = importer && resolve(dirname(importer), id);
      return apart.includes(path) ? { id: urlOf(path), external: true } : null;
    },
    transform(code, id) {
      if (!scriptUrl.test(code)) return null;
      return code.replace(scriptUrl, (_, path) => {
        const script = resolve(dirname(id), path);
        if (!apart.includes(script)) addScript(script, this);
        return `new URL("${urlOf(script)}", import.meta.url)`;
      });
    },
  };
}

if (process.argv[1] === import.meta.filename) await bundle(process.argv[2]);
