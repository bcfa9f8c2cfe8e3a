/**
 * Bundles the programs and the entries of `exports/` into a few files each, without comments: they
 * start faster and use less memory. The tests use the same bundles (`test/built-programs.ts`):
 * `node packaging/bundle.mjs FOLDER`.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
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
      if (file.type !== "chunk") continue;
      file.code = file.code.replace(/[^\0-\x7f]/g, escaped);
    }
  },
};

/**
 * An `import` of one of Node.js's modules reads all its exports, and so loads what Node.js would load only on demand,
 * such as Web Crypto, file watchers and readline. Only for a node's programs: the simulator replaces some exports, which
 * only an `import` notices.
 */
const lazyBuiltins = {
  name: "lazy-builtins",
  renderChunk: (code) =>
    code.replace(
      /^import (\{.*\}|[\w$]+) from ("node:.*");$/gm,
      (_, names, id) =>
        `const ${names.replaceAll(" as ", ": ")} = globalThis.process.getBuiltinModule(${id});`,
    ),
};

/**
 * What every node loads is bundled apart. Code that is shared with all other programs is split into hundreds of files,
 * which makes a start a sixth slower.
 */
const apart = [
  "runtime/cli/agent/program.ts",
  "runtime/engine/replication/thread/net-worker.ts",
  "runtime/engine/writer/process/main.ts",
  "runtime/engine/readers/main.ts",
  "runtime/engine/live/process/main.ts",
].map((path) => join(root, path));

/**
 * The packages that are copied into the bundle, because starts load them: Node.js takes longer to find and link a
 * file than to run it, and most of their code is unused. All others stay where npm installs them. A copied
 * package is a development dependency, unless the declarations or another package need it.
 */
const copied =
  /^(@peculiar\/x509|chardet|commander|pino|prom-client|reflect-metadata|smol-toml|valibot)(\/|$)/;

/** The licence of each copied package goes into `licenses/`. */
const licences = {
  name: "licences",
  generateBundle() {
    const folderOf = (id) => /^.*\/node_modules\/(@[^/]+\/)?[^/]+/.exec(id)?.[0] ?? [];
    for (const folder of new Set([...this.getModuleIds()].flatMap(folderOf))) {
      const { name, version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
      const files = readdirSync(folder).filter((file) => /^(licen[cs]e|notice)/i.test(file));
      for (const file of files) {
        const source = readFileSync(join(folder, file));
        this.emitFile({ type: "asset", fileName: `licenses/${name}-${version}/${file}`, source });
      }
    }
  },
};

export async function bundle(folder) {
  const named = new Set();
  const inputOf = (path) => [bundledName(path).replace(/\.js$/, ""), path];
  for (const path of apart)
    await build(folder, [inputOf(path)], (script) => named.add(script), path);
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

/** @param program the only input, if it is bundled apart. */
async function build(folder, input, addScript, program) {
  const built = await rolldown({
    input: Object.fromEntries(input),
    platform: "node",
    external: isExternal,
    treeshake: { moduleSideEffects: "no-external" },
    makeAbsoluteExternalsRelative: false,
    plugins: [scripts(addScript), program && lazyBuiltins, licences, ascii],
    // Otherwise each module begins with its path, as a comment.
    experimental: { attachDebugInfo: "none" },
    checks: { moduleLevelDirective: false, ineffectiveDynamicImport: false },
  });
  await built.write({
    dir: folder,
    format: "esm",
    entryFileNames: "[name].js",
    // All files are two folders deep, as `runtime/base/program-folder.ts` assumes.
    chunkFileNames: "runtime/shared/[name]-[hash].js",
    ...(program && { codeSplitting: { groups: [startupFile(program)] } }),
    // Without the banner, React would treat it as a server component.
    banner: ({ name }) => (name === "packaging/exports/react" ? '"use client";' : ""),
    comments: { legal: true, annotation: false, jsdoc: false },
  });
  await built.close();
}

function isExternal(id, importer = root) {
  if (/^[./\0]/.test(id)) return false;
  return isBuiltin(id) || !(copied.test(id) || relative(root, importer).includes("node_modules"));
}

/** One file for all that a program imports statically. The entry stays out: it may await a file that imports this one. */
function startupFile(program) {
  return { name: "startup", tags: ["$initial"], test: (id) => id !== program };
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
