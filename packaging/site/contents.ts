/** What is on the site: the manual, the API reference, and every file of the repository that their links lead to. */
import { existsSync, globSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, posix } from "node:path";
import { marked } from "marked";
import { linkAttribute, sitePath, targetOf } from "./links.ts";

export interface Page {
  /** The path in the repository that its links are relative to. */
  readonly source: string;
  readonly markdown: string;
}

export interface Contents {
  /** By their path on the site, such as `operate/backup.md`. */
  readonly pages: Record<string, Page>;
  /** The paths in the repository of the files that are served as they are. */
  readonly files: string[];
  /** For each path in the repository, where a link to it leads. */
  readonly addresses: Record<string, string>;
}

const pictureOrData = /\.(svg|png|webp|jpg|gif|json|csv|gz)$/;

/** By extension, or by name if there is none. */
const languages: Readonly<Record<string, string>> = {
  ".ts": "ts",
  ".sql": "sql",
  ".toml": "toml",
  ".yaml": "yaml",
  ".yml": "yaml",
  ".service": "ini",
  Dockerfile: "dockerfile",
};

/**
 * @param reference the generated pages by file name. A link to the source of an entry point leads to its page.
 * @throws if a link leads to no file of the repository.
 */
export function gatherContents(root: string, reference: ReadonlyMap<string, string>): Contents {
  const { pages, files, addresses }: Contents = { pages: {}, files: [], addresses: {} };
  const read = (path: string): string => readFileSync(join(root, path), "utf8");
  /** Each path that is needed, and a page that links to it. The loop below also visits those that it adds. */
  const needed = new Map<string, string>();

  function addPage(source: string, markdown: string): string {
    const path = sitePath(source);
    if (pages[path] !== undefined && pages[path].source !== source)
      throw new Error(`${source} and ${pages[path].source} would have the same address`);
    pages[path] = { source, markdown };
    for (const [link] of marked.parse(markdown, { async: false }).matchAll(linkAttribute)) {
      const target = targetOf(source, link);
      if (target !== null) needed.set(target.path, source);
    }
    return `/${path}`.replace(/\/index\.md$/, "/").replace(/\.md$/, ".html");
  }

  function add(path: string): string {
    if (statSync(join(root, path)).isDirectory()) {
      const index = posix.join(path, "README.md");
      return addPage(index, existsSync(join(root, index)) ? read(index) : folderPage(root, path));
    }
    if (path.endsWith(".md")) return addPage(path, read(path));
    files.push(path);
    if (pictureOrData.test(path)) return `/${sitePath(path)}`;
    return addPage(`${path}.md`, sourcePage(path, read(path)));
  }

  for (const [name, markdown] of reference) {
    const address = addPage(`docs/api/${name}`, markdown);
    addresses[`docs/api/${name}`] = address;
    addresses[`packaging/exports/${posix.basename(name, ".md")}.ts`] = address;
  }
  for (const path of globSync(["{README,CHANGELOG}.md", "docs/**/*.md"], { cwd: root }).sort())
    needed.set(path.replaceAll("\\", "/"), path);
  for (const [path, from] of needed) {
    if (path in addresses) continue;
    if (path.startsWith("..") || !existsSync(join(root, path)))
      throw new Error(`${from} links to ${path}: no such file in the repository`);
    addresses[path] = add(path);
  }
  return { pages, files, addresses };
}

function sourcePage(path: string, text: string): string {
  const language = languages[posix.extname(path) || posix.basename(path)] ?? "text";
  let fence = "```";
  while (text.includes(fence)) fence += "`";
  return [
    `# ${posix.basename(path)}`,
    `This is the file \`${path}\`. <a href="/${sitePath(path)}" download>Download it</a>.`,
    `${fence}${language}\n${text.trimEnd()}\n${fence}\n`,
  ].join("\n\n");
}

/** Subfolders get no link, or one link could bring the whole repository to the site. */
function folderPage(root: string, path: string): string {
  const items = readdirSync(join(root, path), { withFileTypes: true }).map((entry) =>
    entry.isFile() ? `- [${entry.name}](${encodeURI(entry.name)})` : `- ${entry.name}/`,
  );
  return `# ${path}\n\n${items.join("\n")}\n`;
}
