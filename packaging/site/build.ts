/** Builds the site that `patina docs` serves. VitePress works on a copy of the pages, in a temporary folder. */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, relative } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { withScratchFolder } from "../../runtime/cli/common/scratch-folder.ts";
import { archiveName, packSite } from "../../runtime/cli/docs/archive.ts";
import { contentHash, keptBuild } from "../kept-builds.ts";
import { readEntries } from "../reference/entries.ts";
import { referencePages } from "../reference/pages.ts";
import { icon } from "./config.ts";
import { type Contents, gatherContents } from "./contents.ts";
import { sitePath } from "./links.ts";

const root = join(import.meta.dirname, "../..");

/** @returns the path of the site's archive, which is built only if its contents have changed. */
export async function builtSite(): Promise<string> {
  const contents = gatherContents(root, referencePages(await readEntries()));
  const files = [icon, ...contents.files];
  const inputs = ["packaging/site/*", "runtime/cli/docs/archive.ts", ...files];
  const name = `site-${contentHash(inputs, [contents, manifest.version])}`;
  const folder = await keptBuild(name, (out) =>
    withScratchFolder(realpathSync(tmpdir()), async (project) => {
      writeProject(project, contents, files);
      const { build } = await import("vitepress");
      await build(project);
      const inManual = files.filter((path) => path.startsWith("docs/")).map(sitePath);
      const built = readFolder(join(project, ".vitepress/dist"));
      writeFileSync(join(out, archiveName), packSite(built, inManual));
    }),
  );
  return join(folder, archiveName);
}

function writeProject(project: string, contents: Contents, files: readonly string[]): void {
  const write = (path: string, data: string | Buffer): void => {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    writeFileSync(join(project, path), data);
  };
  const specifier = (name: string): string => JSON.stringify(join(import.meta.dirname, name));
  for (const [path, { markdown }] of Object.entries(contents.pages)) write(path, markdown);
  for (const path of files) write(`public/${sitePath(path)}`, readFileSync(join(root, path)));
  symlinkSync(join(root, "node_modules"), join(project, "node_modules"), "junction");
  write("package.json", '{"type":"module"}');
  write(
    ".vitepress/config.js",
    `import { siteConfig } from ${specifier("config.ts")};
    export default siteConfig(${JSON.stringify(contents)}, "${manifest.version}");`,
  );
  write(
    ".vitepress/theme/index.js",
    `export { default } from "vitepress/theme-without-fonts";
    import ${specifier("theme.css")};`,
  );
}

function readFolder(folder: string): Map<string, Buffer> {
  const paths = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)).replaceAll("\\", "/"));
  return new Map(paths.sort().map((path) => [path, readFileSync(join(folder, path))]));
}
