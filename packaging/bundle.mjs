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

export async function bundle(folder) {
  const entries = Object.values(exports).flatMap((entry) =>
    [entry.default ?? [], entry.browser ?? []].flat(),
  );
  const input = ["runtime/cli/main", ...entries.map((file) => nameOf(file))];
  const built = await rolldown({
    input: Object.fromEntries(input.map((name) => [name, join(root, `${name}.ts`)])),
    platform: "node",
    external: (id) => !/^[./]/.test(id) && !input.includes(id),
    plugins: [scripts(), ascii],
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
  writeFileSync(join(folder, "package.json"), `${JSON.stringify({ version, type: "module" })}\n`);
}

/** "./dist/packaging/exports/main.js" was "packaging/exports/main.ts". */
function nameOf(file) {
  return relative("dist", file).replace(/\.js$/, "");
}

/** Scripts of workers and child processes are named by URL: each is a program of its own. */
function scripts() {
  return {
    name: "scripts",
    transform(code, id) {
      if (!scriptUrl.test(code)) return null;
      return code.replace(scriptUrl, (_, path) => {
        const script = resolve(dirname(id), path);
        const file = this.emitFile({ type: "chunk", id: script, fileName: bundledName(script) });
        return `new URL(import.meta.ROLLUP_FILE_URL_${file})`;
      });
    },
  };
}

if (process.argv[1] === import.meta.filename) await bundle(process.argv[2]);
