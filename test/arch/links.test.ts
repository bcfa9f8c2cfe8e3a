/** The links in all Markdown files. Links to other sites are not followed. */
import { existsSync } from "node:fs";
import { join, posix } from "node:path";
import { marked } from "marked";
import { expect, test } from "vitest";
import { root, writtenFiles } from "./source-tree.ts";

/** HTML by path. Rendering finds every form of link, and skips what only looks like one in code. */
type Pages = ReadonlyMap<string, string>;

const render = (text: string): string => marked.parse(text, { async: false });
const pages: Pages = new Map(
  writtenFiles()
    .filter(({ path }) => path.endsWith(".md"))
    .map(({ path, text }) => [path, render(text)]),
);

const matches = (html: string, pattern: RegExp): string[] =>
  Array.from(html.matchAll(pattern), ([, found = ""]) => found);

/** Explicit anchors, and those that GitHub gives headings. */
function anchors(html: string): Set<string> {
  const found = new Set<string>();
  for (const heading of matches(html, /<h\d>(.*?)<\/h\d>/g)) {
    const slug = heading
      .toLowerCase()
      .replace(/<[^>]*>|&#?\w+;|[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-");
    let unique = slug;
    for (let n = 1; found.has(unique); n++) unique = `${slug}-${n}`;
    found.add(unique);
  }
  return new Set([...found, ...matches(html, /<a (?:id|name)="([^"]*)"/g)]);
}

function links(page: string, html: string): { file: string; anchor: string }[] {
  return matches(html, /\s(?:href|src)="(?![a-z]+:)([^"]*)"/g).map((link) => {
    const [to = "", anchor = ""] = decodeURI(link).split("#");
    return { file: to === "" ? page : posix.join(posix.dirname(page), to), anchor };
  });
}

/** On the site such a link leads to the API reference. `test/integration/manual/site.test.ts` checks its anchor. */
const isEntryPoint = (file: string): boolean => file.startsWith("packaging/exports/");

function brokenLinks(all: Pages): string[] {
  const known = new Map([...all].map(([page, html]) => [page, anchors(html)]));
  return [...all].flatMap(([page, html]) =>
    links(page, html)
      .filter(({ file, anchor }) =>
        anchor === "" || isEntryPoint(file)
          ? !existsSync(join(root, file))
          : known.get(file)?.has(anchor) !== true,
      )
      .map(({ file, anchor }) => `${page}: ${file}#${anchor}`),
  );
}

test("every link leads to an existing file and anchor", () => {
  expect(pages.size).toBeGreaterThan(70);
  expect(brokenLinks(pages)).toEqual([]);
});

test("broken links, references and images are found", () => {
  const text = [
    "# A `b`'s\n# A `b`'s",
    '[ok](#a-bs-1) [ok](../LICENSE) `[code](no.md)` [bad](#a-bs-2) [bad][ref] <img src="no.png">',
    "[ref]: no.md",
  ].join("\n\n");
  expect(brokenLinks(new Map([["docs/x.md", render(text)]]))).toEqual([
    "docs/x.md: docs/x.md#a-bs-2",
    "docs/x.md: docs/no.md#",
    "docs/x.md: docs/no.png#",
  ]);
});

test("every page of the manual is in its index, or in the index of its folder", () => {
  const listed = ["docs/README.md", "docs/internals/decisions/README.md"].flatMap((index) => [
    index,
    ...links(index, pages.get(index) ?? "").map(({ file }) => file),
  ]);
  const written = [...pages.keys()].filter((page) => page.startsWith("docs/"));
  expect(written.filter((page) => !listed.includes(page))).toEqual([]);
});
