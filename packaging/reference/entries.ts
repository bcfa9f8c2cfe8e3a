/**
 * Reads the package's API. `tsc` emits the declarations, and API Extractor gathers those of each entry point in one
 * file, under their exported names. It brings its own compiler; TypeDoc does not run on TypeScript 7.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import type { CompilerState, IExtractorConfigPrepareOptions } from "@microsoft/api-extractor";
import manifest from "../../package.json" with { type: "json" };
import { contentHash, keptBuild } from "../kept-builds.ts";

export interface Declaration {
  readonly name: string;
  /** `function`, `class`, `const`, `interface` or `type`. */
  readonly kind: string;
  /** Without comment marks; empty if there is none. */
  readonly docstring: string;
  readonly code: string;
  /** Empty if it is only used by exports. */
  readonly exportedAs: readonly string[];
}

export interface Entry {
  /** The file's name in `exports/`, without extension. */
  readonly name: string;
  /** What a program imports, such as `patina/sim`. */
  readonly specifier: string;
  readonly declarations: readonly Declaration[];
  /** The exports that exist at run time. API Extractor does not tell `export type` from `export`. */
  readonly values: readonly string[];
}

const root = join(import.meta.dirname, "../..");

const sources = [
  "{core,sim,runtime,experiments,packaging/exports}/**/*.ts",
  "packaging/reference/entries.ts",
  "packaging/tsconfig.json",
  "tsconfig.base.json",
];

/** The result is kept until a source file changes. */
export async function readEntries(): Promise<Entry[]> {
  const folder = await keptBuild(`api-${contentHash(sources, manifest.exports)}`, async (out) =>
    writeFileSync(join(out, "entries.json"), JSON.stringify(await extractEntries())),
  );
  return JSON.parse(readFileSync(join(folder, "entries.json"), "utf8")) as Entry[];
}

async function extractEntries(): Promise<Entry[]> {
  const { CompilerState, Extractor, ExtractorConfig, ExtractorLogLevel } = await import(
    "@microsoft/api-extractor"
  );
  const folder = mkdtempSync(join(tmpdir(), "patina-reference-"));
  try {
    symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
    writeFileSync(join(folder, "package.json"), '{"name":"patina","type":"module"}');
    const tsc = join(root, "node_modules/typescript/bin/tsc");
    const emit = [tsc, "-p", "packaging", "--noCheck", "--outDir", join(folder, "dist")];
    execFileSync(process.execPath, emit, { cwd: root, stdio: "inherit" });
    const points = Object.entries(manifest.exports).flatMap(([path, target]) =>
      typeof target === "string" ? [] : [{ path, file: join(folder, target.types) }],
    );
    const files = points.map(({ file }) => file);
    const entries: Entry[] = [];
    let compilerState: CompilerState | undefined;
    for (const { path, file } of points) {
      const config = ExtractorConfig.prepare(configOf(folder, file, files));
      compilerState ??= CompilerState.create(config);
      const { succeeded } = Extractor.invoke(config, {
        compilerState,
        // Its warnings are about TSDoc's conventions and release tags, which the project does not use.
        messageCallback: (message) =>
          (message.handled = message.logLevel !== ExtractorLogLevel.Error),
      });
      if (!succeeded) throw new Error(`API Extractor failed on ${file}`);
      const name = basename(file, ".d.ts");
      entries.push({
        name,
        specifier: manifest.name + path.slice(1),
        declarations: declarationsOf(readFileSync(config.untrimmedFilePath, "utf8")),
        values: Object.keys((await import(`../exports/${name}.ts`)) as object),
      });
    }
    return entries;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function configOf(
  folder: string,
  entry: string,
  files: readonly string[],
): IExtractorConfigPrepareOptions {
  const compilerOptions = { module: "nodenext", types: ["node"], skipLibCheck: true };
  return {
    configObjectFullPath: undefined,
    packageJsonFullPath: join(folder, "package.json"),
    configObject: {
      projectFolder: folder,
      mainEntryPointFilePath: entry,
      compiler: { overrideTsconfig: { compilerOptions, files }, skipLibCheck: true },
      dtsRollup: { enabled: true, untrimmedFilePath: join(folder, "rollup.d.ts") },
      newlineKind: "lf",
    },
  };
}

/** In API Extractor's output, a blank line follows each declaration. */
function declarationsOf(rollup: string): Declaration[] {
  const aliases = [...rollup.matchAll(/^export \{ (\w+)(?: as (\w+))? \}/gm)];
  const form = /^(?:\/\*\*([^]*?)\*\/\n)?(export )?declare ((?:abstract )?(\w+) (\w+)[^]*)/;
  return rollup
    .replace(/^(import |export \{|\/\/\/).*\n/gm, "")
    .trim()
    .split(/\n\n+/)
    .map((text) => {
      const [, comment = "", exported, code, kind = "", name = ""] = form.exec(text) ?? [];
      if (code === undefined) throw new Error(`cannot read this declaration:\n${text}`);
      const others = aliases.filter((alias) => alias[1] === name).map((alias) => alias[2] ?? name);
      // A file's header may precede the docstring of its first declaration.
      const own = comment.split("*/\n/**").at(-1) ?? "";
      const docstring = own.replace(/^ \* ?/gm, "").trim();
      return { name, kind, docstring, code, exportedAs: exported === undefined ? others : [name] };
    });
}
